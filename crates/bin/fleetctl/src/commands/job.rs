//! `job`: lists, inspects and controls jobs.

pub(crate) mod choices;
mod details;
mod export;
pub(crate) mod files;
mod listing;
pub(crate) mod reference;
pub(crate) mod retry;
mod runs;
mod send;

use clap::{Args, Subcommand};
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::views::Job;
use fleet_operations::retries::changes::{Action, Change};
use fleet_operations::retries::{Options, Preview, Retry};
use fleet_operations::{Operation, jobs, words};
use fleet_protocol::FleetConnection;

use self::details::details;
use self::listing::Conditions;
use self::retry::Corrections;
use crate::commands::follow::{Shown, follow};
use crate::commands::{confirm_or_refuse, logs, outbox, selection};
use crate::error::{Failure, invalid};
use crate::session::Session;
use crate::{history, render};

pub(crate) use self::listing::table;

/// Selects a job.
#[derive(Args, Debug)]
pub(crate) struct Which {
    /// Id of the job, a unique prefix, or its reference
    pub(super) job: String,
    /// Site that has the job; not needed at the site where the job was submitted [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

impl Which {
    /// The client for requests about the job.
    pub(super) fn client(&self, session: &Session) -> Result<FleetConnection, Failure> {
        Ok(session.client_at(self.site.as_deref())?)
    }

    /// Runs `operation` for the job.
    async fn run<Output: 'static>(
        &self,
        session: &Session,
        operation: Operation<jobs::Which, Output>,
    ) -> Result<Output, Error> {
        session.run(operation, self.site.as_deref(), jobs::Which { job: self.job.clone() }).await
    }
}

/// Selects one job, or all jobs that match some conditions.
#[derive(Args, Debug)]
pub(crate) struct Targets {
    /// Id of the job, a unique prefix, or its reference. To select several jobs, use the flags instead
    job: Option<String>,
    /// Site that has the jobs; not needed at the site where they were submitted [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
    /// The conditions
    #[command(flatten)]
    conditions: Conditions,
    /// Do not ask before several jobs are changed, or finished steps are repeated
    #[arg(long)]
    yes: bool,
}

impl Targets {
    /// The job, if one is named. `None` if conditions select several.
    fn one(&self) -> Result<Option<String>, Failure> {
        match (&self.job, self.conditions.is_empty()) {
            (Some(job), true) => Ok(Some(job.clone())),
            (None, false) => Ok(None),
            (Some(_), false) => Err(invalid("name one job or select several with flags, not both").into()),
            (None, true) => Err(invalid("no job given")
                .with_next_step("Name a job, or select several, for example with `--queue` or `--state`.")
                .into()),
        }
    }

