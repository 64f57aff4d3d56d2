//! `deadletter`: lists jobs that failed for good, runs them again, or marks them as done.

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::ErrorKind;
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{self, Page};
use fleet_operations::retries::changes::{self, Action, Change};
use fleet_operations::retries::{Options, Preview};

use crate::commands::follow::why;
use crate::commands::job;
use crate::commands::selection::{self, Selection, say_left};
use crate::error::{Failure, invalid};
use crate::input::parse_rate;
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// The state of dead letters.
const STATE: &str = "dead_lettered";

/// Columns of the list.
const COLUMNS: [Column; 7] = [
    Column::whole("JOB"),
    Column::name("QUEUE").hidden(2),
    Column::name("REFERENCE").hidden(1),
    Column::name("WORKFLOW").hidden(4),
    Column::whole("FAILED UTC").hidden(3),
    Column::whole("ATTEMPTS").hidden(5),
    Column::text("ERROR"),
];

/// Selects dead letters: by id, by their properties, or all.
#[derive(Args, Debug)]
pub(crate) struct Which {
    /// Ids of the jobs, unique prefixes, or references
    #[arg(value_name = "JOB")]
    jobs: Vec<String>,
    /// Properties of the jobs.
    #[command(flatten)]
    selection: Selection,
    /// All dead letters of the site
    #[arg(long, conflicts_with = "jobs")]
    all: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    /// Site of the jobs [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

/// Commands of `deadletter`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the jobs that failed for good, newest first
    List {
        /// Properties of the jobs.
        #[command(flatten)]
        selection: Box<Selection>,
        /// Also list jobs that were retried, resolved or discarded
        #[arg(long)]
        all: bool,
        /// Maximum number of jobs, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
        /// Page to show, as printed below the previous page [default: the first page]
        #[arg(long, value_name = "NEXT")]
        page: Option<String>,
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Show a job with its error, its attempts and its tasks
    Get(job::Which),
    /// Run jobs again, as new jobs that keep all finished work
    Retry {
        /// The jobs
        #[command(flatten)]
        which: Box<Which>,
        /// Repeat all steps, also finished ones; first shows which
        #[arg(long)]
        from_beginning: bool,
        /// Most jobs to start in a period, such as 10/s [default: no limit]
        #[arg(long, value_parser = parse_rate, value_name = "COUNT/PERIOD")]
        rate: Option<(u32, Duration)>,
        /// The corrections
        #[command(flatten)]
        corrections: Box<job::retry::Corrections>,
    },
    /// Mark jobs as not needed
    Discard {
        /// The jobs
        #[command(flatten)]
        which: Box<Which>,
        /// Reason, for the record
        #[arg(long, default_value = "")]
        note: String,
        /// Free the references of the jobs, also of those that were discarded earlier, so that the corrected items can be added
        #[arg(long)]
        free_reference: bool,
    },
    /// Mark jobs as done in another way
    Resolve {
        /// The jobs
        #[command(flatten)]
        which: Box<Which>,
        /// What was done, for the record
        #[arg(long, default_value = "")]
        note: String,
    },
}

pub(crate) async fn run(session: &Session, mut command: Command) -> Result<(), Failure> {
    if let Command::Retry { which, .. } | Command::Discard { which, .. } | Command::Resolve { which, .. } = &mut command
    {
        // Jobs beside conditions are refused without a request.
        which.filter()?;
        for job in &mut which.jobs {
            Box::pin(job::reference::resolve(session, which.site.as_deref(), job)).await?;
        }
    }
    match command {
        Command::List { selection, all, limit, page, site } => {
            let conditions = Conditions { state: vec![STATE.to_owned()], unresolved: !all, ..selection.filter()? };
            let page = Page { conditions, limit: Some(limit), page: Text(page.unwrap_or_default()), ..Page::default() };
            let found = session.run(jobs::LIST, site.as_deref(), page).await?;
            render::data(session.format, &found, || render::columns(&COLUMNS, found.jobs.iter().map(row)))?;
            render::say_next(session.format, "jobs", &found.next.unwrap_or_default());
            Ok(())
        }
        Command::Get(which) => Box::pin(job::run(session, job::Command::Get(which))).await,
        Command::Retry { which, from_beginning, rate, corrections } => {
            let is_preview = corrections.dry_run;
            let options = Options::continuing(from_beginning, corrections.read()?);
            let (jobs, filter) = (which.jobs.clone(), which.filter()?);
            let preview = Preview { jobs, filter, options: options.clone(), page: String::new() };
            if is_preview {
                return Box::pin(job::retry::preview(session, which.site.as_deref(), preview)).await;
            }
            Box::pin(job::retry::confirm_repeats(session, which.site.as_deref(), preview, which.yes)).await?;
            let per_second = rate.map(|(count, period)| f64::from(count) / period.as_secs_f64());
            let change = Change { retry: Some(options), ..which.change(Action::Retry, String::new())? };
            Box::pin(apply(session, &which, change, per_second)).await
        }
        Command::Discard { which, note, free_reference } => {
            let mut change = Change { free_reference, ..which.change(Action::Discard, note)? };
            // A queue without retries has no dead letters, but its failed items need the same correction.
            if let Some(filter) = change.filter.as_mut().filter(|filter| free_reference && !filter.queue.0.is_empty()) {
                filter.state.extend(["failed", "timed_out"].map(str::to_owned));
            }
            Box::pin(apply(session, &which, change, None)).await
        }
        Command::Resolve { which, note } => {
            Box::pin(apply(session, &which, which.change(Action::Resolve, note)?, None)).await
        }
    }
}

fn row(job: &Job) -> Vec<String> {
    vec![
        job.id().to_owned(),
        job.queue.clone().unwrap_or_default(),
        crate::commands::queue::item_name(job),
        job.workflow.clone(),
        render::minute(job.ended_at.as_deref()),
        job.failures.to_string(),
        why(job).unwrap_or_default(),
    ]
}

impl Which {
    /// `action` for the selected jobs.
    fn change(&self, action: Action, note: String) -> Result<Change, Failure> {
        Ok(Change { jobs: self.jobs.clone(), note, ..Change::new(action, self.filter()?) })
    }

