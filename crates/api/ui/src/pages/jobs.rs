//! The list of jobs, with filters and changes of many jobs.

mod bulk;

use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::{Job, Jobs};
use fleet_operations::jobs::{self, LIST};
use fleet_operations::output::time_ms;
use fleet_operations::retries::changes::CHANGE;
use fleet_operations::submission;
use maud::{Html, html};
use serde_json::{Map, Value, json};

pub(crate) use self::bulk::{ACTIONS, DISCARD, RESOLVE, RETRY, controls, matching};
use crate::address::Address;
use crate::page::Page;
use crate::parts::filter::{self, Filter};
use crate::parts::table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, Count, notice, state, text, time};
use crate::visit::Visit;

/// The states of jobs that ended with an error.
pub(crate) const FAILED: [&str; 3] = ["failed", "timed_out", "dead_lettered"];
/// Jobs that are sorted or exported. The API lists them only by time.
const SORTED_MAX: usize = 1_000;
/// Conditions that are passed on as they are.
const TEXTS: [&str; 7] = ["search", "workflow", "error", "reference", "queue", "schedule", "parent"];

const STATES: [(&str, &str); 10] = [
    ("", "All"),
    ("failed,timed_out,dead_lettered", "Failed"),
    ("assigned,running", "Running"),
    ("queued", "Queued"),
    ("waiting", "Waiting"),
    ("suspended", "Paused"),
    ("awaiting_approval", "Awaiting approval"),
    ("transferring", "On the way to a site"),
    ("completed", "Completed"),
    ("cancelled", "Cancelled"),
];
const RANGES: [(&str, &str); 5] =
    [("", "Any time"), ("1h", "Last hour"), ("24h", "Last 24 hours"), ("7d", "Last 7 days"), ("30d", "Last 30 days")];

pub(crate) fn address(visit: &Visit, job: &Job) -> Address {
    visit.to("/jobs").below(job.id())
}

/// The workflow, and the reference or the beginning of the id. An item has its values and its line below.
pub(crate) fn name(job: &Job) -> Html {
    let own = job.reference.as_deref().unwrap_or_else(|| text::short_id(job.id()));
    html! {
        // A narrow column cuts off the end.
        @if job.is_test() { (super::workflow::test_mark(&job.workflow)) " " }
        (text::name(job.workflow_name())) " " span.quiet.small { (text::name(own)) }
        @if !job.first_fields.is_empty() { " " span.item { (text::name(&job.first_fields.join(", "))) } }
        @if let Some(row) = &job.row { " " span.item.quiet { "Line " (row.line) " of " (text::name(&row.file)) } }
    }
}

/// The whole reason of a failed job.
pub(crate) fn cause(job: &Job) -> Html {
    html! { span.whole { bdi { (text::message(&text::short(job.reason.as_deref().unwrap_or_default(), 240))) } } }
}

/// The reason for the state, after the decision of an operator about it.
fn reason(job: &Job, now_ms: u64) -> Html {
    if let Some(retry) = &job.retry {
        return html! { "Retry " (time::relative(time_ms(&retry.at), now_ms)) ": " (text::name(&retry.error)) };
    }
    html! {
        @if let Some(resolution) = &job.resolution { strong { (text::capital(&resolution.kind)) ". " } }
        // Of an approval, the question matters, not its id.
        @if let Some(words) = job.approval_title.as_ref().or(job.reason.as_ref()) { bdi { (text::message(&text::short(words, 160))) } }
    }
}

/// The column that names a job.
pub(crate) fn name_column(label: &str) -> Column<'_, Job> {
    Column::new(label, "workflow", |job: &Job| json!(job.workflow)).cell(name)
}

/// The column with the whole reason of a failed job.
pub(crate) fn cause_column(label: &str) -> Column<'_, Job> {
    Column::new(label, "reason", |job: &Job| json!(job.reason)).cell(cause)
}

/// The table for jobs.
pub(crate) fn table(visit: &Visit) -> Table<'_, Job> {
    let columns = vec![
        name_column("Job"),
        Column::new("Id", "jobId", |job: &Job| json!(job.job_id)).hidden(),
        Column::state("State", "state", |job: &Job| json!(job.state)),
        Column::new("Reason", "reason", |job: &Job| json!(job.reason)).cell(|job| reason(job, visit.now_ms())).wide(),
        Column::new("Node", "node", |job: &Job| json!(job.node)).narrow().wide(),
        Column::duration("Took", "tookMs", |job: &Job| json!(job.took_ms(visit.now_ms()))).wide(),
        Column::time("Submitted", "createdAt", visit, |job: &Job| json!(job.created_at)),
    ];
    Table::new(visit, "jobs", columns).link(|job| address(visit, job)).without_search()
}

