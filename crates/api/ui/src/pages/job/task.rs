//! The selected task of a job: input and result side by side, and all its runs.

use maud::{Markup, html};
use serde_json::{Value, json};

use super::history::Run;
use super::outcome::words;
use super::retry;
use super::{Shown, files, logs};
use crate::action::Look;
use crate::fields::Fields;
use crate::pages::jobs::duration_ms;
use crate::parts::json_table::{Column, Table};
use crate::parts::{json, state, text, time};

pub(super) fn details(shown: &Shown<'_>) -> Markup {
    let Some(task) = shown.selected else { return html! {} };
    let (visit, pointer) = (shown.visit, task.text("task"));
    let runs: Vec<&Run<'_>> = shown.history.runs_of(pointer).filter(|run| !run.span.is_wait).collect();
    let chosen =
        visit.query("run").parse::<usize>().ok().and_then(|number| Some((number, *runs.get(number.checked_sub(1)?)?)));
    // The timeline shows the time of the effect alone, so this does too.
    let effect = runs.last().filter(|_| task["endedAt"].is_string() && task["state"] != "cancelled");
    let took = effect.map(|run| run.span.to_ms.saturating_sub(run.span.from_ms)).or(duration_ms(task, visit.now_ms()));
    let has_run = task["startedAt"].is_string();
    html! {
        section.task #task aria-label="Selected task" {
            div.title {
                h2 { (text::name(task.text("name"))) }
                (state::badge(task.text("state")))
                span.quiet {
                    @if let Some(ms) = took { (time::took(ms)) }
                    @if let Some(node) = task["node"].as_str() { " on " (text::name(node)) }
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
            @if chosen.is_none() && shown.job.text("/error/instance") != pointer { (files::of_failure(shown, task)) }
            @if let Some(run) = chosen.map(|(_, run)| run).or(runs.last().copied()) { (logs::of_record(run.record)) }
            @if runs.len() > 1 { (all_runs(shown, &runs)) }
        }
    }
}

/// The input of the latest run, and the result of the latest or the `chosen` one.
fn values(shown: &Shown<'_>, task: &Value, chosen: Option<(usize, &Run<'_>)>) -> Markup {
    let viewer = |title: &str, name: &str, value: &Value| json::viewer(shown.visit, title, name, value);
    html! {
        div.pair {
            (viewer(if chosen.is_some() { "Input of the latest run" } else { "Input" }, "task-input", &task["input"]))
            @match chosen {
                Some((number, run)) if run.error().is_null() => {
                    (viewer(&format!("Result of run {number}"), "task-output", run.record.field("/event/outcome/ok")))
                }
                Some((number, run)) => (viewer(&format!("Error of run {number}"), "task-error", run.error())),
                None if !task["error"].is_null() => (viewer("Error", "task-error", &task["error"])),
                None if task["state"] == "completed" => (viewer("Output", "task-output", &task["output"])),
                None => {}
            }
        }
        @if task["input"].is_null() || (task["state"] == "completed" && task["output"].is_null()) {
            p.hint { "Values above 64 KiB are shown as null. “Events” has the complete results." }
        }
    }
}

fn all_runs(shown: &Shown<'_>, runs: &[&Run<'_>]) -> Markup {
    let row = |(position, run): (usize, &&Run<'_>)| {
        let error = (!run.error().is_null()).then(|| words(run.error()));
        let state = if run.span.tone == "faulted" { "failed" } else { run.span.tone };
        let took = run.span.to_ms.saturating_sub(run.span.from_ms);
        json!({ "number": position + 1, "state": state, "error": error, "node": run.record["node"], "tookMs": took })
    };
    let mut rows: Vec<Value> = runs.iter().enumerate().map(row).collect();
    // Failures first: they must not hide among thousands of iterations.
    rows.sort_by_key(|row| row["error"].is_null());
    let columns = vec![
        Column::new("Run", "number").cell(|row| html! { "Run " (row.number("number")) }).narrow(),
        Column::state("State", "state"),
        Column::new("Error", "error"),
        Column::new("Node", "node").narrow().wide(),
        Column::duration("Took", "tookMs").wide(),
    ];
    let link = |row: &Value| shown.visit.here().with("run", row.number("number"));
    html! { h3 { "All " (text::number(rows.len() as u64)) " runs" } (Table::new(shown.visit, "runs", columns).link(link).without_search().render(&rows)) }
}
