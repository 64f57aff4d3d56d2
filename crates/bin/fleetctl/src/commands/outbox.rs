//! `outbox`: lists and abandons jobs that were sent to other sites.

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::{Error, JobId};
use fleet_operations::jobs::outbox::views::{AbandonedSite, MovedJob};
use fleet_operations::jobs::outbox::{self, Page};
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::{self, Which};
use fleet_operations::words;

use crate::commands::confirm_or_refuse;
use crate::error::{Failure, invalid};
use crate::session::Session;
use crate::table::Column;
use crate::{interruption, render};

/// Page size while abandoning all jobs of a site.
const PAGE: u32 = 1_000;

/// Columns of the list.
const COLUMNS: [Column; 8] = [
    Column::whole("JOB"),
    Column::name("WORKFLOW"),
    Column::name("SITE"),
    Column::whole("STATE"),
    Column::whole("ACCEPTED").hidden(2),
    Column::whole("SINCE UTC").hidden(3),
    Column::whole("WISH").hidden(1),
    Column::text("REASON"),
];

/// Commands of `outbox`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List jobs that wait for other sites or run there
    List {
        /// Only jobs for this site [default: all sites]
        #[arg(long)]
        site: Option<String>,
        /// Maximum number of jobs, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
        /// Page to show, as printed below the previous page [default: the first page]
        #[arg(long, value_name = "NEXT")]
        page: Option<String>,
    },
    /// Queue a job here again because the site that it was sent to is lost
    ///
    /// If the other site is still running, the job may run twice. To get back a job that has not arrived yet, use
    /// `fleetctl job recall`.
    Abandon {
        /// Id of the job, or a unique prefix
        #[arg(required_unless_present = "site", conflicts_with = "site")]
        job: Option<String>,
        /// Abandon all jobs for this site
        #[arg(long, value_parser = NonEmptyStringValueParser::new())]
        site: Option<String>,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { site, limit, page } => list(session, site, limit, page).await,
        Command::Abandon { job: Some(job), yes, .. } => {
            confirm_risk(yes, &format!("Queue job {job} here again? It may run twice if the other site has it."))?;
            Ok(show(session, &abandon(session, job).await?)?)
        }
        Command::Abandon { site, yes, .. } => abandon_all(session, site.unwrap_or_default(), yes).await,
    }
}

/// `job recall`: recalls a job that is being sent to another site.
pub(crate) async fn recall(session: &Session, job: String) -> Result<(), Failure> {
    show(session, &session.run(jobs::RECALL, None, Which { job }).await?)?;
    render::say(
        "The job returns unless the other site has accepted it already. It then stays paused until you choose.",
    );
    render::say("`fleetctl job get` shows the result and the choices.");
    Ok(())
}

/// `job resend`: sends a recalled job to the same site again.
pub(crate) async fn resend(session: &Session, job: String) -> Result<(), Failure> {
    Ok(show(session, &session.run(jobs::RESEND, None, Which { job }).await?)?)
}

fn show(session: &Session, job: &MovedJob) -> Result<(), Error> {
    render::data(session.format, job, || {
        format!("{} {}", job.job_id.as_deref().unwrap_or_default(), words::state(&job.state))
    })
}

async fn list(session: &Session, site: Option<String>, limit: u32, page: Option<String>) -> Result<(), Failure> {
    if let Some(page) = page.as_ref().filter(|page| page.parse::<JobId>().is_err()) {
        return Err(invalid(format!("`{page}` is not a page; use the value printed below the previous page")).into());
    }
    let found = session.run(outbox::OUTBOX_LIST, None, Page { to: site.unwrap_or_default(), limit, page }).await?;
    let rows = found.jobs.iter().cloned().map(|job| {
        vec![
            job.job_id.unwrap_or_default(),
            job.workflow,
            job.site,
            words::state(&job.state),
            if job.accepted { "yes" } else { "no" }.to_owned(),
            render::minute(job.since.as_deref()),
            job.wish.unwrap_or_default(),
            job.reason.unwrap_or_default(),
        ]
    });
    render::data(session.format, &found, || render::columns(&COLUMNS, rows))?;
    render::say_next(session.format, "jobs", found.next.as_deref().unwrap_or_default());
    Ok(())
}

fn confirm_risk(yes: bool, question: &str) -> Result<(), Failure> {
    confirm_or_refuse(yes, question, "may run jobs twice", "--yes")
}

async fn abandon(session: &Session, job: String) -> Result<MovedJob, Failure> {
    let abandoned = session.run(jobs::OUTBOX_ABANDON, None, Which { job }).await?;
    if abandoned.state == JobState::Cancelled {
        let job = abandoned.job_id.as_deref().unwrap_or_default();
        render::warn(&[format!("job {job} has ended instead, because it was being cancelled; reports can miss it")]);
    }
    Ok(abandoned)
}

/// Abandons every job for a lost site.
async fn abandon_all(session: &Session, site: String, yes: bool) -> Result<(), Failure> {
    confirm_risk(yes, &format!("Queue all jobs for site {site} here again? Jobs that it has may run twice."))?;
    let (mut done, mut page) = (0_u64, None);
    loop {
        let found = session.run(outbox::OUTBOX_LIST, None, Page { to: site.clone(), limit: PAGE, page }).await?;
        for job in found.jobs {
            interruption::advise(format!("{done} jobs were abandoned. Repeat the command for the others."))?;
            abandon(session, job.job_id.unwrap_or_default()).await?;
            done += 1;
        }
        page = found.next;
        if page.is_none() {
            break;
        }
    }
    if done == 0 {
        // A mistyped name has no jobs either.
        super::site::named(session, &site).await?;
    }
    let text = || format!("{done} jobs were abandoned. Unless they were being cancelled, they are queued here again.");
    Ok(render::data(session.format, &AbandonedSite { site, jobs: done }, text)?)
}
