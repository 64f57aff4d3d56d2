//! Tells what may have happened in a job that has stopped for a choice, and gives the command for each answer.

use fleet_operations::jobs::views::Job;
use fleet_operations::retries::views::RetryChoice;
use fleet_operations::retries::{PREVIEW, Preview};
use fleet_protocol::FleetConnection;

use crate::commands::follow;
use crate::commands::selection::quoted;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// The choices without which a job cannot continue.
pub(crate) struct OpenChoices {
    /// The command that continues the job, without the answers.
    command: String,
    choices: Vec<RetryChoice>,
}

/// The choices for which `job` has stopped. `None` also if they cannot be read, because the job itself is shown anyway.
pub(crate) async fn of(session: &Session, site: Option<&str>, job: &Job) -> Option<OpenChoices> {
    if job.awaits_choice() { of_retry(session, site, job.id()).await } else { None }
}

/// The choices that a retry of `job` without options needs, if one of them can count a step as done.
pub(super) async fn of_retry(session: &Session, site: Option<&str>, job: &str) -> Option<OpenChoices> {
    let plan = Box::pin(session.run(PREVIEW, site, Preview::of(job))).await.ok()?.plans.pop()?;
    let at = site.map(|site| format!(" --site {site}")).unwrap_or_default();
    let command = format!("fleetctl job retry {}{at}", plan.job_id?);
    plan.choices.iter().any(|choice| choice.keep.is_some()).then_some(OpenChoices { command, choices: plan.choices })
}

/// Like [`follow::completed`]. If `job` has stopped for a choice, the next step has the answers.
pub(crate) async fn completed(session: &Session, client: &FleetConnection, job: &Job) -> Result<(), Failure> {
    match (follow::completed(client, job), of(session, client.site(), job).await) {
        (Err(Failure::Error(error)), Some(open)) => Err(error.with_next_step(open.next_step()).into()),
        (ended, _) => ended,
    }
}

impl OpenChoices {
    /// The label and the command of each answer. Several choices get a command with the same answer to all.
    fn answers(&self) -> [(String, String); 2] {
        let command = |keeps: bool| {
            let flag = |choice: &RetryChoice| if keeps && choice.keep.is_some() { "keep" } else { "again" };
            let flags = self.choices.iter().map(|choice| format!(" --{} {}", flag(choice), quoted(&choice.id)));
            self.command.clone() + &flags.collect::<String>()
        };
        let [kept, again] = match self.choices.as_slice() {
            [RetryChoice { keep: Some(keep), again, .. }] => {
                [format!("It has happened ({keep})"), format!("Run it again ({again})")]
            }
            _ => ["They have happened".to_owned(), "Run them again (or mix the flags of both commands)".to_owned()],
        };
        [(kept, command(true)), (again, command(false))]
    }

    /// The answers in one line.
    pub(super) fn next_step(&self) -> String {
        let answers = self.answers().map(|(label, command)| format!("{label}: `{command}`."));
        render::plain(&format!("Check what has happened. {}", answers.join(" ")))
    }

    /// The reasons, and each command on a line of its own.
    pub(super) fn described(&self) -> String {
        let reasons: Vec<&str> = self.choices.iter().map(|choice| choice.reason.as_str()).collect();
        let answers = self.answers().map(|(label, command)| format!("{label}:\n  {command}"));
        render::plain(&format!("The job needs a choice, because {}.\n{}", reasons.join(", and "), answers.join("\n")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_answer_every_choice() {
        let choice = |id: &str, keep: Option<&str>| RetryChoice {
            id: id.to_owned(),
            reason: String::new(),
            keep: keep.map(str::to_owned),
            again: String::new(),
        };
        let choices = vec![choice("pay out:unknown", Some("done")), choice("job:resolved", None)];
        let commands = OpenChoices { command: "retry".to_owned(), choices }.answers().map(|(_, command)| command);
        let expected = ["keep", "again"].map(|flag| format!("retry --{flag} 'pay out:unknown' --again job:resolved"));
        assert_eq!(commands, expected);
    }
}
