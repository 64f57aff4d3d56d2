//! `job`: lists, inspects and controls jobs.

mod details;
mod export;
pub(crate) mod files;
mod listing;

use clap::{Args, Subcommand};
use fleet_api::pb::v1;
use fleet_api::views::{self, JobJournal, SubmittedJob};
use fleet_api::{FleetClient, pages};
use fleet_core::{Error, ErrorKind, JobId};

use self::details::details;
use self::listing::Conditions;
use crate::commands::follow::{Shown, completed, follow};
use crate::commands::selection::{ChangeOptions, change};
use crate::commands::{logs, outbox};
use crate::error::{Failure, invalid};
use crate::session::Session;
use crate::{history, render};

pub(crate) use self::listing::table;

/// Selects a job.
#[derive(Args, Debug)]
pub(crate) struct Which {
    /// Id of the job, or a unique prefix
    pub(super) job: String,
    /// Site that has the job; not needed at the site where the job was submitted [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

impl Which {
    /// The client for requests about the job.
    pub(super) fn client(&self, session: &Session) -> Result<FleetClient, Failure> {
        Ok(session.client_at(self.site.as_deref())?)
    }
}

/// Selects one job, or all jobs that match some conditions.
#[derive(Args, Debug)]
pub(crate) struct Targets {
    /// Id of the job, or a unique prefix. To select several jobs, use the flags instead
    job: Option<String>,
    /// Site that has the jobs; not needed at the site where they were submitted [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
    /// The conditions
    #[command(flatten)]
    conditions: Conditions,
    /// Do not ask before several jobs are changed
    #[arg(long)]
    yes: bool,
}

impl Targets {
    /// The job, if one is named. `None` if conditions select several.
    fn one(&self) -> Result<Option<&str>, Failure> {
        match (&self.job, self.conditions.is_empty()) {
            (Some(job), true) => Ok(Some(job)),
            (None, false) => Ok(None),
            (Some(_), false) => Err(invalid("name one job or select several with flags, not both").into()),
            (None, true) => Err(invalid("no job given")
                .with_next_step("Name a job, or select several, for example with `--queue` or `--state`.")
                .into()),
        }
    }

    /// Applies `action` to all selected jobs.
    async fn change(&self, session: &Session, action: v1::JobsAction, from_beginning: bool) -> Result<(), Failure> {
        let client = session.client_at(self.site.as_deref())?;
        let options = ChangeOptions { yes: self.yes, from_beginning, ..ChangeOptions::default() };
        Box::pin(change(session, &client, self.conditions.filter()?, action, options)).await
    }
}

/// Commands of `job`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List jobs, newest first
    List(listing::Flags),
    /// Show a job and its tasks
    Get(Which),
    /// Print every change of a job until it ends; exit code 1 if it did not complete
    Watch {
        /// The job
        #[command(flatten)]
        job: Which,
        /// Also print changes of the job's tasks, with input and output
        #[arg(short, long)]
        verbose: bool,
    },
    /// Show a job's output (last 64 KiB per process), also while it runs
    Logs(logs::Flags),
    /// List or download a job's files, such as screenshots and reports
    Files(files::Flags),
    /// Show a job's journal, and the input and output of its tasks
    Journal(Which),
    /// Print the workflow as a job runs it, also if it was not deployed
    Definition(Which),
    /// Cancel a job, or all selected ones
    Cancel(Targets),
    /// Recall a job that is being sent to another site
    Recall {
        /// Id of the job, or a unique prefix
        job: String,
    },
    /// Run the workflow and input of an ended job again, as a new job
    Retry {
        /// The jobs
        #[command(flatten)]
        targets: Targets,
        /// Keep the steps that were completed before this task: `failed-task`, or the name or JSON pointer of a task. Of a
        /// task in a loop, only the latest run is repeated [default: repeat all steps]
        #[arg(long, value_name = "TASK")]
        from: Option<String>,
    },
    /// Pause a job before its next effect, or all selected ones
    Pause(Targets),
    /// Resume a paused job, or all selected ones
    Resume(Targets),
    /// Write jobs with their input, output and error to a file, one JSON object per line
    Export(export::Flags),
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List(flags) => listing::run(session, flags).await,
        Command::Get(which) => {
            let client = which.client(session)?;
            let job = session.call(pages::whole_job(|request| client.get_job(request), which.job)).await?;
            Ok(render::data(session.format, &views::Job::from(&job), || details(&job))?)
        }
        Command::Watch { job, verbose } => {
            let client = job.client(session)?;
            let job = follow(session, &client, &job.job, Shown { changes: true, tasks: verbose }, None).await?;
            completed(&client, &job)
        }
        Command::Recall { job } => outbox::recall(session, job).await,
        Command::Logs(flags) => logs::run(session, flags).await,
        Command::Files(flags) => files::run(session, flags).await,
        Command::Journal(which) => journal(session, which).await,
        Command::Definition(which) => definition(session, which).await,
        Command::Cancel(targets) => control(session, targets, v1::JobAction::Cancel, v1::JobsAction::Cancel).await,
        Command::Pause(targets) => control(session, targets, v1::JobAction::Pause, v1::JobsAction::Pause).await,
        Command::Resume(targets) => control(session, targets, v1::JobAction::Resume, v1::JobsAction::Resume).await,
        Command::Retry { targets, from } => retry(session, targets, from).await,
        Command::Export(flags) => export::run(session, flags).await,
    }
}

