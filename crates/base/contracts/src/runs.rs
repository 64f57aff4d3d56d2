//! The events of a run, in the form of Demon. A run is a job, a ritual is its workflow, and a tenant is its namespace.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// An event of a run.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct RunEvent {
    /// What happened.
    #[serde(flatten)]
    pub step: RunStep,
    /// The time of the event.
    #[schemars(title = "Time", extend("format" = "date-time"))]
    pub ts: String,
    /// The namespace of the workflow.
    pub tenant_id: String,
    /// The id of the job.
    pub run_id: String,
    /// The name of the workflow.
    pub ritual_id: String,
}

/// What happened in a run.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(tag = "event", rename_all_fields = "camelCase")]
pub enum RunStep {
    /// A run has started.
    #[serde(rename = "ritual.started:v1")]
    Started,
    /// A task of a run has started.
    #[serde(rename = "ritual.state.transitioned:v1")]
    Transitioned {
        /// The name of the task.
        to_state: String,
        /// The name of the task that started before it.
        from_state: Option<String>,
        /// The same as `fromState`, under the name of the operator API.
        state_from: Option<String>,
        /// The same as `toState`, under the name of the operator API.
        state_to: Option<String>,
    },
    /// A run has completed.
    #[serde(rename = "ritual.completed:v1")]
    Completed {
        /// The output of the job.
        outputs: Value,
    },
    /// A run has failed.
    #[serde(rename = "ritual.failed:v1")]
    Failed {
        /// The message of its error.
        error: Option<String>,
    },
    /// An attempt of a run has failed, and its queue makes another one.
    #[serde(rename = "ritual.attempt.failed:v1")]
    AttemptFailed {
        /// Its number, from 1.
        attempt: u32,
        /// The cause.
        error: String,
    },
    /// A run was cancelled.
    #[serde(rename = "ritual.canceled:v1")]
    Canceled,
    /// A run waits for an approval.
    #[serde(rename = "approval.requested:v1")]
    Requested {
        /// The name of the task that waits.
        gate_id: String,
        /// Who has asked for the approval, if that is known.
        requester: Option<String>,
        /// The question to the approvers.
        reason: String,
    },
    /// An approval was granted.
    #[serde(rename = "approval.granted:v1")]
    Granted {
        /// The name of the task that waits.
        gate_id: String,
        /// Who has decided.
        approver: String,
        /// The note of the approver.
        note: Option<String>,
    },
    /// An approval was granted in an emergency, by somebody who was not asked.
    #[serde(rename = "approval.override:v1")]
    Overridden {
        /// The name of the task that waits.
        gate_id: String,
        /// Who has decided.
        approver: String,
        /// The level of approvers at that time, from 1.
        override_level: u32,
        /// The note of the approver.
        note: Option<String>,
    },
    /// An approval was denied, or has expired.
    #[serde(rename = "approval.denied:v1")]
    Denied {
        /// The name of the task that waits.
        gate_id: String,
        /// Who has decided; `system` after the expiry.
        approver: String,
        /// The reason of the approver, or `expired`.
        reason: Option<String>,
    },
    /// An approval went to the next level of approvers.
    #[serde(rename = "approval.escalated:v1")]
    Escalated {
        /// The name of the task that waits.
        gate_id: String,
        /// The level that did not decide, from 1.
        from_level: u32,
        /// The level that must decide now.
        to_level: u32,
        /// The cause: `timeout`.
        reason: String,
    },
    /// The approvers were reminded.
    #[serde(rename = "approval.reminded:v1")]
    Reminded {
        /// The name of the task that waits.
        gate_id: String,
    },
    /// A run no longer waits for an approval.
    #[serde(rename = "approval.withdrawn:v1")]
    Withdrawn {
        /// The name of the task that waited.
        gate_id: String,
    },
}

/// The end of an approval.
#[derive(Clone, Copy, Debug)]
pub struct Decision<'a> {
    /// `granted`, `denied`, `expired` or `withdrawn`.
    pub state: &'a str,
    /// Who has decided.
    pub by: &'a str,
    /// Their note; may be empty.
    pub note: &'a str,
    /// The level of approvers, from 0, if the decision was an override.
    pub overridden_level: Option<u32>,
}

impl Decision<'_> {
    /// Its step at the task with the JSON pointer `task`.
    pub fn step(self, task: &str) -> RunStep {
        let (gate_id, approver) = (gate(task).to_owned(), self.by.to_owned());
        let note = Some(self.note.to_owned()).filter(|note| !note.is_empty());
        match (self.state, self.overridden_level) {
            ("granted", Some(level)) => RunStep::Overridden { gate_id, approver, override_level: level + 1, note },
            ("granted", None) => RunStep::Granted { gate_id, approver, note },
            ("denied", _) => RunStep::Denied { gate_id, approver, reason: note },
            ("expired", _) => {
                RunStep::Denied { gate_id, approver: "system".to_owned(), reason: Some("expired".to_owned()) }
            }
            _ => RunStep::Withdrawn { gate_id },
        }
    }
}

/// The id of the gate at the task with this JSON pointer: the name of the task.
pub fn gate(task: &str) -> &str {
    task.rsplit('/').next().unwrap_or_default()
}
