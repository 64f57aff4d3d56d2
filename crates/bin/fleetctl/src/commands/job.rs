//! `job`: lists, inspects and controls jobs.

mod details;
mod export;
pub(crate) mod files;
mod listing;
pub(crate) mod retry;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::views::{self, JobJournal};
use fleet_protocol::pb::v1;
use fleet_protocol::{FleetClient, pages, retries};

use self::details::details;
use self::listing::Conditions;
use self::retry::Corrections;
use crate::commands::follow::{Shown, completed, follow};
use crate::commands::selection::{ChangeOptions, change, preview_selected};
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
    async fn change(
        &self,
        session: &Session,
        action: v1::JobsAction,
        retry: Option<v1::RetryOptions>,
    ) -> Result<(), Failure> {
        let client = session.client_at(self.site.as_deref())?;
        let options = ChangeOptions { yes: self.yes, retry, ..ChangeOptions::default() };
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
    /// Run an ended job again as a new job, from the beginning or with its finished work
    Retry {
        /// The jobs
        #[command(flatten)]
        targets: Targets,
        /// `failed-task` keeps all finished work. The name or JSON pointer of a task repeats its latest run and all later tasks
        /// [default: failed-task with a correction or choice; otherwise repeat all steps]
        #[arg(long, value_name = "TASK")]
        from: Option<String>,
        /// Repeat all steps, also with a correction
        #[arg(long, conflicts_with = "from")]
        from_beginning: bool,
        /// The corrections
        #[command(flatten)]
        corrections: Box<Corrections>,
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
        Command::Retry { targets, from, from_beginning, corrections } => {
            let is_preview = corrections.dry_run;
            let options = retries::starting(corrections.options()?, from, from_beginning)?;
            Box::pin(retry(session, targets, options, is_preview)).await
        }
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
    let Some(job) = targets.one()? else { return targets.change(session, to_all, None).await };
    let client = session.client_at(targets.site.as_deref())?;
    // All attempts of this call have the same id, so that the job changes only once.
    let request_id = JobId::generate().as_bytes().to_vec();
    let request = v1::ControlJobRequest { job: job.to_owned(), action: action.into(), request_id };
    let job = session.call(client.control_job(request)).await?;
    let text = || format!("{} {}", views::job_id(&job.job_id).unwrap_or_default(), job.state);
    Ok(render::data(session.format, &views::Job::from(&job), text)?)
}

async fn retry(
    session: &Session,
    targets: Targets,
    options: v1::RetryOptions,
    is_preview: bool,
) -> Result<(), Failure> {
    let client = session.client_at(targets.site.as_deref())?;
    match (targets.one()?.map(str::to_owned), is_preview) {
        (Some(job), true) => retry::preview(session, &client, retries::request(job, options)).await,
        (Some(job), false) => retry::one(session, &client, job, options).await,
        (None, true) => preview_selected(session, &client, targets.conditions.filter()?, options).await,
        (None, false) => targets.change(session, v1::JobsAction::Retry, Some(options)).await,
    }
}

async fn journal(session: &Session, which: Which) -> Result<(), Failure> {
    let client = which.client(session)?;
    let records = session.call(pages::all_records(|request| client.get_journal(request), which.job.clone())).await?;
    let job = session.call(pages::whole_job(|request| client.get_job(request), which.job)).await?;
    Ok(render::data(session.format, &JobJournal::new(&records, &job.tasks), || {
        format!("{}\n\n{}", history::records(&records), history::tasks(&job.tasks))
    })?)
}
