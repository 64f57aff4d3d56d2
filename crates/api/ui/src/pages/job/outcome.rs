//! The top of a job's page: why it failed or waits, and the buttons for the next step.

use maud::{Markup, html};
use serde_json::Value;

use super::retry::{self, BEGINNING, FAILED_TASK};
use super::{Shown, files};
use crate::action::{Action, Look, Reversal, Then};
use crate::address::Address;
use crate::fields::{Fields, milliseconds};
use crate::pages::jobs::{FAILED, workflow_of};
use crate::parts::{notice, state, text, time};
use crate::visit::Visit;

pub(super) const RETRY: Action = Action {
    fixable: &["from"],
    then: Then::Open(address_of_new),
    ..Action::new(
        "job_retry",
        &fleet_operations::retries::RETRY,
        ["Run again", "Run the job again", "This is the new job"],
    )
};
const CANCEL: Action = Action {
    reversal: Reversal::Final("Running tasks are stopped. Their effects so far remain."),
    ..Action::new(
        "job_cancel",
        &fleet_operations::jobs::CANCEL,
        ["Cancel", "Cancel the job", "The job is being cancelled"],
    )
};
const PAUSE: Action = Action {
    reversal: Reversal::Undo("job_resume"),
    ..Action::new(
        "job_pause",
        &fleet_operations::jobs::PAUSE,
        ["Pause", "Pause the job", "The job pauses before its next step"],
    )
};
const RESUME: Action = Action {
    reversal: Reversal::Undo("job_pause"),
    ..Action::new("job_resume", &fleet_operations::jobs::RESUME, ["Resume", "Resume the job", "The job continues"])
};
const RECALL: Action = Action::new(
    "job_recall",
    &fleet_operations::jobs::RECALL,
    ["Recall", "Recall the job", "The job is being recalled"],
);
pub(crate) const ACTIONS: [Action; 5] = [RETRY, CANCEL, PAUSE, RESUME, RECALL];

/// The page of the job that an operation has created.
pub(crate) fn address_of_new(visit: &Visit, submitted: &Value) -> Address {
    crate::pages::jobs::address(visit, submitted)
}

/// The task at which the job failed or stopped, or the innermost one that runs or waits.
pub(super) fn central_task(job: &Value) -> Option<&Value> {
    let tasks = job.items("tasks");
    let is_open = |task: &&Value| matches!(task.text("state"), "running" | "waiting" | "suspended" | "cancelled");
    let failed = tasks.iter().find(|task| task["task"] == *job.field("/error/instance"));
    failed.or_else(|| tasks.iter().rev().find(is_open)).filter(|_| job["state"] != "completed")
}

/// Title and detail of an error in one line.
pub(super) fn words(error: &Value) -> String {
    let parts: Vec<&str> =
        [error.text("title"), error.text("detail")].into_iter().filter(|part| !part.is_empty()).collect();
    if parts.is_empty() {
        format!("{} (status {})", error.text("type"), error.number("status"))
    } else {
        parts.join(": ")
    }
}

/// What usually helps against an error of this kind.
fn advice(error: &Value) -> &'static str {
    match (error.text("type").rsplit('/').next().unwrap_or_default(), error.number("status")) {
        _ if error.text("title").starts_with("Approval") => "Run the job again from this task to ask once more.",
        ("authentication" | "authorization", _) | (_, 401 | 403) => {
            "Check the credentials of this task, then run it again."
        }
        ("expression" | "validation" | "configuration", _) => {
            "Another run fails in the same way. Compare the task with its input, and correct the workflow or the input."
        }
        ("timeout", _) | (_, 408) => "Check why it was slow, or raise the time limit. Then run it again.",
        ("communication", 400..500) => "The service refused the request. Check its address and data.",
        ("communication", _) => "Check that the service is available, then run the task again.",
        _ => "Check the input and the logs of the task. Remove the cause, then run it again.",
    }
}

/// Whether a continued job would fail like this one, unless its workflow or input is corrected.
fn needs_correction(shown: &Shown<'_>, task: Option<&Value>) -> bool {
    let kind = shown.job.text("/error/type").rsplit('/').next().unwrap_or_default();
    let has_effect =
        |task: &Value| task["state"] == "cancelled" || shown.history.runs_of(task.text("task")).next().is_some();
    matches!(kind, "expression" | "validation" | "configuration") || !task.is_some_and(has_effect)
}

/// The buttons that run a failed job again. The main one is the next step that can succeed.
fn retries(shown: &Shown<'_>, task: Option<&Value>) -> Markup {
    let (visit, job) = (shown.visit, shown.job);
    let needs_correction = needs_correction(shown, task);
    let correct = match shown.latest_version {
        Some(version) => format!("Continue with version {}", text::short(version, 40)),
        None => "Correct and continue".to_owned(),
    };
    let [correcting, running] = match needs_correction || shown.latest_version.is_some() {
        true => [Look::Main, Look::Plain],
        false => [Look::Plain, Look::Main],
    };
    html! {
        @if let Some(task) = task.filter(|_| !needs_correction) {
            (retry::button(visit, job, &format!("Run again from {}", text::short(task.text("name"), 40)), FAILED_TASK, running))
        }
        (retry::link(visit, job, &correct, [FAILED_TASK, shown.latest_version.unwrap_or_default()], correcting))
        @if needs_correction && shown.history.runs.is_empty() {
            (retry::button(visit, job, "Run again from the beginning", BEGINNING, Look::Plain))
        }
    }
}

