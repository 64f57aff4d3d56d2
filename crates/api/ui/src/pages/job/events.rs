//! The journal and the child jobs of a job. The browser receives one page of them at a time.

use fleet_operations::output::{self, time_ms};
use fleet_workflow::machine::event::Event;
use maud::{Html, html};
use serde::Serialize;
use serde_json::json;

use super::Shown;
use super::history::Record;
use super::outcome::words;
use crate::parts::filter::{self, Filter};
use crate::parts::table::{Column, Table};
use crate::parts::{json, notice, text, time};

const KINDS: [(&str, &str); 2] = [("", "All events"), ("failed", "Only failures")];

/// A record in the table of events.
#[derive(Serialize)]
struct Row<'a> {
    position: u32,
    event: &'a str,
    task: Option<&'a str>,
    error: Option<String>,
    node: Option<&'a str>,
    at: Option<String>,
}

/// A row in the table of child jobs.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Child<'a> {
    job_id: &'a str,
    task: &'a str,
    state: &'a str,
    error: Option<String>,
}

fn is_failure(record: &Record) -> bool {
    record.error().is_some()
        || matches!(record.event, Some(Event::EffectLost { .. } | Event::Retried { .. } | Event::Overrun { .. }))
}

pub(super) fn events(shown: &Shown<'_>) -> Html {
    let (visit, records) = (shown.visit, shown.history.records);
    let rows = records.iter().filter(|record| visit.query("only").is_empty() || is_failure(record)).map(|record| Row {
        position: record.position,
        event: fleet_operations::words::record(&record.json),
        task: shown.history.task_in(record).map(|task| task.name.as_str()),
        error: record.error().map(words),
        node: record.node.as_deref(),
        at: record.event.as_ref().and_then(|event| output::time(event.at_ms())),
    });
    let columns = vec![
        Column::new("Event", "position", |row: &Row| json!(row.position))
            .cell(|row| html! { span.quiet { (row.position) } " " (row.event) })
            .narrow(),
        Column::new("Kind", "event", |row: &Row| json!(row.event)).hidden(),
        Column::new("Task", "task", |row: &Row| json!(row.task)),
        Column::new("Error", "error", |row: &Row| json!(row.error)).wide(),
        Column::new("Node", "node", |row: &Row| json!(row.node)).narrow().wide(),
        Column::number("Time", "at", |row: &Row| json!(row.at)).cell(|row| time::exact(time_ms(&row.at))).wide(),
    ];
    let table = Table::new(visit, "events", columns)
        .link(|row| visit.here().with("event", row.position))
        .without_search()
        .empty(notice::empty("No events", "The journal has a record for each call, wait and child job.", html! {}));
    let chosen =
        visit.query("event").parse::<usize>().ok().and_then(|position| Some((position, records.get(position)?)));
    html! {
        (filter::bar(visit, &[Filter::Text("events-q", "Search events"), Filter::Choice("only", "Kind", &KINDS)]))
        @if let Some((position, record)) = chosen { (json::viewer(visit, &format!("Event {position}"), "event", &record.json)) }
        (table.render(&rows.collect::<Vec<_>>()))
    }
}

pub(super) fn children(shown: &Shown<'_>) -> Html {
    let rows = shown.history.runs.iter().filter_map(|run| {
        let state = match run.span.tone {
            "faulted" => "failed",
            "pending" => "cancelled",
            other => other,
        };
        let task = shown.history.task(run.task).map_or("", |task| &task.name);
        Some(Child { job_id: run.child?, task, state, error: run.record.error().map(words) })
    });
    let columns = vec![
        Column::new("Child job", "jobId", |row: &Child| json!(row.job_id))
            .cell(|row| html! { (text::name(row.task)) " " span.quiet.small { (text::short_id(row.job_id)) } }),
        Column::state("State", "state", |row: &Child| json!(row.state)),
        Column::new("Error", "error", |row: &Child| json!(row.error)),
    ];
    let table = Table::new(shown.visit, "children", columns).link(|row| shown.visit.to("/jobs").below(row.job_id));
    table.render(&rows.collect::<Vec<_>>())
}
