//! `outbox`: lists and abandons jobs that were sent to other sites.

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use fleet_operations::views::{self, AbandonedSite, MovedJob, Outbox};
use fleet_protocol::pb::v1;

use crate::commands::confirm_or_refuse;
use crate::error::Failure;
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
            let done = abandon(session, job).await?;
            let text = || format!("{} {}", views::job_id(&done.job_id).unwrap_or_default(), done.state);
            Ok(render::data(session.format, &MovedJob::from(&done), text)?)
        }
        Command::Abandon { site, yes, .. } => abandon_all(session, site.unwrap_or_default(), yes).await,
    }
}

/// `job recall`: recalls a job that is being sent to another site.
pub(crate) async fn recall(session: &Session, job: String) -> Result<(), Failure> {
    let recalled = session.call(session.client().recall_job(v1::RecallRequest { job })).await?;
    let text = || format!("{} {}", views::job_id(&recalled.job_id).unwrap_or_default(), recalled.state);
    render::data(session.format, &MovedJob::from(&recalled), text)?;
    render::say("The job returns unless the other site has accepted it already. `fleetctl job get` shows the result.");
    Ok(())
}

async fn list(session: &Session, site: Option<String>, limit: u32, page: Option<String>) -> Result<(), Failure> {
    let after = match page {
        None => Vec::new(),
        Some(page) => {
            let parsed: Result<fleet_core::JobId, _> = page.parse();
            let invalid = |_| {
                crate::error::invalid(format!("`{page}` is not a page; use the value printed below the previous page"))
            };
            parsed.map_err(invalid)?.as_bytes().to_vec()
        }
    };
    let request = v1::ListOutboxRequest { site: site.unwrap_or_default(), limit, after };
    let response = session.call(session.client().list_outbox(request)).await?;
    render::data(session.format, &Outbox::from(&response), || {
        let rows = response.jobs.iter().map(|job| {
            vec![
                views::job_id(&job.job_id).unwrap_or_default(),
                job.workflow.clone(),
                job.site.clone(),
                job.state.clone(),
                if job.accepted { "yes" } else { "no" }.to_owned(),
                render::minute(job.since_ms),
                job.wish.clone(),
                job.reason.clone(),
            ]
        });
        render::columns(&COLUMNS, rows)
    })?;
    render::say_next(session.format, "jobs", &views::job_id(&response.next).unwrap_or_default());
    Ok(())
}

fn confirm_risk(yes: bool, question: &str) -> Result<(), Failure> {
    confirm_or_refuse(yes, question, "may run jobs twice", "--yes")
}

async fn abandon(session: &Session, job: String) -> Result<v1::AbandonResponse, Failure> {
    Ok(session.call(session.client().abandon_move(v1::AbandonRequest { job })).await?)
}

/// Abandons every job for a lost site.
async fn abandon_all(session: &Session, site: String, yes: bool) -> Result<(), Failure> {
    confirm_risk(yes, &format!("Queue all jobs for site {site} here again? Jobs that it has may run twice."))?;
    let (mut done, mut after) = (0_u64, Vec::new());
    loop {
        let request = v1::ListOutboxRequest { site: site.clone(), limit: PAGE, after };
        let page = session.call(session.client().list_outbox(request)).await?;
        for job in &page.jobs {
            interruption::advise(format!("{done} jobs were queued here again. Repeat the command for the others."))?;
            abandon(session, views::job_id(&job.job_id).unwrap_or_default()).await?;
            done += 1;
        }
        after = page.next;
        if after.is_empty() {
            break;
        }
    }
    if done == 0 {
        // A mistyped name has no jobs either.
        super::site::named(session, &site).await?;
    }
    let text = || format!("{done} jobs were queued here again.");
    Ok(render::data(session.format, &AbandonedSite::new(&site, done), text)?)
}