/// `table` with the checkboxes for [`controls`], if the visitor may change jobs.
pub(crate) fn selectable<'a>(visit: &Visit, table: Table<'a, Job>) -> Table<'a, Job> {
    if visit.may(&CHANGE) { table.selectable("jobs", |job| job.id().to_owned()) } else { table }
}

/// The conditions for jobs in one of the `states`.
pub(crate) fn in_states(states: &[&str]) -> Conditions {
    Conditions { state: states.iter().map(|state| (*state).to_owned()).collect(), ..Conditions::default() }
}

/// The latest jobs with these `conditions`, for an optional part of a page.
pub(crate) async fn latest(visit: &Visit, conditions: Conditions, limit: u32) -> Option<Jobs> {
    Box::pin(visit.glance(LIST, jobs::Page::latest(conditions, limit))).await
}

/// The conditions of the API for the parameters in `address`.
fn conditions(address: &Address, now_ms: u64) -> Map<String, Value> {
    let mut conditions: Map<_, _> =
        TEXTS.iter().map(|name| ((*name).to_owned(), address.get(name).trim().into())).collect();
    for name in ["since", "until"] {
        let given = address.get(name);
        let ago = time::read_duration(given).map(|ms| Timestamp(now_ms.saturating_sub(ms)).to_string());
        conditions.insert(name.to_owned(), ago.as_deref().unwrap_or(given).into());
    }
    conditions.retain(|_, value| value != "");
    // A part of a workflow's name is something to search for.
    if !address.get("workflow").contains('/') && !conditions.contains_key("search") {
        let part = conditions.remove("workflow");
        conditions.extend(part.map(|part| ("search".to_owned(), part)));
    }
    let states: Vec<&str> =
        address.all("state").flat_map(|states| states.split(',')).filter(|state| !state.is_empty()).collect();
    conditions.extend((!states.is_empty()).then(|| ("state".to_owned(), json!(states))));
    conditions
}

/// The jobs for `conditions` and the parameters of [`table`]. With wrong conditions: no jobs, and the error to show.
pub(crate) async fn find(visit: &Visit, conditions: &Map<String, Value>) -> Result<(Jobs, Option<Error>), Error> {
    let needs_all = !visit.query("jobs-sort").is_empty() || visit.query("export").starts_with("jobs.");
    let limit = if needs_all { SORTED_MAX } else { PAGE_ROWS };
    let paging = [("limit", json!(limit)), ("page", json!(visit.query("page"))), ("partial", json!(true))];
    let input = conditions.clone().into_iter().chain(paging.map(|(name, value)| (name.to_owned(), value))).collect();
    match visit.in_time(visit.submit(LIST, input)).await {
        Err(error) if matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::NotFound) => {
            Ok((Jobs::default(), Some(error)))
        }
        found => Ok((found?, None)),
    }
}

/// A search reads only 10,000 jobs at a time. If they have no match, an older job may have exactly this reference.
async fn find_or_recall(visit: &Visit, conditions: &Map<String, Value>) -> Result<(Jobs, Option<Error>), Error> {
    let (found, mut exact) = (find(visit, conditions).await?, conditions.clone());
    let may_be_older = found.0.jobs.is_empty() && found.0.next.is_some() && visit.query("page").is_empty();
    let Some(text) = exact.remove("search").filter(|_| may_be_older && !exact.contains_key("reference")) else {
        return Ok(found);
    };
    exact.insert("reference".to_owned(), text);
    Ok(Some(find(visit, &exact).await?).filter(|(older, _)| !older.jobs.is_empty()).unwrap_or(found))
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let conditions = conditions(&visit.here(), visit.now_ms());
    let (Jobs { jobs, next }, refusal) = Box::pin(find_or_recall(&visit, &conditions)).await?;
    let states = states(&visit, conditions.keys().all(|name| name == "state")).await;
    let id = ["search", "reference"].map(|name| visit.query(name).trim()).into_iter().max().unwrap_or_default();
    let empty = match (next.is_some(), conditions.is_empty()) {
        _ if id.len() >= 8 && id.chars().all(|digit| digit.is_ascii_hexdigit() || digit == '-') => {
            let open = html! { a.button.main href=(visit.to("/jobs").below(id)) { "Open the job" } };
            notice::empty("No job in this list matches", "It looks like the id of a job.", open)
        }
        (true, _) => notice::empty("No match among 10,000 jobs", "“Next” searches older jobs.", html! {}),
        (false, false) if conditions.contains_key("search") => notice::empty(
            "No job matches",
            "Inputs are searched only for the items of queues, up to 32 KiB each.",
            html! {},
        ),
        (false, false) => notice::empty("No job matches", "Change or clear the filters.", html! {}),
        (false, true) => {
            let run = html! { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } };
            notice::empty("No jobs yet", "A job is one run of a workflow.", run)
        }
    };
    // A search is too loose to change all jobs that it finds. The visitor selects among them.
    let mut exact = conditions.clone();
    if exact.contains_key("search") {
        exact.clear();
    }
    let table = selectable(&visit, table(&visit).next(next.as_deref()).empty(empty));
    let buttons = html! {
        @if visit.may(&submission::SUBMIT) && !jobs.is_empty() { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } }
    };
    let content = html! {
        (parts::heading("Jobs", html! {}, buttons))
        section.sheet {
            (states)
            (filters(&visit))
            @match &refusal {
                Some(error) => (notice::error(error, html! {})),
                None => {
                    @if !jobs.is_empty() { (controls(&visit, &bulk::fitting(&exact), &exact)) }
                    (table.render(&jobs))
                }
            }
            @if jobs.len() == SORTED_MAX { p.hint { "Sorting and export cover 1,000 jobs at a time, the newest first." } }
        }
    };
    let page = Page::new("Jobs", content).live(&["job"]);
    Ok(refusal.iter().fold(page, Page::failing))
}

