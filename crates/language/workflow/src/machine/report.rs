//! The status of each task, as shown by `job get`. There is one report per task of the definition, no matter how often
//! it runs, and large values are omitted, so the memory is bounded by the definition.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::event::ErrorObject;
use super::hold::ChildWarning;
use super::order::Disorder;
use super::rounding::Rounded;
use super::tool_warnings::Warned;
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
    /// Why the task was skipped when it was last reached: its condition, and the values in it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// Whether the latest run belongs to an earlier iteration or run of a task around it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_outdated: bool,
    /// Whether the result of the latest run is from the job that this one continues.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kept: bool,
    /// For a loop: the iterations that have begun, and the number of its items.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub iteration: Option<(u64, u64)>,
    /// Why its result may not be the expected one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// A task was reached, and its condition was false.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Skip {
    /// The number that its run would have had.
    pub(super) number: u64,
    pub(super) reason: String,
}

/// The progress of a loop.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Round {
    pub(super) begun: u64,
    pub(super) items: u64,
    /// The number of the first run in the current iteration. A parallel loop has no single one, and has 0.
    pub(super) first: u64,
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
    pub(super) error: Option<ErrorObject>,
    last_event: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) skipped: Option<Skip>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) round: Option<Round>,
    /// Whether the latest run has received the result of an effect or the end of a wait.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_answered: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_kept: bool,
    /// Whether the site has deleted events before this listener could read them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_gap: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) warned: Option<Warned>,
    /// The warnings about the cleanups of its child jobs, in all its runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) child_warning: Option<ChildWarning>,
    /// The source of an integer that may have lost digits, in any of its runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) rounded: Option<Rounded>,
    /// How its input was out of order, in any of its runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) disorder: Option<Disorder>,
    /// The number of messages for which its filter has failed, in all its runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) filter_failures: Option<u64>,
    /// A source of its input that can lose data unnoticed, in any of its runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) lossy_source: Option<LossySource>,
}

/// A source whose losses the receiver cannot detect.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum LossySource {
    Subscription,
    TaskEvents,
}

impl LossySource {
    fn describe(self) -> &'static str {
        match self {
            Self::TaskEvents => {
                "task events can be missing under load or after a crash; rely on events about jobs, or on `emit`"
            }
            Self::Subscription => {
                "this subscription has no lasting queue, so it can miss messages while the job is parked, changes \
                 robots, reconnects or spends over a minute in `foreach`; use JetStream, Kafka, an AMQP queue, or MQTT \
                 without `cleanSession`"
            }
        }
    }
}

const GAP: &str = "it may have missed an event: the site had deleted some of its type before this task could read them";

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
            warned: self.warned.take(),
            child_warning: self.child_warning.take(),
            rounded: self.rounded,
            disorder: self.disorder,
            filter_failures: self.filter_failures,
            lossy_source: self.lossy_source,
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

    /// Records that a run was cancelled. In a parallel loop, the failure of another run that has caused this stays visible.
    pub(super) fn cancel(&mut self, now_ms: u64, event: u64) {
        if self.state != TaskState::Faulted {
            self.end(TaskState::Cancelled, now_ms, event);
        }
    }

    fn end(&mut self, state: TaskState, now_ms: u64, event: u64) {
        self.touch(state, event);
        self.ended_ms = Some(now_ms);
    }

    fn is_open(&self) -> bool {
        matches!(self.state, TaskState::Running | TaskState::Waiting)
    }

    /// Records that the task was skipped. An open run in another iteration of a parallel loop matters more.
    pub(super) fn skip(&mut self, skip: &Skip) {
        self.skipped = (!self.is_open()).then(|| skip.clone());
    }

    /// The number of the latest run or skip.
    fn latest(&self) -> Option<u64> {
        self.skipped.as_ref().map(|skip| skip.number).or(self.number)
    }

    /// Runs of inner tasks with lower numbers than this are outdated.
    pub(super) fn first_inner(&self) -> u64 {
        self.latest().max(self.round.map(|round| round.first)).unwrap_or(0)
    }

    fn warning(&self) -> Option<String> {
        let warnings = [
            self.has_gap.then(|| GAP.to_owned()),
            self.child_warning.as_ref().map(ChildWarning::describe),
            self.disorder.map(|disorder| disorder.describe().to_owned()),
            self.warned.as_ref().map(|warned| warned.describe(self.runs)),
            self.rounded.map(Rounded::describe),
            self.lossy_source.map(|source| source.describe().to_owned()),
            self.filter_failures.map(|count| {
                format!("it has dropped {count} of the messages because `filter` failed; let it return true or false")
            }),
        ];
        warnings.into_iter().flatten().reduce(|first, second| format!("{first}; {second}"))
    }

    /// `first` is the [`Self::first_inner`] of the tasks around it.
    pub(super) fn public(&self, pointer: &str, name: &str, first: u64) -> TaskReport {
        let is_outdated = !self.is_open() && self.latest().is_some_and(|number| number < first);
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
            skipped: self.skipped.as_ref().filter(|_| !is_outdated).map(|skip| skip.reason.clone()),
            is_outdated,
            is_kept: self.is_kept,
            warning: self.warning(),
            iteration: self.round.map(|round| (round.begun, round.items)),
        }
    }
}
