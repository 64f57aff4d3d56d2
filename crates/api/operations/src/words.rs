//! The words that people read for states and journal records, in `fleetctl` and in the web UI. Pure.
//!
//! JSON, filters and flags have the names of the protocol instead, which never change.

use fleet_journal::code_path::{StepPath, task_of_turn};
use serde_json::Value;

/// The word for a state of a job, task, approval, site or other object.
pub fn state(state: impl AsRef<str>) -> String {
    match state.as_ref() {
        "faulted" => "failed",
        "suspended" => "paused",
        "dead_lettered" => "dead letter",
        "silent" => "disconnected",
        "unheard" => "no contact",
        "leaderless" => "no leader",
        other => other,
    }
    .replace('_', " ")
}

/// The words for the `event` of a journal record. An event of a later release keeps its name.
pub fn record(event: &Value) -> &str {
    let has_failed = !event["outcome"]["err"].is_null();
    let path = event["path"].as_str().unwrap_or_default();
    let is_turn = task_of_turn(path).is_some();
    match event["event"].as_str().unwrap_or_default() {
        "started" => "job started",
        "effectStarted" => "step started",
        "effectEnded" if is_turn && has_failed => "code failed",
        "effectEnded" if is_turn => "code ran",
        "effectEnded" if has_failed => "step failed",
        "effectEnded" => "step completed",
        "effectLost" => "robot lost",
        "timerFired" => timer(path),
        "eventEmitted" => "event sent",
        "eventReceived" => "event received",
        "eventsRead" => "events read",
        // A child is a child job or an approval. An approval has no version.
        "childBegun" if event["version"] == "" => "approval requested",
        "childBegun" => "child started",
        "childEnded" if has_failed => "child failed",
        "childEnded" => "child completed",
        "childLeft" | "childCancelled" => "child cancelled",
        "cancelled" => "cleanup requested",
        "checkpoint" => "state saved",
        "notice" => "news for callers",
        "folderChanged" => "folder changed",
        "kept" => "steps kept for later",
        "continued" => "earlier job continued",
        "retried" => "attempt failed",
        "overrun" => "computation timed out",
        other => other,
    }
}

/// The words for the end of a timer, by the path that the interpreter gives it.
fn timer(path: &str) -> &'static str {
    let mut parts = path.rsplit('/');
    let (last, parent) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    // The path of a task ends with its position and its name. A step of code has no position, but its name may be a number.
    let is_task = match StepPath::of(path) {
        Some(step) if !step.below.contains('/') => step.below.is_empty(),
        _ => parent.parse::<usize>().is_ok(),
    };
    match last {
        _ if is_task => "wait ended",
        "timeout" => "timed out",
        "limit" => "attempt timed out",
        _ => "retry delay ended",
    }
}
