//! The status of each task, as shown by `job get`. There is one report per task of the definition, no matter how often
//! it runs, and large values are omitted, so the memory is bounded by the definition.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::event::ErrorObject;
use crate::expr::Val;

/// Maximum estimated size of an input or output in a report. Larger ones are omitted.
pub const REPORT_VALUE_BYTES_MAX: u64 = 64 * 1024;

/// Status of a task, as named by the DSL.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum TaskState {
    /// Not reached yet, or skipped.
    #[default]
    Pending,
    /// Running.
    Running,
    /// Waiting for a timer.
    Waiting,
    /// Suspended by an operator. Only the driver sets this, never the interpreter.
    Suspended,
    /// Ended with an output.
    Completed,
    /// Ended with an error, whether or not it was caught.
    Faulted,
    /// Ended because an enclosing task ended.
    Cancelled,
}

impl TaskState {
    /// The name of the status, as in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Suspended => "suspended",
            Self::Completed => "completed",
            Self::Faulted => "faulted",
            Self::Cancelled => "cancelled",
        }
    }
}

/// The status of one task.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct TaskReport {
    /// JSON pointer of the task.
    pub pointer: String,
    /// Its name.
    pub name: String,
    /// Its status. If it ran several times, that of the latest run.
    pub state: TaskState,
    /// How many runs ended with a result or an error.
    pub runs: u64,
    /// The attempt of the enclosing `try`, from 1.
    pub attempt: u32,
    /// The number of the latest run among all task runs of the job, from 0, in the order of their start.
    pub number: Option<u64>,
    /// When the latest run began, milliseconds since the epoch.
    pub started_ms: Option<u64>,
    /// When it ended, milliseconds since the epoch.
    pub ended_ms: Option<u64>,
    /// Its transformed input; `None` if it is larger than [`REPORT_VALUE_BYTES_MAX`].
    pub input: Option<Value>,
    /// Its transformed output; `None` if it is larger.
    pub output: Option<Value>,
    /// Its error.
    pub error: Option<ErrorObject>,
    /// Index in the journal of the latest event for this task. The node that recorded it ran the task.
    pub last_event: Option<u64>,
}

/// The interpreter's internal form of a [`TaskReport`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) state: TaskState,
    pub(super) runs: u64,
    pub(super) attempt: u32,
    number: Option<u64>,
    pub(super) started_ms: Option<u64>,
    pub(super) ended_ms: Option<u64>,
    #[serde(with = "super::state::optional")]
    pub(super) input: Option<Val>,
    #[serde(with = "super::state::optional")]
    pub(super) output: Option<Val>,
    error: Option<ErrorObject>,
    last_event: Option<u64>,
}

fn kept(value: &Val) -> Option<Val> {
    (value.bytes() <= REPORT_VALUE_BYTES_MAX).then(|| value.clone())
}

impl Report {
    /// Records the start of a run.
    pub(super) fn start(&mut self, now_ms: u64, event: u64, attempt: u32, number: u64) {
        let runs = self.runs;
        *self = Self {
            state: TaskState::Running,
            runs,
            attempt,
            number: Some(number),
            started_ms: Some(now_ms),
            last_event: Some(event),
            ..Self::default()
        };
    }

    pub(super) fn input(&mut self, input: &Val) {
        self.input = kept(input);
    }

    /// Records an event for the task.
    pub(super) fn touch(&mut self, state: TaskState, event: u64) {
        self.state = state;
        self.last_event = Some(event);
    }

    pub(super) fn complete(&mut self, output: &Val, now_ms: u64, event: u64) {
        self.output = kept(output);
        self.runs += 1;
        self.end(TaskState::Completed, now_ms, event);
    }

    pub(super) fn fault(&mut self, error: &ErrorObject, now_ms: u64, event: u64) {
        self.error = Some(error.clone());
        self.runs += 1;
        self.end(TaskState::Faulted, now_ms, event);
    }

    pub(super) fn end(&mut self, state: TaskState, now_ms: u64, event: u64) {
        self.touch(state, event);
        self.ended_ms = Some(now_ms);
    }

    pub(super) fn public(&self, pointer: &str, name: &str) -> TaskReport {
        TaskReport {
            pointer: pointer.to_owned(),
            name: name.to_owned(),
            state: self.state,
            runs: self.runs,
            attempt: self.attempt.max(1),
            number: self.number,
            started_ms: self.started_ms,
            ended_ms: self.ended_ms,
            input: self.input.as_ref().map(Val::to_json),
            output: self.output.as_ref().map(Val::to_json),
            error: self.error.clone(),
            last_event: self.last_event,
        }
    }
}