/// A link for each state. The site counts all its jobs by state, so the numbers are shown only if `are_all`.
async fn states(visit: &Visit, are_all: bool) -> Html {
    let status = if are_all && !visit.is_elsewhere() { Box::pin(visit.counted_status()).await } else { None };
    let status = status.as_deref();
    let counts = status.map(|status| &status.jobs).filter(|jobs| !jobs.is_empty());
    let awaiting = if counts.is_some() { super::approvals::waiting_jobs(visit).await } else { Count::Unknown };
    let count = |states: &str| {
        let is_counted = |state: &str| states.is_empty() || states.split(',').any(|one| one == state);
        let is_shared = status.is_some_and(|status| status.shared_counts.iter().any(|state| is_counted(state)));
        match counts.filter(|_| !is_shared) {
            Some(counts) if states != "awaiting_approval" => {
                Count::Exactly(counts.iter().filter(|(state, _)| is_counted(state)).map(|(_, count)| count).sum())
            }
            Some(_) => awaiting,
            None => Count::Unknown,
        }
    };
    let (chosen, others) = (visit.query("state"), visit.here().without("page").without("jobs-page"));
    let is_rare =
        |states: &str| matches!(states, "suspended" | "transferring") && matches!(count(states), Count::Exactly(0));
    html! {
        nav.chips aria-label="States" {
            @for (states, label) in STATES.into_iter().filter(|(states, _)| *states == chosen || !is_rare(states)) {
                a href=(others.clone().with("state", states)) data-stay aria-current=[(states == chosen).then_some("true")] {
                    (count(states).behind(label))
                }
            }
            @if STATES.iter().all(|(states, _)| *states != chosen) {
                a href=(others) aria-current="true" { (text::capital(&state::word(chosen))) }
            }
        }
    }
}

fn filters(visit: &Visit) -> Html {
    let mut filters = vec![
        Filter::Text("search", "Search item, reference, workflow, error or id"),
        Filter::Choice("since", "Submitted", &RANGES),
    ];
    // Links from other pages set these.
    let others = [
        ("workflow", "Workflow"),
        ("error", "Error"),
        ("reference", "Reference"),
        ("queue", "Queue"),
        ("schedule", "Schedule"),
        ("parent", "Parent job"),
        ("until", "Submitted before"),
    ];
    filters.extend(
        others
            .into_iter()
            .filter(|(name, _)| !visit.query(name).is_empty())
            .map(|(name, label)| Filter::Text(name, label)),
    );
    filter::bar(visit, &filters)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_gives_the_conditions() {
        let of = |query: &str| Value::Object(conditions(&Address::new(&format!("/jobs?{query}")), 7_200_000));
        assert_eq!(of("state=&error=+&since=&page=3"), json!({}));
        assert_eq!(of("workflow=invoice"), json!({ "search": "invoice" }));
        assert_eq!(
            of("state=failed,queued&since=1h&until=2026-01-01T00:00:00Z&workflow=+a/b"),
            json!({ "workflow": "a/b", "since": "1970-01-01T01:00:00.000Z", "until": "2026-01-01T00:00:00Z", "state": ["failed", "queued"] })
        );
    }
}
