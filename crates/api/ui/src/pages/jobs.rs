//! The list of jobs, with filters and changes of many jobs.

mod bulk;

use fleet_core::{Error, ErrorKind, Timestamp};
use maud::{Markup, html};
use serde_json::{Map, Value, json};

pub(crate) use self::bulk::{ACTIONS, DISCARD, RESOLVE, RETRY, controls, matching, preview};
use crate::address::Address;
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::filter::{self, Filter};
use crate::parts::json_table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

/// The states of jobs that ended with an error.
pub(crate) const FAILED: [&str; 3] = ["failed", "timed_out", "dead_lettered"];
/// Jobs that are sorted or exported. The API lists them only by time.
const SORTED_MAX: usize = 1_000;
/// Conditions that are passed on as they are.
const TEXTS: [&str; 6] = ["workflow", "error", "reference", "queue", "schedule", "parent"];

const STATES: [(&str, &str); 10] = [
    ("", "Any state"),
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

pub(crate) fn address(visit: &Visit, job: &Value) -> Address {
    visit.to("/jobs").below(job.text("jobId"))
}

/// The job's workflow without its version.
pub(crate) fn workflow_of(job: &Value) -> &str {
    job.text("workflow").split(':').next().unwrap_or_default()
}

/// The workflow, and the reference or the beginning of the id.
pub(crate) fn name(job: &Value) -> Markup {
    let own = job["reference"].as_str().unwrap_or_else(|| text::short_id(job.text("jobId")));
    html! { (text::name(workflow_of(job))) " " span.quiet.small.wide { (text::name(own)) } }
}

/// How long a job or task ran, or has run so far.
pub(crate) fn duration_ms(job: &Value, now_ms: u64) -> Option<u64> {
    Some(job.time("endedAt").unwrap_or(now_ms).saturating_sub(job.time("startedAt")?))
}

/// `jobs` with the member `tookMs`, as [`table`] needs them.
pub(crate) fn rows(visit: &Visit, jobs: &[Value]) -> Vec<Value> {
    let mut rows = jobs.to_vec();
    rows.iter_mut().for_each(|job| job["tookMs"] = duration_ms(job, visit.now_ms()).into());
    rows
}

/// The reason for the state, after the decision of an operator about it.
fn reason(job: &Value) -> Markup {
    // Of an approval, the question matters, not its id.
    let question = job.text("reason").split_once(": ").filter(|_| job["state"] == "awaiting_approval");
    let words = question.map_or(job.text("reason"), |(_, question)| question);
    html! {
        @if let Some(kind) = job.field("/resolution/kind").as_str() { strong { (text::capital(kind)) ". " } }
        @if !words.is_empty() { bdi { (text::message(&text::short(words, 160))) } }
    }
}

/// The table for jobs.
pub(crate) fn table(visit: &Visit) -> Table<'_> {
    let columns = vec![
        Column::new("Job", "workflow").cell(name),
        Column::new("Id", "jobId").hidden(),
        Column::state("State", "state"),
        Column::new("Reason", "reason").cell(reason).wide(),
        Column::new("Node", "node").narrow().wide(),
        Column::duration("Took", "tookMs").wide(),
        Column::time("Submitted", "createdAt", visit),
    ];
    Table::new(visit, "jobs", columns).link(|job| address(visit, job)).without_search()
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
    let states: Vec<&str> =
        address.all("state").flat_map(|states| states.split(',')).filter(|state| !state.is_empty()).collect();
    conditions.extend((!states.is_empty()).then(|| ("state".to_owned(), json!(states))));
    conditions
}

/// The jobs for `conditions` and the parameters of [`table`].
pub(crate) async fn find(visit: &Visit, conditions: &Map<String, Value>) -> Result<Value, Error> {
    let needs_all = !visit.query("jobs-sort").is_empty() || visit.query("export").starts_with("jobs.");
    let mut input = Value::Object(conditions.clone());
    input["limit"] = if needs_all { SORTED_MAX } else { PAGE_ROWS }.into();
    input["page"] = visit.query("page").into();
    input["partial"] = true.into();
    visit.read_json("job list", input).await
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let conditions = conditions(&visit.here(), visit.now_ms());
    let (found, refusal) = match find(&visit, &conditions).await {
        Err(error) if matches!(error.kind, ErrorKind::InvalidInput | ErrorKind::NotFound) => (Value::Null, Some(error)),
        found => (found?, None),
    };
    let workflows = visit.glance_json("workflow list", json!({})).await;
    let id = visit.query("reference").trim();
    let empty = match (found["next"].is_string(), conditions.is_empty()) {
        _ if id.len() >= 8 && id.chars().all(|digit| digit.is_ascii_hexdigit() || digit == '-') => {
            let open = html! { a.button.main href=(visit.to("/jobs").below(id)) { "Open the job" } };
            notice::empty("No job has this reference", "It looks like the id of a job.", open)
        }
        (true, _) => notice::empty("No match among 10,000 jobs", "“Next” searches older jobs.", html! {}),
        (false, false) => notice::empty("No job matches", "Change or clear the filters.", html! {}),
        (false, true) => {
            let run = html! { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } };
            notice::empty("No jobs yet", "A job is one run of a workflow.", run)
        }
    };
    let (jobs, table) = (rows(&visit, found.items("jobs")), table(&visit).next(&found["next"]).empty(empty));
    let table = if visit.may_json("job change") { table.selectable("jobs", "jobId") } else { table };
    let content = html! {
        (parts::heading("Jobs", html! {}, html! {}))
        section.sheet {
            (filters(&visit, workflows.items("workflows")))
            @match &refusal {
                Some(error) => (notice::error(error, html! {})),
                None => {
                    @if !jobs.is_empty() { (controls(&visit, &bulk::fitting(&conditions), &conditions)) }
                    (table.render(&jobs))
                }
            }
            @if jobs.len() == SORTED_MAX { p.hint { "Sorting and export cover 1,000 jobs at a time, the newest first." } }
        }
    };
    let page = Page::new("Jobs", content).live(&["job"]);
    Ok(refusal.iter().fold(page, Page::failing))
}

fn filters(visit: &Visit, workflows: &[Value]) -> Markup {
    let mut names: Vec<&str> = workflows.iter().map(workflow_of).collect();
    names.dedup();
    let mut filters = vec![
        Filter::Text("error", "Search errors"),
        Filter::Suggesting("workflow", "Workflow", &names),
        Filter::Text("reference", "Reference or id"),
        Filter::Choice("state", "State", &STATES),
        Filter::Choice("since", "Submitted", &RANGES),
    ];
    // Links from other pages set these.
    let others =
        [("queue", "Queue"), ("schedule", "Schedule"), ("parent", "Parent job"), ("until", "Submitted before")];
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
        assert_eq!(
            of("state=failed,queued&since=1h&until=2026-01-01T00:00:00Z&workflow=+a/b"),
            json!({ "workflow": "a/b", "since": "1970-01-01T01:00:00.000Z", "until": "2026-01-01T00:00:00Z", "state": ["failed", "queued"] })
        );
    }
}
