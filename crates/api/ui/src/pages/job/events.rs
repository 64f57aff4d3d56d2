//! The journal and the child jobs of a job. The browser receives one page of them at a time.

use fleet_core::Timestamp;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::Shown;
use super::outcome::words;
use crate::fields::Fields;
use crate::parts::filter::{self, Filter};
use crate::parts::json_table::{Column, Table};
use crate::parts::{json, notice, text, time};

const KINDS: [(&str, &str); 2] = [("", "All events"), ("failed", "Only failures")];

/// A child is a child job or an approval.
fn label(kind: &str) -> &str {
    match kind {
        "started" => "job started",
        "effectStarted" => "step started",
        "effectEnded" => "step ended",
        "effectLost" => "robot lost",
        "timerFired" => "wait ended",
        "eventEmitted" => "event sent",
        "eventReceived" => "event received",
        "eventsRead" => "events read",
        "childBegun" => "child began",
        "childEnded" => "child ended",
        "childLeft" => "child cancelled",
        "kept" => "kept steps of an earlier job for later",
        "continued" => "continued an earlier job",
        "retried" => "attempt failed",
        other => other,
    }
}

fn is_failure(record: &Value) -> bool {
    !record.field("/event/outcome/err").is_null()
        || matches!(record.text("/event/event"), "effectLost" | "retried" | "overrun")
}

pub(super) fn events(shown: &Shown<'_>) -> Markup {
    let (visit, records) = (shown.visit, shown.history.records);
    let row = |record: &Value| {
        let (event, error) = (&record["event"], record.field("/event/outcome/err"));
        json!({
            "position": record["position"],
            "event": label(event.text("event")),
            "task": shown.history.task_of(event.text("path")).map(|task| &task["name"]),
            "error": (!error.is_null()).then(|| words(error)),
            "node": record["node"],
            "at": (event.number("atMs") > 0).then(|| Timestamp(event.number("atMs")).to_string()),
        })
    };
    let rows: Vec<Value> =
        records.iter().filter(|record| visit.query("only").is_empty() || is_failure(record)).map(row).collect();
    let columns = vec![
        Column::new("Event", "position")
            .cell(|row| html! { span.quiet { (row.number("position")) } " " (row.text("event")) })
            .narrow(),
        Column::new("Kind", "event").hidden(),
        Column::new("Task", "task"),
        Column::new("Error", "error").wide(),
        Column::new("Node", "node").narrow().wide(),
        Column::number("Time", "at").cell(|row| time::exact(row.time("at"))).wide(),
    ];
    let table = Table::new(visit, "events", columns)
        .link(|row| visit.here().with("event", row.number("position")))
        .without_search()
        .empty(notice::empty("No events", "The journal has a record for each call, wait and child job.", html! {}));
    let chosen =
        visit.query("event").parse::<usize>().ok().and_then(|position| Some((position, records.get(position)?)));
    html! {
        (filter::bar(visit, &[Filter::Text("events-q", "Search events"), Filter::Choice("only", "Kind", &KINDS)]))
        @if let Some((position, record)) = chosen { (json::viewer(visit, &format!("Event {position}"), "event", &record["event"])) }
        (table.render(&rows))
    }
}

pub(super) fn children(shown: &Shown<'_>) -> Markup {
    let rows = shown.history.runs.iter().filter(|run| run.child.is_some()).map(|run| {
        let state = match run.span.tone {
            "faulted" => "failed",
            "pending" => "cancelled",
            other => other,
        };
        let (task, error) = (
            shown.history.task(run.task).map(|task| &task["name"]),
            (!run.error().is_null()).then(|| words(run.error())),
        );
        json!({ "jobId": run.child, "task": task, "state": state, "error": error })
    });
    let name = |row: &Value| html! { (text::name(row.text("task"))) " " span.quiet.small { (text::short_id(row.text("jobId"))) } };
    let columns = vec![
        Column::new("Child job", "jobId").cell(name),
        Column::state("State", "state"),
        Column::new("Error", "error"),
    ];
    let table = Table::new(shown.visit, "children", columns).link(|row| crate::pages::jobs::address(shown.visit, row));
    table.render(&rows.collect::<Vec<_>>())
}
