//! States. Each has a shape, a color and a word. Pure.

pub(crate) use fleet_operations::words::state as word;
use maud::{Html, html};

/// The class with the color and shape of a state of a job, task, approval, node, site, check or other object.
pub(crate) fn tone(state: impl AsRef<str>) -> &'static str {
    match state.as_ref() {
        "running" | "assigned" | "stopping" | "transferring" | "acknowledged" | "mitigated" | "starting"
        | "in_progress" | "removing" => "running",
        "waiting" | "awaiting_approval" | "suspended" | "paused" | "open" | "draining" | "isolated" | "suspect"
        | "silent" | "unheard" | "degraded" | "warn" | "held" | "skipped" | "missed" | "late" | "behind"
        | "rolling_back" => "waiting",
        "completed" | "granted" | "alive" | "healthy" | "ok" | "pass" | "active" | "started" | "valid" | "resolved"
        | "reviewed" | "accepted" | "answered" | "exited" | "closed" => "completed",
        "failed" | "faulted" | "timed_out" | "dead_lettered" | "denied" | "expired" | "down" | "leaderless"
        | "unhealthy" | "fail" | "firing" | "refused" | "lost" | "rolled_back" | "tripped" => "faulted",
        "kept" => "kept",
        _ => "pending",
    }
}

pub(crate) fn badge(state: impl AsRef<str>) -> Html {
    let state = state.as_ref();
    html! { span class={ "state " (tone(state)) } { (word(state)) } }
}
