//! `job list`: conditions, the table of jobs, and the command for the next page.

use std::time::Duration;

use clap::Args;
use clap::builder::{NonEmptyStringValueParser, PossibleValue, PossibleValuesParser, TypedValueParser};
use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_operations::input::Text;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{self, Page, filter};
use fleet_operations::words;

use crate::commands::follow::why;
use crate::commands::selection::{self, Selection};
use crate::error::Failure;
use crate::session::Session;
use crate::table::Column;
use crate::{history, render};

/// The states of jobs that ended with a failure.
const FAILURES: [&str; 3] = ["failed", "timed_out", "dead_lettered"];

/// The words that tables show for some states, with the names of these states.
const SHOWN_STATES: [(&str, &str); 5] = [
    ("paused", "suspended"),
    ("awaiting approval", "awaiting_approval"),
    ("timed out", "timed_out"),
    ("dead letter", "dead_lettered"),
    ("dead_letter", "dead_lettered"),
];

/// Columns of a list of jobs.
const COLUMNS: [Column; 10] = [
    Column::whole("JOB"),
    Column::name("WORKFLOW"),
    Column::name("REFERENCE").hidden(1),
    Column::name("SITE").hidden(7),
    Column::whole("STATE"),
    Column::name("NODE").hidden(6),
    Column::whole("CREATED UTC").hidden(5),
    Column::whole("ENDED UTC").hidden(4),
    Column::whole("TOOK").hidden(3),
    Column::text("REASON"),
];

/// Conditions for jobs, with their state.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Conditions {
    /// Only jobs in this state; can be repeated [default: all states]
    #[arg(long = "state", value_parser = state_parser())]
    states: Vec<String>,
    /// Only failures: the states failed, timed_out and dead_lettered
    #[arg(long, conflicts_with = "states")]
    failed: bool,
    /// The other conditions
    #[command(flatten)]
    selection: Selection,
}

/// Reads the name of a state, or the word that tables show for it.
fn state_parser() -> impl TypedValueParser<Value = String> {
    let words =
        |state: &'static str| SHOWN_STATES.into_iter().filter(move |shown| shown.1 == state).map(|shown| shown.0);
    PossibleValuesParser::new(JobState::VALUES.iter().map(|&state| PossibleValue::new(state).aliases(words(state))))
        .map(|word| SHOWN_STATES.into_iter().find(|shown| shown.0 == word).map_or(word, |shown| shown.1.to_owned()))
}

impl Conditions {
    fn states(&self) -> Vec<String> {
        if self.failed { FAILURES.map(str::to_owned).into() } else { self.states.clone() }
    }

    /// Whether no condition is given.
    pub(super) fn is_empty(&self) -> bool {
        self.states().is_empty() && self.selection.is_empty()
    }

    /// The conditions of a change.
    pub(super) fn to_change(&self) -> Result<filter::Conditions, Failure> {
        Ok(filter::Conditions { state: self.states(), ..self.selection.filter_to_change()? })
    }

    /// The conditions of a list.
    pub(super) fn to_list(&self) -> Result<filter::Conditions, Failure> {
        Ok(filter::Conditions { state: self.states(), ..self.selection.filter()? })
    }
}

/// Flags of `job list`.
#[derive(Args, Debug)]
pub(crate) struct Flags {
    /// The conditions
    #[command(flatten)]
    conditions: Conditions,
    /// Only jobs with this text in their item, reference, workflow or error, or whose id begins with it; case does not matter
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    search: Option<String>,
    /// Maximum number of jobs, 1 to 1000
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
    limit: u32,
    /// Page to show, as printed below the previous page; not a page number [default: the first page]
    #[arg(long, value_name = "NEXT")]
    page: Option<String>,
    /// Site to list [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(super) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let Flags { conditions, search, limit, page, site } = flags;
    let (conditions, page) = (conditions.to_list()?, Text(page.unwrap_or_default()));
    let text = Text(search.clone().unwrap_or_default());
    let input = Page { conditions: conditions.clone(), search: text, limit: Some(limit), page, ..Page::default() };
    let found = session.run(jobs::LIST, site.as_deref(), input).await?;
    render::data(session.format, &found, || table_of(&columns(&conditions), &found.jobs))?;
    if let Some(next) = found.next.filter(|_| session.format == render::Format::Table) {
        let search = search.map(|text| format!(" --search {}", selection::quoted(&text))).unwrap_or_default();
        let command = next_page(&conditions, limit, site.as_deref(), &next);
        render::say(&render::one_line(&format!("More jobs: run `{command}{search}`")));
    }
    Ok(())
}

/// The command for the page `next`. It is complete because `next` looks like a page number.
fn next_page(conditions: &filter::Conditions, limit: u32, site: Option<&str>, next: &str) -> String {
    let (flags, site) = (selection::flags(conditions), site.map(|site| format!(" --site {site}")).unwrap_or_default());
    render::one_line(&format!("fleetctl job list{flags} --limit {limit}{site} --page {next}"))
}

/// A table of jobs, also for `top`.
pub(crate) fn table(jobs: &[Job]) -> String {
    table_of(&COLUMNS, jobs)
}

fn table_of(columns: &[Column], jobs: &[Job]) -> String {
    render::columns(columns, jobs.iter().map(|job| row(job, SystemClock.now())))
}

