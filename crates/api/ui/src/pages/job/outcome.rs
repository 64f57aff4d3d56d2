//! The top of a job's page: why it failed or waits, and the buttons for the next step.

use fleet_core::error::{APPROVAL_DENIED, APPROVAL_EXPIRED};
use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::unread_requests;
use fleet_operations::jobs::views::{Job, SubmittedJob, Task};
use fleet_operations::output::time_ms;
use fleet_operations::{jobs, retries, workflows};
use fleet_workflow::explain::without_trace;
use fleet_workflow::machine::event::ErrorObject;
use maud::{Html, html};
use serde::Deserialize;
use serde_json::Value;

use super::retry::{self, BEGINNING, FAILED_TASK};
use super::{Shown, choice, files};
use crate::action::{Action, Look, Open, Reversal};
use crate::address::Address;
use crate::parts::{code, notice, state, text, time};
use crate::visit::Visit;

pub(super) const RETRY: Action = Action {
    fixable: &["from"],
    ..Action::new(
        "job_retry",
        &Open(retries::RETRY, address_of_new),
        ["Run again", "Run the job again", "The job runs again"],
    )
};
const CANCEL: Action = Action {
    reversal: Reversal::Final("Running tasks are stopped. Their effects so far remain."),
    ..Action::new("job_cancel", &jobs::CANCEL, ["Cancel", "Cancel the job", "The job is being cancelled"])
};
const FORCE_CANCEL: Action = Action {
    reversal: Reversal::Final("The cleanup is stopped. What it has not undone yet remains."),
    prepare: |input| drop(input.insert("force".to_owned(), Value::Bool(true))),
    ..Action::new("job_force_cancel", &jobs::CANCEL, ["Stop now", "Stop the cleanup", "The job is being stopped"])
};
const CANCEL_TREE: Action = Action {
    reversal: Reversal::Final("The job and all jobs below it are stopped. Their effects so far remain."),
    prepare: |input| drop(input.insert("tree".to_owned(), Value::Bool(true))),
    ..Action::new(
        "job_cancel_tree",
        &jobs::CANCEL,
        ["Cancel with child jobs", "Cancel the job and its child jobs", "The jobs are being cancelled"],
    )
};
const DELETE: Action = Action {
    reversal: Reversal::Final(
        "Its journal, logs and files are deleted, so it cannot be continued. Its state, input and result stay.",
    ),
    ..Action::new("job_delete", &jobs::DELETE, ["Delete", "Delete the job's data", "The job's data was deleted"])
};
const PAUSE: Action = Action {
    reversal: Reversal::Undo("job_resume"),
    ..Action::new("job_pause", &jobs::PAUSE, ["Pause", "Pause the job", "The job pauses before its next step"])
};
const RESUME: Action = Action {
    reversal: Reversal::Undo("job_pause"),
    ..Action::new("job_resume", &jobs::RESUME, ["Resume", "Resume the job", "The job continues"])
};
const RECALL: Action =
    Action::new("job_recall", &jobs::RECALL, ["Recall", "Recall the job", "The job is being recalled"]);
const RESEND: Action =
    Action::new("job_resend", &jobs::RESEND, ["Send again", "Send the job again", "The job is being sent again"]);
const RUN_HERE: Action =
    Action::new("job_run_here", &jobs::RESUME, ["Run here", "Run the job at this site", "The job runs at this site"]);
const TRY_NOW: Action =
    Action::new("job_try_now", &jobs::RESUME, ["Try now", "Try the job now", "The job is tried now"]);
pub(crate) const ACTIONS: [Action; 11] =
    [RETRY, TRY_NOW, CANCEL, FORCE_CANCEL, CANCEL_TREE, DELETE, PAUSE, RESUME, RECALL, RESEND, RUN_HERE];

/// The page of the job that an operation has created.
pub(super) fn address_of_new(visit: &Visit, submitted: &SubmittedJob) -> Address {
    visit.to("/jobs").below(&submitted.job_id)
}

/// The error of a job or an attempt; empty if there is none.
pub(super) fn error_in(error: &Value) -> ErrorObject {
    ErrorObject::deserialize(error).unwrap_or_default()
}

/// The error with which `job` has ended, or after which it waits for a retry.
fn current_error(job: &Job) -> ErrorObject {
    error_in(job.failed_attempts.last().filter(|_| job.retry.is_some()).map_or(&job.error, |attempt| &attempt.error))
}

/// The task at which the job failed or stopped, or the innermost one that runs or waits.
pub(super) fn central_task(job: &Job) -> Option<&Task> {
    let is_open = |task: &&Task| {
        matches!(task.state, TaskState::Running | TaskState::Waiting | TaskState::Suspended | TaskState::Cancelled)
    };
    let failed = current_error(job).instance.and_then(|pointer| job.tasks.iter().find(|task| task.task == pointer));
    failed.or_else(|| job.tasks.iter().rev().find(is_open)).filter(|_| job.state != JobState::Completed)
}

