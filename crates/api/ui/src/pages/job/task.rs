//! The selected task of a job: input and result side by side, and all its runs.

use fleet_operations::views::Task;
use fleet_workflow::machine::event::Outcome;
use maud::{Markup, html};
use serde::Serialize;
use serde_json::{Value, json};

use super::history::Run;
use super::outcome::{error_in, words};
use super::retry;
use super::{Shown, files, logs};
use crate::action::Look;
use crate::parts::table::{Column, Table};
use crate::parts::{json, state, text, time};

pub(super) fn details(shown: &Shown<'_>) -> Markup {
    let Some(task) = shown.selected else { return html! {} };
    let (visit, pointer) = (shown.visit, task.task.as_str());
    let runs: Vec<&Run<'_>> = shown.history.runs_of(pointer).filter(|run| !run.span.is_wait).collect();
    let chosen =
        visit.query("run").parse::<usize>().ok().and_then(|number| Some((number, *runs.get(number.checked_sub(1)?)?)));
    // The timeline shows the time of the effect alone, so this does too.
    let effect = runs.last().filter(|_| task.ended_at.is_some() && task.state != "cancelled");
    let took = effect.map(|run| run.took_ms()).or(task.took_ms(visit.now_ms()));
    let has_run = task.started_at.is_some();
    html! {
        section.task #task aria-label="Selected task" {
            div.title {
                h2 { (text::name(&task.name)) }
                (state::badge(&task.state))
                span.quiet {
                    @if let Some(ms) = took { (time::took(ms)) }
                    @if let Some(node) = &task.node { " on " (text::name(node)) }
                }
                div.buttons.end {
                    @if let Some(child) = runs.last().and_then(|run| run.child) {
                        a.button.small href=(visit.to("/jobs").below(child)) { "Open the child job" }
                    }
                    @if shown.has_ended() && has_run {
                        (retry::link(visit, shown.job, "Run again from here", [pointer, ""], Look::Small))
                    }
                }
            }
            @if has_run { (values(shown, task, chosen)) } @else { p.quiet { "This task has not run." } }
            // The notice at the top has the screenshot of the task that failed the job.
            @if chosen.is_none() && error_in(&shown.job.error).instance.as_deref() != Some(pointer) { (files::of_failure(shown, task)) }
            @if let Some(run) = chosen.map(|(_, run)| run).or(runs.last().copied()) { (logs::of_record(run.record)) }
            @if runs.len() > 1 { (all_runs(shown, &runs)) }
        }
    }
}

/// The input of the latest run, and the result of the latest or the `chosen` one.
fn values(shown: &Shown<'_>, task: &Task, chosen: Option<(usize, &Run<'_>)>) -> Markup {
    let viewer = |title: &str, name: &str, value: &Value| json::viewer(shown.visit, title, name, value);
    html! {
        div.pair {
            (viewer(if chosen.is_some() { "Input of the latest run" } else { "Input" }, "task-input", &task.input))
            @match chosen.map(|(number, run)| (number, run.record.outcome())) {
                Some((number, Some(Outcome::Err(error)))) => (viewer(&format!("Error of run {number}"), "task-error", &json!(error))),
                Some((number, outcome)) => {
                    @let result = if let Some(Outcome::Ok(result)) = outcome { result } else { &Value::Null };
                    (viewer(&format!("Result of run {number}"), "task-output", result))
                }
                None if !task.error.is_null() => (viewer("Error", "task-error", &task.error)),
                None if task.state == "completed" => (viewer("Output", "task-output", &task.output)),
                None => {}
            }
        }
        @if task.input.is_null() || (task.state == "completed" && task.output.is_null()) {
            p.hint { "Values above 64 KiB are shown as null. “Events” has the complete results." }
        }
    }
}

/// A run in the table of all runs.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    number: usize,
    state: &'static str,
    error: Option<String>,
    node: Option<String>,
    took_ms: u64,
}

fn all_runs(shown: &Shown<'_>, runs: &[&Run<'_>]) -> Markup {
    let row = |(number, run): (usize, &&Run<'_>)| {
        let state = if run.span.tone == "faulted" { "failed" } else { run.span.tone };
        Row {
            number,
            state,
            error: run.record.error().map(words),
            node: run.record.node.clone(),
            took_ms: run.took_ms(),
        }
    };
    let mut rows: Vec<Row> = (1..).zip(runs).map(row).collect();
    // Failures first: they must not hide among thousands of iterations.
    rows.sort_by_key(|row| row.error.is_none());
    let columns = vec![
        Column::new("Run", "number", |row: &Row| json!(row.number)).cell(|row| html! { "Run " (row.number) }).narrow(),
        Column::state("State", "state", |row: &Row| json!(row.state)),
        Column::new("Error", "error", |row: &Row| json!(row.error)),
        Column::new("Node", "node", |row: &Row| json!(row.node)).narrow().wide(),
        Column::duration("Took", "tookMs", |row: &Row| json!(row.took_ms)).wide(),
    ];
    let link = |row: &Row| shown.visit.here().with("run", row.number);
    html! { h3 { "All " (text::number(rows.len() as u64)) " runs" } (Table::new(shown.visit, "runs", columns).link(link).without_search().render(&rows)) }
}
