//! Facts about a native job that both source systems need. Pure.

use fleet_core::Error;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;

use super::request::{invalid, time_ms};

/// The states of a job that has not started.
pub(super) const PENDING: &[&str] = &["queued", "transferring"];
/// The states of a job that has started and not ended.
pub(super) const ACTIVE: &[&str] = &["assigned", "running", "waiting", "awaiting_approval", "suspended", "stopping"];

/// The statuses of a source system, each with its native states. The first status with a state is its name.
pub(super) struct Statuses(pub(super) &'static [(&'static str, &'static [&'static str])]);

impl Statuses {
    pub(super) fn of<'a>(&self, state: &'a JobState) -> &'a str {
        let state = state.as_str();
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
}

pub(super) fn has_ended(job: &Job) -> bool {
    job.ended_at.is_some()
}

/// The run time of an ended job.
pub(super) fn duration_ms(job: &Job) -> Option<i64> {
    between_ms(job.started_at.as_deref(), job.ended_at.as_deref())
}

pub(super) fn between_ms(start: Option<&str>, end: Option<&str>) -> Option<i64> {
    Some(time_ms(end)? - time_ms(start)?)
}

/// Why the job has ended without an output.
pub(super) fn error_message(job: &Job) -> Option<&str> {
    let message = job.error["detail"].as_str().or(job.error["title"].as_str()).or(job.reason.as_deref());
    message.filter(|_| has_ended(job) && job.state != JobState::Completed)
}