/// Title and detail of an error in one line, without a stack trace.
pub(super) fn words(error: &ErrorObject) -> String {
    match error.summary() {
        summary if summary == error.type_uri => format!("{summary} (status {})", error.status),
        summary => without_trace(&summary).to_owned(),
    }
}

/// The last segment of the type of `error`, such as `timeout`.
fn kind(error: &ErrorObject) -> &str {
    error.type_uri.rsplit('/').next().unwrap_or_default()
}

/// What usually helps against an error of this kind.
fn advice(error: &ErrorObject) -> &'static str {
    match (kind(error), error.status) {
        _ if matches!(error.title.as_deref(), Some(APPROVAL_DENIED | APPROVAL_EXPIRED)) => {
            "Run the job again from this task to ask once more."
        }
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
fn needs_correction(shown: &Shown<'_>, task: Option<&Task>) -> bool {
    let has_effect =
        |task: &Task| task.state == TaskState::Cancelled || shown.history.runs_of(&task.task).next().is_some();
    matches!(kind(&error_in(&shown.job.error)), "expression" | "validation" | "configuration")
        || !task.is_some_and(has_effect)
}

/// The buttons that run a failed job again. The main one is the next step that can succeed.
fn retries(shown: &Shown<'_>, task: Option<&Task>) -> Html {
    let (visit, job) = (shown.visit, shown.job);
    let needs_correction = needs_correction(shown, task);
    if job.deleted_at.is_some() {
        return retry::button(visit, job, "Run again from the beginning", BEGINNING, Look::Plain);
    }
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
            (retry::button(visit, job, &format!("Run again from {}", text::short(&task.name, 40)), FAILED_TASK, running))
        }
        (retry::link(visit, job, &correct, [FAILED_TASK, shown.latest_version.unwrap_or_default()], correcting))
        @if needs_correction && shown.history.runs.is_empty() {
            (retry::button(visit, job, "Run again from the beginning", BEGINNING, Look::Plain))
        }
    }
}

pub(super) fn buttons(shown: &Shown<'_>) -> Html {
    let button = |action: Action| action.button(shown.visit, &[("job", shown.job.id())], Look::Plain);
    html! {
        button.scripted type="button" data-copy-link { "Copy link" }
        @match shown.job.state {
            JobState::Completed => (retry::link(shown.visit, shown.job, RETRY.label, [BEGINNING, ""], Look::Plain)),
            _ if shown.job.deleted_at.is_some() => (retry::link(shown.visit, shown.job, RETRY.label, [BEGINNING, ""], Look::Plain)),
            _ if shown.has_ended() => (retry::link(shown.visit, shown.job, RETRY.label, [FAILED_TASK, ""], Look::Plain)),
            _ if shown.job.cleanup_until_ms.is_some() => (button(FORCE_CANCEL)),
            JobState::Suspended if shown.job.recalled_from.is_some() => { (button(RESEND)) (button(RUN_HERE)) (button(CANCEL)) }
            JobState::Queued if shown.job.recalled_from.is_some() => { (button(RESEND)) (button(CANCEL)) }
            JobState::Suspended => { (button(RESUME)) (button(CANCEL)) }
            JobState::Transferring => { (button(RECALL)) (button(CANCEL)) }
            _ => { (button(PAUSE)) (button(CANCEL)) }
        }
        @if shown.job.unfinished_descendants.is_some() { (button(CANCEL_TREE)) }
        @if shown.has_ended() && shown.job.deleted_at.is_none() { (button(DELETE)) }
    }
}

/// What a waiting job waits for.
pub(super) fn awaited(shown: &Shown<'_>) -> Html {
    match shown.job.continues_ms {
        Some(due) => html! { "continues " (time::relative(Some(due), shown.visit.now_ms())) },
        None => text::name(shown.job.reason.as_deref().unwrap_or_default()),
    }
}

pub(super) fn notice(shown: &Shown<'_>) -> Html {
    let job = shown.job;
    let is_stuck = !shown.has_ended() && !matches!(job.state, JobState::Waiting | JobState::AwaitingApproval);
    let unread = unread_requests::count_in(job.reason.as_deref());
    html! {
        @if job.state.is_failure() { (failure(shown)) }
        @else if let Some(retry) = &job.retry { (awaited_retry(shown, time_ms(&retry.at))) }
        @else if let Some(reason) = job.reason.as_ref().filter(|_| is_stuck) {
            @let title = html! { (text::capital(&state::word(&job.state))) ": " (text::message(reason)) };
            (notice::warning(title, html! {}, html! {}))
        }
        @if job.deleted_at.is_some() {
            (notice::warning(html! { "The journal, logs and files of this job were deleted" }, html! {}, html! {}))
        }
        @if unread > 0 { (notice::warning(html! { "Unread requests: " (unread) }, html! {}, html! {})) }
        (earlier_attempts(shown))
    }
}