async fn definition(session: &Session, which: Which) -> Result<(), Failure> {
    let client = which.client(session)?;
    let request = v1::GetJobRequest { job: which.job, brief: true, definition: true, ..v1::GetJobRequest::default() };
    let job = session.call(client.get_job(request)).await?;
    if job.definition.is_empty() {
        let error = Error::new(ErrorKind::NotFound, "the site does not have the definition, or its leader is too old");
        return Err(error.with_next_step(format!("Add `--site {}`, or upgrade fleetd.", job.site)).into());
    }
    let text = || format!("{:#}", views::document(&job.definition));
    Ok(render::data(session.format, &views::JobDefinition::from(&job), text)?)
}

/// Applies `action` to one job, or `to_all` to all selected ones.
async fn control(
    session: &Session,
    targets: Targets,
    action: v1::JobAction,
    to_all: v1::JobsAction,
) -> Result<(), Failure> {
    let Some(job) = targets.one()? else { return targets.change(session, to_all, false).await };
    let client = session.client_at(targets.site.as_deref())?;
    // All attempts of this call have the same id, so that the job changes only once.
    let request_id = JobId::generate().as_bytes().to_vec();
    let request = v1::ControlJobRequest { job: job.to_owned(), action: action.into(), request_id };
    let job = session.call(client.control_job(request)).await?;
    let text = || format!("{} {}", views::job_id(&job.job_id).unwrap_or_default(), job.state);
    Ok(render::data(session.format, &views::Job::from(&job), text)?)
}

/// The name that calls to nodes have for the failed task. Flags of queues call it `failed-task`.
const FAILED: &str = "failed";

/// The task of `--from` as nodes expect it.
fn first_task(from: String) -> String {
    if from == "failed-task" { FAILED.to_owned() } else { from }
}

async fn retry(session: &Session, targets: Targets, from: Option<String>) -> Result<(), Failure> {
    let from = from.map(first_task);
    let Some(job) = targets.one()? else {
        if from.as_ref().is_some_and(|task| task != FAILED) {
            return Err(invalid("several jobs can continue only with `--from failed-task`").into());
        }
        return targets.change(session, v1::JobsAction::Retry, from.is_none()).await;
    };
    let (job, new_job_id) = (job.to_owned(), JobId::generate().as_bytes().to_vec());
    let request = match from {
        None => v1::RetryJobRequest { job, new_job_id, from: None },
        Some(task) => {
            let from = Some(v1::RetryFrom { task, new_job_id });
            v1::RetryJobRequest { job, new_job_id: Vec::new(), from }
        }
    };
    let client = session.client_at(targets.site.as_deref())?;
    let response = session.call(client.retry_job(request)).await?;
    let text = || views::job_id(&response.job_id).unwrap_or_default();
    Ok(render::data(session.format, &SubmittedJob::from(&response), text)?)
}

async fn journal(session: &Session, which: Which) -> Result<(), Failure> {
    let client = which.client(session)?;
    let records = session.call(pages::all_records(|request| client.get_journal(request), which.job.clone())).await?;
    let job = session.call(pages::whole_job(|request| client.get_job(request), which.job)).await?;
    Ok(render::data(session.format, &JobJournal::new(&records, &job.tasks), || {
        format!("{}\n\n{}", history::records(&records), history::tasks(&job.tasks))
    })?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_accepts_both_names_of_the_failed_task() {
        for (from, expected) in [("failed-task", "failed"), ("failed", "failed"), ("/do/0/pay", "/do/0/pay")] {
            assert_eq!(first_task(from.to_owned()), expected);
        }
    }
}
