//! Facts about a native job that both source systems need. Pure.

use fleet_core::Error;
use serde_json::Value;

use super::request::{invalid, text, time_ms};

/// The states of a job that has not started.
pub(super) const PENDING: &[&str] = &["queued", "transferring"];
/// The states of a job that has started and not ended.
pub(super) const ACTIVE: &[&str] = &["assigned", "running", "waiting", "awaiting_approval", "suspended", "stopping"];

/// The statuses of a source system, each with its native states. The first status with a state is its name.
pub(super) struct Statuses(pub(super) &'static [(&'static str, &'static [&'static str])]);

impl Statuses {
    pub(super) fn of<'a>(&self, job: &'a Value) -> &'a str {
        let state = text(&job["state"]);
        self.0.iter().find(|(_, states)| states.contains(&state)).map_or(state, |(status, _)| status)
    }

    /// The native filter for `status`.
    pub(super) fn states(&self, status: Option<&str>) -> Result<&'static [&'static str], Error> {
        let Some(status) = status else { return Ok(&[]) };
        self.0.iter().find(|(name, _)| name.eq_ignore_ascii_case(status)).map(|(_, states)| *states).ok_or_else(|| {
            let names: Vec<&str> = self.0.iter().map(|(name, _)| *name).collect();
            invalid(format!("status: use one of {}", names.join(", ")))
        })
    }
}

/// The parts of `namespace/name:version`.
pub(super) struct WorkflowName<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) version: &'a str,
}

impl<'a> WorkflowName<'a> {
    pub(super) fn parse(text: &'a str) -> Self {
        let (namespace, rest) = text.split_once('/').unwrap_or((text, ""));
        let (name, version) = rest.split_once(':').unwrap_or((rest, ""));
        Self { namespace, name, version }
    }

    /// The workflow of a native object.
    pub(super) fn of(object: &'a Value) -> Self {
        Self::parse(text(&object["workflow"]))
    }
}

pub(super) fn has_ended(job: &Value) -> bool {
    !job["endedAt"].is_null()
}

/// The run time of an ended job or task.
pub(super) fn duration_ms(job: &Value) -> Option<i64> {
    Some(time_ms(&job["endedAt"])? - time_ms(&job["startedAt"])?)
}

/// Why the job has ended without an output.
pub(super) fn error_message(job: &Value) -> Option<&str> {
    let message = [&job["error"]["detail"], &job["error"]["title"], &job["reason"]].into_iter().find_map(Value::as_str);
    message.filter(|_| has_ended(job) && job["state"] != "completed")
}