fn awaited_retry(shown: &Shown<'_>, due_ms: Option<u64>) -> Html {
    let Shown { visit, job, .. } = *shown;
    let error = current_error(job);
    let title = html! {
        (text::name(central_task(job).map_or("The job", |task| &task.name))) " failed, and is tried again " (time::relative(due_ms, visit.now_ms()))
    };
    let reason = html! { p { (text::message(&text::short(&words(&error), 600))) } p.quiet { (advice(&error)) } };
    let [correcting, trying] =
        if matches!(error.status, 400 | 404 | 422) { [Look::Main, Look::Plain] } else { [Look::Plain, Look::Main] };
    let buttons = html! {
        (retry::link(visit, job, "Correct and continue", [FAILED_TASK, ""], correcting))
        (TRY_NOW.button(visit, &[("job", job.id())], trying))
    };
    notice::warning(title, reason, buttons)
}

fn failure(shown: &Shown<'_>) -> Html {
    let (visit, job) = (shown.visit, shown.job);
    let (error, task) = (&error_in(&job.error), central_task(job));
    let name = task.map_or("The job", |task| &task.name);
    let cause = error.title.clone().or_else(|| job.reason.clone()).unwrap_or_else(|| words(error));
    let runs: Vec<_> = task.iter().flat_map(|task| shown.history.runs_of(&task.task)).collect();
    let failures = runs.iter().filter(|run| run.record.error().is_some()).count();
    let reason = html! {
        @if let Some(detail) = &error.detail {
            p { (text::message(&text::short(without_trace(detail), 600))) }
            (code::trace(detail))
        }
        @if let Some(task) = task { (files::of_failure(shown, task)) }
        p.quiet {
            "Failed " (time::relative(time_ms(&job.ended_at), visit.now_ms()))
            @if failures > 1 { ", after " (failures) " attempts" }
            ". " @if shown.choices.is_empty() { (advice(error)) }
        }
        (choice::described(shown.choices))
        @if let Some(version) = shown.latest_version { p { "The latest deployed version of the workflow is " (text::name(version)) "." } }
        @if let Some(resolution) = &job.resolution {
            p {
                strong { (text::capital(&resolution.kind)) " " (time::relative(time_ms(&resolution.at), visit.now_ms())) ". " }
                (text::name(resolution.note.as_deref().unwrap_or_default())) " "
                @if let Some(new) = &resolution.retried_as { a href=(visit.to("/jobs").below(new)) { "Open the new job" } }
            }
        }
    };
    let designer = visit
        .to("/designer")
        .with("workflow", job.workflow_name())
        .with("version", job.version())
        .with("job", shown.job.id());
    let buttons = html! {
        @if shown.choices.is_empty() { (retries(shown, task)) } @else { (choice::buttons(shown)) }
        @if let Some(child) = runs.last().and_then(|run| run.child) { a.button href=(visit.to("/jobs").below(child)) { "Open the child job" } }
        @if visit.may(&workflows::DEPLOY) && shown.code.is_none() { a.button href=(designer) { "Edit the workflow" } }
    };
    notice::fault(html! { (text::name(name)) " failed: " (text::name(&cause)) }, reason, buttons)
}

/// The attempts of the job's queue that failed. They stay visible after a later success.
fn earlier_attempts(shown: &Shown<'_>) -> Html {
    let attempts = &shown.job.failed_attempts;
    html! {
        @if !attempts.is_empty() {
            details.sheet #attempts {
                summary { (text::count(attempts.len(), "earlier attempt")) " of the whole job failed" }
                ul.list {
                    @for attempt in attempts {
                        li {
                            span { (attempt.number) ". " (text::message(&text::short(&words(&error_in(&attempt.error)), 300))) }
                            span.quiet { (text::name(attempt.node.as_deref().unwrap_or_default())) " " (time::relative(time_ms(&attempt.at), shown.visit.now_ms())) }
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
                .map(|(task, state)| Task { task: (*task).to_owned(), state: state.into(), ..Task::default() })
                .collect();
            central_task(&Job { state: state.into(), tasks, error, ..Job::default() }).map(|task| task.task.clone())
        };
        assert_eq!(
            task(
                "failed",
                ["faulted", "faulted", "pending"],
                json!({ "type": "t", "status": 500, "instance": "/a/b" })
            )
            .as_deref(),
            Some("/a/b")
        );
        assert_eq!(task("running", ["running", "waiting", "pending"], Value::Null).as_deref(), Some("/a/b"));
        assert_eq!(task("completed", ["completed", "cancelled", "completed"], Value::Null), None);
    }
}