    /// The filter for the selected jobs; each action omits those with a decision. `None` if they are named.
    fn filter(&self) -> Result<Option<Conditions>, Failure> {
        match (self.jobs.is_empty(), self.selection.is_empty()) {
            (true, true) if !self.all => Err(invalid("no job selected")
                .with_next_step("Name jobs, select them with a flag such as `--queue`, or add `--all`.")
                .into()),
            (true, _) => Ok(Some(Conditions { state: vec![STATE.to_owned()], ..self.selection.filter_to_change()? })),
            (false, true) => Ok(None),
            (false, false) => Err(invalid("jobs are selected either by id or by their properties, not by both").into()),
        }
    }
}

/// Changes the jobs that `which` selects.
async fn apply(session: &Session, which: &Which, change: Change, per_second: Option<f64>) -> Result<(), Failure> {
    if change.filter.is_some() {
        return selection::change(session, which.site.as_deref(), change, which.yes, per_second).await;
    }
    if per_second.is_some() {
        return Err(invalid("`--rate` needs jobs that are selected by their properties, or `--all`").into());
    }
    let response = session.run(changes::CHANGE, which.site.as_deref(), change).await?;
    render::data(session.format, &response, || format!("{} of {} jobs changed", response.changed, response.matched))?;
    if response.errors.is_empty() {
        if response.changed < response.matched {
            render::say("The others were changed before. `fleetctl job get ID` shows the decision and the retry.");
        }
        return Ok(());
    }
    response.errors.iter().for_each(|error| render::say(&render::one_line(error)));
    say_left(&response);
    Err(Failure::Printed(ErrorKind::FailedPrecondition))
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;
    use crate::table::{Long, format};

    #[test]
    fn list_shows_job_and_error_at_any_width() {
        let job = v1::Job {
            job_id: vec![1; 16],
            workflow: "shop/import:1.0.0".to_owned(),
            queue: "orders".to_owned(),
            reference: "order-7".to_owned(),
            failures: 3,
            ended_ms: 1_797_773_618_250,
            error: br#"{"title": "Communication Error", "detail": "the server responded with status 503"}"#.to_vec(),
            ..v1::Job::default()
        };
        for (width, shown) in
            [(80, "JOB REFERENCE ERROR"), (160, "JOB QUEUE REFERENCE WORKFLOW FAILED UTC ATTEMPTS ERROR")]
        {
            let text = format(&COLUMNS, vec![row(&Job::from(&job))], Long::Cut, Some(width));
            assert!(text.lines().all(|line| line.chars().count() <= usize::from(width)), "{text}");
            let header = text.lines().next().unwrap_or_default();
            assert_eq!(header.split_whitespace().collect::<Vec<_>>().join(" "), shown, "{width}:\n{text}");
        }
    }
}