pub(super) fn buttons(shown: &Shown<'_>) -> Markup {
    let button = |action: Action| action.button(shown.visit, &[("job", shown.id())], Look::Plain);
    html! {
        button.scripted type="button" data-copy-link { "Copy link" }
        @match shown.job.text("state") {
            "completed" => (button(RETRY)),
            _ if shown.has_ended() => (retry::link(shown.visit, shown.job, RETRY.label, [FAILED_TASK, ""], Look::Plain)),
            "suspended" => { (button(RESUME)) (button(CANCEL)) }
            "transferring" => { (button(RECALL)) (button(CANCEL)) }
            _ => { (button(PAUSE)) (button(CANCEL)) }
        }
    }
}

/// What a waiting job waits for.
pub(super) fn awaited(shown: &Shown<'_>) -> Markup {
    let reason = shown.job.text("reason");
    match reason.strip_prefix("waits until ").and_then(milliseconds) {
        Some(due) => html! { "continues " (time::relative(Some(due), shown.visit.now_ms())) },
        None => text::name(reason),
    }
}

pub(super) fn notice(shown: &Shown<'_>) -> Markup {
    let job = shown.job;
    let is_stuck = !shown.has_ended()
        && job["reason"].is_string()
        && !matches!(job.text("state"), "waiting" | "awaiting_approval");
    html! {
        @if FAILED.contains(&job.text("state")) { (failure(shown)) }
        @else if is_stuck {
            @let title = html! { (text::capital(&state::word(job.text("state")))) ": " (text::message(job.text("reason"))) };
            (notice::warning(title, html! {}, html! {}))
        }
        (earlier_attempts(shown))
    }
}

fn failure(shown: &Shown<'_>) -> Markup {
    let (visit, job) = (shown.visit, shown.job);
    let (error, task) = (&job["error"], central_task(job));
    let name = task.map_or("The job", |task| task.text("name"));
    let cause = error["title"].as_str().or(job["reason"].as_str()).map_or_else(|| words(error), str::to_owned);
    let runs: Vec<_> = task.iter().flat_map(|task| shown.history.runs_of(task.text("task"))).collect();
    let failures = runs.iter().filter(|run| !run.error().is_null()).count();
    let reason = html! {
        @if let Some(detail) = error["detail"].as_str() { p { (text::message(&text::short(detail, 600))) } }
        @if let Some(task) = task { (files::of_failure(shown, task)) }
        p.quiet {
            "Failed " (time::relative(job.time("endedAt"), visit.now_ms()))
            @if failures > 1 { ", after " (failures) " attempts" }
            ". " (advice(error))
        }
        @if let Some(version) = shown.latest_version { p { "The latest deployed version of the workflow is " (text::name(version)) "." } }
        @if let Some(kind) = job.field("/resolution/kind").as_str() {
            p {
                strong { (text::capital(kind)) " " (time::relative(job.time("/resolution/at"), visit.now_ms())) ". " }
                (text::name(job.text("/resolution/note"))) " "
                @if let Some(new) = job.field("/resolution/retriedAs").as_str() { a href=(visit.to("/jobs").below(new)) { "Open the new job" } }
            }
        }
    };
    let version = job.text("workflow").split_once(':').unwrap_or_default().1;
    let designer =
        visit.to("/designer").with("workflow", workflow_of(job)).with("version", version).with("job", shown.id());
    let buttons = html! {
        (retries(shown, task))
        @if let Some(child) = runs.last().and_then(|run| run.child) { a.button href=(visit.to("/jobs").below(child)) { "Open the child job" } }
        @if visit.may_json("workflow deploy") { a.button href=(designer) { "Edit the workflow" } }
    };
    notice::fault(html! { (text::name(name)) " failed: " (text::name(&cause)) }, reason, buttons)
}

/// The attempts of the job's queue that failed. They stay visible after a later success.
fn earlier_attempts(shown: &Shown<'_>) -> Markup {
    let attempts = shown.job.items("failedAttempts");
    html! {
        @if !attempts.is_empty() {
            details.sheet #attempts {
                summary { (text::count(attempts.len(), "earlier attempt")) " of the whole job failed" }
                ul.list {
                    @for attempt in attempts {
                        li {
                            span { (attempt.number("number")) ". " (text::message(&text::short(&words(&attempt["error"]), 300))) }
                            span.quiet { (text::name(attempt.text("node"))) " " (time::relative(attempt.time("at"), shown.visit.now_ms())) }
                        }
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn page_opens_at_the_task_that_matters() {
        let task = |state: &str, states: [&str; 3], error: Value| {
            let tasks: Vec<_> = ["/a", "/a/b", "/c"]
                .iter()
                .zip(states)
                .map(|(task, state)| json!({ "task": task, "state": state }))
                .collect();
            central_task(&json!({ "state": state, "tasks": tasks, "error": error }))
                .map(|task| task.text("task").to_owned())
        };
        assert_eq!(
            task("failed", ["faulted", "faulted", "pending"], json!({ "instance": "/a/b" })).as_deref(),
            Some("/a/b")
        );
        assert_eq!(task("running", ["running", "waiting", "pending"], Value::Null).as_deref(), Some("/a/b"));
        assert_eq!(task("completed", ["completed", "cancelled", "completed"], Value::Null), None);
    }
}