    /// Applies `change` to all selected jobs.
    async fn change(&self, session: &Session, change: Change) -> Result<(), Failure> {
        let change = Change { filter: Some(self.conditions.to_change()?), ..change };
        Box::pin(selection::change(session, self.site.as_deref(), change, self.yes, None)).await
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
    Journal {
        #[command(flatten)]
        which: Which,
        /// Position of the first record, for a journal of more than 64 MiB
        #[arg(long, default_value_t = 0)]
        from: u32,
    },
    /// List each run of a job's tasks, and show the input, request and result of one
    Runs(runs::Flags),
    /// Print the workflow as a job runs it, also if it was not deployed
    Definition(Which),
    /// Send a request to a running job in Python or TypeScript
    Send(send::Flags),
    /// Cancel a job, or all selected ones
    Cancel {
        /// The jobs
        #[command(flatten)]
        targets: Targets,
        /// Stop at once, without the cleanup of the workflow
        #[arg(long)]
        force: bool,
        /// Also cancel all jobs below this root job, awaited or not. The root may have ended
        #[arg(long, requires = "job")]
        tree: bool,
    },
    /// Delete the journal, logs and files of an ended job; its state, input and result stay until it expires
    Delete {
        /// The job
        #[command(flatten)]
        which: Which,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
    /// Recall a job that is being sent to another site; it returns paused
    Recall {
        /// Id of the job, a unique prefix, or its reference
        job: String,
    },
    /// Send a recalled job to the same site again
    Resend {
        /// Id of the job, a unique prefix, or its reference
        job: String,
    },
    /// Continue an ended job as a new job that keeps its finished work
    Retry {
        /// The jobs
        #[command(flatten)]
        targets: Targets,
        /// The name or JSON pointer of a task repeats its latest run and all later tasks [default: failed-task, which keeps all
        /// finished work]
        #[arg(long, value_name = "TASK")]
        from: Option<String>,
        /// Repeat all steps, also finished ones; first shows which
        #[arg(long, conflicts_with = "from")]
        from_beginning: bool,
        /// The corrections
        #[command(flatten)]
        corrections: Box<Corrections>,
    },
    /// Pause a job before its next effect, or all selected ones
    Pause(Targets),
    /// Resume a paused job, or all selected ones; a named job that waits for a retry is tried now
    Resume(Targets),
    /// Write jobs with their input, output and error to a file, one JSON object per line
    Export(export::Flags),
}

impl Command {
    /// The argument that names one job, and the site of that job.
    fn named_job(&mut self) -> Option<(&mut String, Option<&str>)> {
        let which = match self {
            Self::List(_) | Self::Export(_) => return None,
            Self::Recall { job } | Self::Resend { job } => return Some((job, None)),
            Self::Cancel { targets, .. }
            | Self::Pause(targets)
            | Self::Resume(targets)
            | Self::Retry { targets, .. } => {
                // A job beside conditions is refused without a request.
                let job = targets.job.as_mut().filter(|_| targets.conditions.is_empty())?;
                return Some((job, targets.site.as_deref()));
            }
            Self::Get(which)
            | Self::Definition(which)
            | Self::Journal { which, .. }
            | Self::Delete { which, .. }
            | Self::Runs(runs::Flags { which, .. })
            | Self::Send(send::Flags { which, .. })
            | Self::Watch { job: which, .. } => which,
            Self::Logs(flags) => &mut flags.job,
            Self::Files(flags) => &mut flags.job,
        };
        Some((&mut which.job, which.site.as_deref()))
    }
}

pub(crate) async fn run(session: &Session, mut command: Command) -> Result<(), Failure> {
    if let Command::Retry { targets, corrections, .. } = &mut command
        && targets.job.is_none()
        && targets.conditions.is_empty()
    {
        targets.job = corrections.take_job();
    }
    if let Some((job, site)) = command.named_job() {
        Box::pin(reference::resolve(session, site, job)).await?;
    }
    match command {
        Command::List(flags) => listing::run(session, flags).await,
        Command::Get(which) => {
            let job = which.run(session, jobs::GET).await?;
            let is_for_people = session.format == render::Format::Table;
            let open = if is_for_people { choices::of(session, which.site.as_deref(), &job).await } else { None };
            let open = open.map(|open| format!("\n\n{}", open.described())).unwrap_or_default();
            Ok(render::data(session.format, &job, || details(&job) + &open)?)
        }
        Command::Watch { job, verbose } => {
            let client = job.client(session)?;
            let job = follow(session, &client, &job.job, Shown { changes: true, tasks: verbose }, None).await?;
            Box::pin(choices::completed(session, &client, &job)).await
        }
        Command::Recall { job } => outbox::recall(session, job).await,
        Command::Resend { job } => outbox::resend(session, job).await,
        Command::Logs(flags) => logs::run(session, flags).await,
        Command::Files(flags) => files::run(session, flags).await,
        Command::Journal { which, from } => journal(session, which, from).await,
        Command::Runs(flags) => runs::run(session, flags).await,
        Command::Send(flags) => Box::pin(send::run(session, flags)).await,
        Command::Definition(which) => definition(session, which).await,
        Command::Cancel { targets, force, tree } => cancel(session, targets, force, tree).await,
        Command::Delete { which, yes } => delete(session, which, yes).await,
        Command::Pause(targets) => control(session, targets, jobs::PAUSE, Action::Pause).await,
        Command::Resume(targets) => control(session, targets, jobs::RESUME, Action::Resume).await,
        Command::Retry { targets, from, from_beginning, corrections } => {
            let is_preview = corrections.dry_run;
            let options = Options { from, from_beginning, corrections: corrections.read()? };
            Box::pin(retry(session, targets, options, is_preview)).await
        }
        Command::Export(flags) => export::run(session, flags).await,
    }
}

async fn definition(session: &Session, which: Which) -> Result<(), Failure> {
    let found = which.run(session, jobs::DEFINITION).await?;
    if found.definition.is_null() {
        let error = Error::new(ErrorKind::NotFound, "the site does not have the definition");
        return Err(error.with_next_step(format!("Add `--site {}`.", found.site)).into());
    }
    Ok(render::data(session.format, &found, || format!("{:#}", found.definition))?)
}

/// Runs `operation` for one job, or applies `to_all` to all selected ones.
async fn control(
    session: &Session,
    targets: Targets,
    operation: Operation<jobs::Which, Job>,
    to_all: Action,
) -> Result<(), Failure> {
    let Some(job) = targets.one()? else { return targets.change(session, Change::new(to_all, None)).await };
    let job = session.run(operation, targets.site.as_deref(), jobs::Which { job }).await?;
    show_state(session, &job)
}

async fn cancel(session: &Session, targets: Targets, force: bool, tree: bool) -> Result<(), Failure> {
    let site = targets.site.as_deref();
    let Some(job) = targets.one()? else {
        return targets.change(session, Change { force, ..Change::new(Action::Cancel, None) }).await;
    };

    let job = session.run(jobs::CANCEL, site, jobs::CancelOrder { job, force, tree }).await?;
    match (job.unfinished_descendants, tree) {
        (Some(count), true) => render::say(&format!("Jobs below it that are still being stopped: {count}.")),
        (None, true) => render::say("No job below it is left."),
        _ => {}
    }
    if let Some(reason) = job.reason.as_deref().filter(|_| job.cleanup_until_ms.is_some()) {
        render::say(&render::one_line(&format!("The job cleans up ({reason}). `--force` stops it at once.")));
    }
    show_state(session, &job)
}

async fn delete(session: &Session, which: Which, yes: bool) -> Result<(), Failure> {
    let question = format!("Delete the journal, logs and files of job {}? It can then not be continued.", which.job);
    confirm_or_refuse(yes, &question, "deletes data", "--yes")?;
    let job = which.run(session, jobs::DELETE).await?;
    render::say("The store reuses the space of the journal. `fleetctl store compact` returns it to the disk.");
    Ok(render::data(session.format, &job, || format!("Deleted the journal, logs and files of job {}.", job.id()))?)
}

fn show_state(session: &Session, job: &Job) -> Result<(), Failure> {
    Ok(render::data(session.format, job, || format!("{} {}", job.id(), words::state(&job.state)))?)
}

async fn retry(session: &Session, targets: Targets, options: Options, is_preview: bool) -> Result<(), Failure> {
    // Wrong options are refused before the question.
    options.clone().read()?;
    let site = targets.site.as_deref();
    let job = targets.one()?;
    let filter = job.is_none().then(|| targets.conditions.to_change()).transpose()?;
    let preview = Preview { jobs: Vec::from_iter(job.clone()), filter, options: options.clone(), page: String::new() };
    if is_preview {
        return retry::preview(session, site, preview).await;
    }

    retry::confirm_repeats(session, site, preview, targets.yes).await?;
    match job {
        Some(job) => retry::one(session, site, Retry { job, options }).await,
        None => targets.change(session, Change { retry: Some(options), ..Change::new(Action::Retry, None) }).await,
    }
}

async fn journal(session: &Session, Which { job, site }: Which, from: u32) -> Result<(), Failure> {
    let journal = session
        .run(jobs::JOURNAL, site.as_deref(), jobs::Journal { job, records_only: false, from, outline: false })
        .await?;
    let more = |next| format!("\nThe journal has {} records. `--from {next}` shows the next ones.", journal.total);
    let more = journal.next.map(more).unwrap_or_default();
    let text = || format!("{}{more}\n\n{}", history::records(&journal.records), history::tasks(&journal.tasks));
    Ok(render::data(session.format, &journal, text)?)
}