/// The columns for the jobs with these `conditions`. The jobs of a queue or schedule usually have the same workflow, so a
/// narrow terminal has more space for the reason.
fn columns(conditions: &filter::Conditions) -> [Column; 10] {
    let mut columns = COLUMNS;
    if [&conditions.workflow, &conditions.queue, &conditions.schedule].iter().any(|text| !text.0.is_empty()) {
        columns[1] = columns[1].hidden(2);
    }
    columns
}

fn row(job: &Job, now: Timestamp) -> Vec<String> {
    vec![
        job.id().to_owned(),
        job.workflow.clone(),
        crate::commands::queue::item_name(job),
        job.site.clone(),
        words::state(&job.state),
        job.node.clone().unwrap_or_default(),
        render::minute(job.created_at.as_deref()),
        render::minute(job.ended_at.as_deref()),
        took(job, now).unwrap_or_default(),
        why(job).unwrap_or_default(),
    ]
}

/// The time since the job first ran, until its end or `now`. `None` if it has not run.
pub(super) fn took(job: &Job, now: Timestamp) -> Option<String> {
    job.took_ms(now.0).map(|ms| if ms == 0 { "<1 ms".to_owned() } else { history::length(Duration::from_millis(ms)) })
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;
    use crate::table::{Long, format};

    #[test]
    fn job_list_fits_common_terminals() {
        let job = |number: u8, state: &str| v1::Job {
            job_id: vec![number; 16],
            workflow: "billing/monthly-invoice:1.0.0".to_owned(),
            site: "plant-07".to_owned(),
            state: state.to_owned(),
            reason: "Communication Error: the server responded with status 503".to_owned(),
            node: "p07-robot-1".to_owned(),
            created_ms: 1_797_773_618_250,
            started_ms: 1_797_773_618_300,
            ended_ms: 1_797_773_900_000,
            ..v1::Job::default()
        };
        let rows = || [job(1, "failed"), job(2, "timed_out")].map(|job| row(&Job::from(&job), Timestamp(0))).to_vec();
        for (width, hidden) in [
            (80, ["SITE", "NODE", "CREATED", "ENDED", "TOOK"].as_slice()),
            (100, &["SITE", "NODE", "CREATED", "ENDED"]),
            (120, &["SITE", "NODE", "CREATED"]),
            (160, &[]),
        ] {
            let text = format(&COLUMNS, rows(), Long::Cut, Some(width));
            assert!(text.lines().all(|line| line.chars().count() <= usize::from(width)), "{width}:\n{text}");
            assert!(text.contains("01010101-0101-0101-0101-010101010101"), "{width}:\n{text}");
            let header = text.lines().next().unwrap_or_default();
            let missing: Vec<&str> = ["SITE", "NODE", "CREATED", "ENDED", "TOOK", "WORKFLOW", "REASON"]
                .into_iter()
                .filter(|name| !header.contains(name))
                .collect();
            assert_eq!(missing, hidden, "{width}:\n{text}");
        }
    }

    #[test]
    fn jobs_of_a_queue_show_their_reason_at_80_columns() {
        let reason = "queue orders is paused; resume it with `fleetctl queue resume orders`".to_owned();
        let workflow = "shop/order:1.0.0".to_owned();
        let job = v1::Job { job_id: vec![1; 16], workflow, state: "queued".to_owned(), reason, ..v1::Job::default() };
        let conditions = filter::Conditions { queue: Text("orders".to_owned()), ..filter::Conditions::default() };
        let text = format(&columns(&conditions), vec![row(&Job::from(&job), Timestamp(0))], Long::Cut, Some(80));
        assert!(text.contains("queue orders is paused"), "{text}");
    }

    #[test]
    fn command_for_the_next_page_has_all_flags() {
        let mut conditions = filter::Conditions::default();
        assert_eq!(next_page(&conditions, 50, None, "5"), "fleetctl job list --limit 50 --page 5");
        conditions.state = vec!["failed".to_owned(), "timed_out".to_owned()];
        conditions.workflow = Text("shop/count".to_owned());
        let expected =
            "fleetctl job list --state failed --state timed_out --workflow shop/count --limit 50 --site south --page 5";
        assert_eq!(next_page(&conditions, 50, Some("south"), "5"), expected);
        conditions.queue = Text("orders".to_owned());
        assert!(next_page(&conditions, 50, None, "5").contains(" --workflow shop/count --queue orders --limit 50 "));
    }

    #[test]
    fn state_is_selected_by_the_word_of_its_table() {
        let command = clap::Command::new("list");
        for &state in JobState::VALUES {
            let parsed = state_parser().parse_ref(&command, None, words::state(state).as_ref());
            assert_eq!(parsed.unwrap(), state);
        }
    }

    #[test]
    fn duration_ends_with_the_job() {
        let job = |started_ms, ended_ms| v1::Job { started_ms, ended_ms, ..v1::Job::default() };
        let took = |job: v1::Job| took(&Job::from(&job), Timestamp(100_000));
        assert_eq!(took(job(0, 0)), None, "it is queued");
        assert_eq!(took(job(0, 9_000)), None, "it was cancelled in the queue");
        assert_eq!(took(job(90_000, 0)).as_deref(), Some("10.0 s"), "it runs");
        assert_eq!(took(job(90_000, 91_500)).as_deref(), Some("1.5 s"));
        assert_eq!(took(job(90_000, 90_000)).as_deref(), Some("<1 ms"));
    }
}
