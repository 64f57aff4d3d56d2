//! The corrections and the preview of `job retry` and `deadletter retry`.

use std::collections::BTreeMap;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::{Error, ErrorKind};
use fleet_operations::retries::views::{RetryPlan, RetryPlans, RetrySteps};
use fleet_operations::retries::{self, Preview, Retry};
use fleet_protocol::retries::{FAILED, JOB_AGAIN, is_correcting};

use super::choices;
use crate::commands::confirm;
use crate::error::Failure;
use crate::input::read_flag;
use crate::render;
use crate::session::Session;

/// What differs between an ended job and its retry.
#[derive(Args, Debug)]
pub(crate) struct Corrections {
    /// Run this deployed version of the workflow, or `latest` [default: the definition of the job]
    #[arg(long, value_name = "VERSION", value_parser = NonEmptyStringValueParser::new())]
    workflow_version: Option<String>,
    /// Replace the input: JSON, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    input: Option<String>,
    /// Change members of the input, such as '{"country": "DE"}'; null removes a member
    #[arg(long, value_name = "JSON", conflicts_with = "input")]
    input_patch: Option<String>,
    /// Answer a choice: its steps have happened, and count as done. `*` answers all choices about finished steps
    #[arg(long, value_name = "CHOICE")]
    keep: Vec<String>,
    /// Answer a choice: its steps may run again. Without a choice: run a job again that has completed or was retried before
    #[arg(long, value_name = "CHOICE", num_args = 0..=1, default_missing_value = JOB_AGAIN)]
    again: Vec<String>,
    /// Show what is kept, what runs and what needs a choice, and change nothing
    #[arg(long)]
    pub(crate) dry_run: bool,
}

impl Corrections {
    /// The job of `job retry --again JOB`, which the parser takes for a choice.
    pub(super) fn take_job(&mut self) -> Option<String> {
        let last = self.again.last_mut().filter(|choice| !choice.contains(':'))?;
        Some(std::mem::replace(last, JOB_AGAIN.to_owned()))
    }

    /// Reads the files that the flags name.
    pub(crate) fn read(self) -> Result<retries::Corrections, Error> {
        let json = |name: &str, given: Option<String>| given.map(|given| read_flag(name, "", &given)).transpose();
        Ok(retries::Corrections {
            workflow_version: self.workflow_version.unwrap_or_default(),
            input: json("input", self.input)?,
            input_patch: json("input-patch", self.input_patch)?,
            keep: self.keep,
            again: self.again,
        })
    }
}

/// Retries one job, and prints the id of the new job.
pub(super) async fn one(session: &Session, site: Option<&str>, retry: Retry) -> Result<(), Failure> {
    let (job, options) = (retry.job.clone(), retry.options.clone().read()?);
    let new = match session.run(retries::RETRY, site, retry).await {
        // With further flags, the command to copy is the one that was typed, and the error says what to add.
        Err(error)
            if error.kind == ErrorKind::FailedPrecondition && options.from == FAILED && !is_correcting(&options) =>
        {
            return Err(match choices::of_retry(session, site, &job).await {
                Some(open) => error.with_next_step(open.next_step()).into(),
                None => error.into(),
            });
        }
        new => new?,
    };
    if let Some(plan) = &new.plan {
        render::say(&described(plan));
    }
    Ok(render::data(session.format, &new, || new.job_id.clone())?)
}

/// If the retry with this `preview` is meant to repeat finished steps, names them. At a terminal it then asks, unless `yes`.
/// The change of selected jobs has its own question.
pub(crate) async fn confirm_repeats(
    session: &Session,
    site: Option<&str>,
    preview: Preview,
    yes: bool,
) -> Result<(), Failure> {
    let options = preview.options.clone().read()?;
    if options.from == FAILED && !options.again.iter().any(|choice| choice == JOB_AGAIN) {
        return Ok(());
    }

    let yes = yes || preview.filter.is_some();
    // The retry itself reports what is wrong with the request.
    let Ok(RetryPlans { plans, next }) = session.run(retries::PREVIEW, site, preview).await else {
        return confirm(yes, "The steps that would run again cannot be listed. Repeat them?");
    };
    let mut counts = BTreeMap::<&str, u64>::new();
    for steps in plans.iter().filter(|plan| plan.refusal.is_none()).flat_map(|plan| &plan.repeated) {
        *counts.entry(&steps.task).or_default() += steps.count;
    }
    let repeated: Vec<RetrySteps> =
        counts.into_iter().map(|(task, count)| RetrySteps { task: task.to_owned(), count }).collect();
    if !repeated.is_empty() {
        let among = next.map(|_| format!(" of the first {} jobs", plans.len())).unwrap_or_default();
        let listed = RetrySteps::listed(&repeated, |count| count.to_string());
        render::say(&render::one_line(&format!("These finished steps{among} run again: {listed}")));
        return confirm(yes, "Repeat them?");
    }

    // A journal that is too long, or at another site, does not keep a job from starting at its beginning.
    match plans
        .iter()
        .filter(|plan| plan.choices.is_empty())
        .find_map(|plan| plan.refusal.as_ref().or(plan.next_step.as_ref()))
    {
        Some(reason) => {
            confirm(yes, &render::one_line(&format!("The steps that would run again are unknown ({reason}). Go on?")))
        }
        None => Ok(()),
    }
}

/// Prints the plans for the jobs that `preview` selects. The exit code is 1 if a retry would be refused.
pub(crate) async fn preview(session: &Session, site: Option<&str>, preview: Preview) -> Result<(), Failure> {
    let mut all = RetryPlans { plans: Vec::new(), next: Some(String::new()) };
    while let Some(page) = all.next.take() {
        let found = session.run(retries::PREVIEW, site, Preview { page, ..preview.clone() }).await?;
        all.plans.extend(found.plans);
        all.next = found.next;
    }
    let text = || match all.plans.is_empty() {
        true => "No job matches.".to_owned(),
        false => all.plans.iter().map(described).collect::<Vec<_>>().join("\n\n"),
    };
    render::data(session.format, &all, text)?;
    match all.plans.iter().all(|plan| plan.refusal.is_none()) {
        true => Ok(()),
        false => Err(Failure::Printed(ErrorKind::FailedPrecondition)),
    }
}

/// The lines about one plan.
fn described(plan: &RetryPlan) -> String {
    let steps = |steps: &[RetrySteps]| RetrySteps::listed(steps, |count| count.to_string());
    let text = |text: &Option<String>| text.clone().unwrap_or_default();
    let kept = if plan.from_beginning { "nothing; it starts from the beginning".to_owned() } else { steps(&plan.kept) };
    let mut rows = vec![
        ("job", text(&plan.job_id)),
        ("workflow", text(&plan.workflow)),
        ("keeps", kept),
        ("runs next", plan.runs.join(", ")),
        ("keeps later", steps(&plan.kept_later)),
        ("repeats", steps(&plan.repeated)),
    ];
    for choice in &plan.choices {
        rows.push(("needs a choice", choice.reason.clone()));
        rows.extend(choice.keep.iter().map(|keep| ("", format!("--keep {}: {keep}", choice.id))));
        rows.push(("", format!("--again {}: {}", choice.id, choice.again)));
    }
    if plan.choices.is_empty() {
        rows.extend([("refused", text(&plan.refusal)), ("next", text(&plan.next_step))]);
    }
    rows.retain(|(_, text)| !text.is_empty());
    render::list(&rows)
}
