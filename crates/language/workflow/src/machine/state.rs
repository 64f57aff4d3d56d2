//! All state that changes while a job runs. It is plain data that can be serialized as a snapshot.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::cancellation::Cancellation;
use super::command::{Command, EffectPath};
use super::event::ErrorObject;
use super::filter::Keys;
use super::hold::Hold;
use super::holdings::Holdings;
use super::kept::UnusedSteps;
use super::plan::{BlockId, Flow, TaskId};
use super::repetition::{Memory, Progress};
use super::report::Report;
use super::tasks::code::{Conversation, Failure, Undo};
use crate::asyncapi::Channel;
use crate::expr::Val;

/// The number of an activation. Numbers are never reused within a job.
pub(super) type ActivationId = u64;

/// Represents the workflow itself where expressions are evaluated before its first task.
pub(super) const WORKFLOW: ActivationId = ActivationId::MAX;

/// The state of a job.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct State {
    /// The raw input of the workflow.
    pub(super) raw_input: Val,
    /// `$context`.
    pub(super) context: Val,
    pub(super) started_ms: Option<u64>,
    /// The time for which a schedule has started the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) scheduled_ms: Option<u64>,
    /// The id of the first job, if the job continues an ended one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) origin: Option<String>,
    /// Whether the job failed and its next attempt has not started yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_retried: bool,
    /// Whether the job has received an integer that lost digits.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_rounded: bool,
    /// The latest time of any event.
    pub(super) now_ms: u64,
    /// The number of events applied.
    pub(super) events: u64,
    pub(super) next_activation: ActivationId,
    /// The number of the next command. It preserves the order of outstanding commands.
    pub(super) next_command: u64,
    /// The running tasks. They are boxed because a map allocates space for eleven entries at once.
    pub(super) activations: BTreeMap<ActivationId, Box<Activation>>,
    /// The sequence of the workflow itself.
    pub(super) root: Sequence,
    /// Commands without a reply.
    pub(super) waiting: BTreeMap<EffectPath, Box<Waiting>>,
    pub(super) ended: Option<Command>,
    /// Positions of the events that the job has consumed, each with the next activation number at that time.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) consumed: BTreeMap<u64, ActivationId>,
    /// How far the job has read, by the digest of the filters of its listeners.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) read_by_filters: BTreeMap<String, u64>,
    /// The versions of other workflows for which the job requested the latest version, by namespace and name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) versions: BTreeMap<String, String>,
    /// External functions that the job has read, by the name that calls use.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) functions: Vec<(String, Value)>,
    /// Schemas that the job has read from other files, by their index in the definition.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) schemas: BTreeMap<usize, Value>,
    /// The sessions of tool servers that hold state, by the name of the server.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) sessions: BTreeMap<String, Session>,
    /// The unused steps of the ended job that this one continues. Snapshots store the name of this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) reserve: Option<Box<UnusedSteps>>,
    /// The job's folder. No task reads this; it is here so that snapshots and retries keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) folder: Option<Box<fleet_journal::folder::FolderState>>,
    /// Set when the workflow function has failed.
    #[serde(skip)]
    pub(super) code_failure: Option<Failure>,
    /// Set when the workflow function continues as new: the positions of the events that it has read.
    #[serde(skip)]
    pub(super) succession: Option<BTreeSet<u64>>,
    /// Set while the job cleans up. It has no snapshots then.
    #[serde(skip)]
    pub(super) cancellation: Option<Box<Cancellation>>,
    /// The compensations that sagas have requested or announced, by the names of the steps that they undo.
    #[serde(skip)]
    pub(super) undos: BTreeMap<String, Undo>,
    /// The child jobs with a cleanup. A robot takes no snapshot while one of them is stopping.
    #[serde(default, skip_serializing_if = "Hold::is_empty")]
    pub(super) hold: Hold,
    /// The number of changes outside the job that have begun, and have not failed for certain.
    #[serde(default)]
    pub(super) changes: u64,
    /// The number of events that tasks have received, including kept results.
    #[serde(default)]
    pub(super) intakes: u64,
    /// The number of changes of `$context`.
    #[serde(default)]
    pub(super) exports: u64,
    #[serde(default, skip_serializing_if = "Holdings::is_empty")]
    pub(super) holdings: Holdings,
    /// Whether the latest event has ended a run that only an operator may repeat.
    #[serde(skip)]
    pub(super) needs_choice: bool,
    /// One for each task of the definition.
    pub(super) reports: Vec<Report>,
}

impl State {
    /// The values that may be large, in a fixed order.
    pub(super) fn values_mut(&mut self) -> Vec<&mut Val> {
        let mut values = vec![&mut self.raw_input, &mut self.context];
        for activation in self.activations.values_mut() {
            let Activation { raw_input, input, raw_output, running, .. } = &mut **activation;
            values.extend([raw_input, input, raw_output]);
            match running {
                Running::For(each) => values.extend([&mut each.items].into_iter().chain(&mut each.context)),
                Running::Parallel(all) => values.extend([&mut all.items].into_iter().chain(&mut all.outputs)),
                Running::Fork(branches) => values.extend(&mut branches.outputs),
                Running::Listen(listening) => values.extend([&mut listening.items, &mut listening.outputs]),
                Running::Try(trial) => values.extend(trial.memory.iter_mut().flat_map(|memory| memory.values_mut())),
                Running::Single | Running::Sequence(_) | Running::Extension(_) | Running::Code(_) => {}
            }
        }
        values.extend(self.reports.iter_mut().flat_map(|report| report.input.iter_mut().chain(&mut report.output)));
        values
    }
}

/// (De)serializes values that may be absent. In plain JSON, a present `null` would come back as absent.
pub(super) mod optional {
    use serde::{Deserialize, Deserializer, Serializer};

    use crate::expr::Val;

    pub(in crate::machine) fn serialize<S: Serializer>(value: &Option<Val>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(value)
    }

    pub(in crate::machine) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Val>, D::Error> {
        Ok(Vec::deserialize(deserializer)?.pop())
    }
}

/// A session of a tool server.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Session {
    pub(super) id: String,
    /// When the robot stops the server, unless there is another call.
    pub(super) idle_until_ms: u64,
}

/// One run of one task.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Activation {
    pub(super) task: TaskId,
    /// The enclosing task; `None` for the workflow.
    pub(super) parent: Option<ActivationId>,
    /// Its index in the scope.
    pub(super) place: usize,
    /// Its segment of the effect path.
    pub(super) path: String,
    pub(super) raw_input: Val,
    pub(super) input: Val,
    pub(super) raw_output: Val,
    pub(super) started_ms: u64,
    /// Wall time of the earliest timeout of the task or an enclosing task.
    pub(super) deadline_ms: Option<u64>,
    pub(super) running: Running,
    /// Whether it belongs to an extension. Extensions do not apply to such tasks.
    #[serde(default)]
    pub(super) in_extension: bool,
    #[serde(default)]
    pub(super) extended: Extended,
    pub(super) children: Vec<ActivationId>,
    /// The effects and timers it is waiting for.
    pub(super) waits: Vec<EffectPath>,
    #[serde(default, skip_serializing_if = "Progress::is_empty")]
    pub(super) progress: Progress,
    /// Whether its server comes from an API document at a host that the workflow names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_named_document: bool,
}

impl Activation {
    /// See [`Loop::is_lane`].
    pub(super) fn is_lane(&self) -> bool {
        matches!(&self.running, Running::For(each) if each.is_lane)
    }
}

/// The progress of a task.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Running {
    /// At its beginning or end, or waiting for a single reply.
    Single,
    Sequence(Sequence),
    For(Loop),
    Parallel(Iterations),
    Try(Trial),
    Fork(Branches),
    Listen(Box<Listening>),
    Extension(Extension),
    /// A job with code has no snapshots.
    #[serde(skip)]
    Code(Box<Conversation>),
}

/// The extensions that apply to a task.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Extended {
    /// How many extensions have been checked.
    pub(super) asked: usize,
    /// Extensions that apply and whose `after` has not run yet, outermost first.
    pub(super) applied: Vec<usize>,
}

/// The running tasks of an extension, before or after the extended task.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Extension {
    pub(super) side: Side,
    pub(super) sequence: Sequence,
}

/// Which tasks of an extension run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Side {
    Before,
    /// Contains the next step that the extended task selected.
    After(Option<Flow>),
}

/// Tasks that run one after another.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sequence {
    pub(super) block: BlockId,
    /// The effect path of the scope.
    pub(super) path: String,
    /// How many times each task of the scope was entered.
    pub(super) visits: Vec<u32>,
}

/// A loop.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Loop {
    pub(super) items: Val,
    /// The iteration, from 0.
    pub(super) index: usize,
    pub(super) sequence: Sequence,
    /// Whether the activation is only one iteration of its parent, a parallel loop. Then it is not reported as a task.
    pub(super) is_lane: bool,
    /// Whether it is an iteration of a collecting loop in which no task has produced a result yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) lacks_result: bool,
    /// The `$context` of an iteration that has exported, while others run beside it.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "optional")]
    pub(super) context: Option<Val>,
}

/// A parallel loop. Its children are the running iterations.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Iterations {
    pub(super) items: Val,
    /// The outputs of the started iterations; `null` until they complete.
    pub(super) outputs: Vec<Val>,
    /// Their estimated size.
    pub(super) output_bytes: u64,
    /// Whether `while` has ended the loop.
    pub(super) is_stopped: bool,
}

/// Tasks whose errors are caught.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Trial {
    pub(super) phase: TrialPhase,
    /// The attempt, from 1.
    pub(super) attempt: u32,
    pub(super) first_ms: u64,
    /// The last caught error.
    pub(super) error: Option<ErrorObject>,
    pub(super) sequence: Sequence,
    /// Its runs, if a retry may need them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) memory: Option<Box<Memory>>,
}

/// The phase of a `try`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum TrialPhase {
    Trying,
    /// Waiting for the next attempt.
    Pausing,
    Catching,
}

/// Concurrent branches.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Branches {
    /// Outputs of the branches; `null` until they complete.
    pub(super) outputs: Vec<Val>,
    /// The number of ended branches.
    pub(super) ended: usize,
}

/// A task that is consuming events or messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Listening {
    /// Position of the last event that was read.
    pub(super) read: u64,
    /// Filters that have matched an event.
    pub(super) taken: BTreeSet<usize>,
    /// The same for the filters of `until`.
    pub(super) until_taken: BTreeSet<usize>,
    /// The correlation keys.
    pub(super) keys: Keys,
    /// The consumed events or messages, as an array.
    pub(super) items: Val,
    /// The outputs of the tasks for each of them, as an array.
    pub(super) outputs: Val,
    /// Whether the tasks for the last event are running.
    pub(super) is_at_work: bool,
    /// Whether the task ends after them.
    pub(super) is_over: bool,
    /// The progress of these tasks.
    pub(super) sequence: Sequence,
    /// The subscription if messages are consumed; `None` for events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) subscription: Option<Subscription>,
    /// The position of the latest event that a parallel task has taken since this one began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) taken_beside: Option<u64>,
}

/// A subscription to a channel of messages.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Subscription {
    pub(super) channel: Channel,
    /// The time at which it ends at the latest.
    pub(super) due_ms: Option<u64>,
    /// The number of steps requested so far.
    pub(super) steps: u32,
    /// The purpose of the last step.
    pub(super) phase: SubscriptionPhase,
}

/// What a subscription is waiting for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum SubscriptionPhase {
    /// Messages.
    Receiving,
    /// The acknowledgment of a message. Its tasks start afterwards.
    Acknowledging,
    /// Its end.
    Ending,
}

impl Default for Listening {
    fn default() -> Self {
        Self {
            read: 0,
            taken: BTreeSet::new(),
            until_taken: BTreeSet::new(),
            keys: Keys::new(),
            items: Val::from_items([]),
            outputs: Val::from_items([]),
            is_at_work: false,
            is_over: false,
            sequence: Sequence::default(),
            subscription: None,
            taken_beside: None,
        }
    }
}

impl Listening {
    /// The index of the last consumed event.
    pub(super) fn index(&self) -> usize {
        self.items.as_items().map_or(0, <[Val]>::len).saturating_sub(1)
    }
}

/// An outstanding command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Waiting {
    /// The waiting activation; `None` for the workflow.
    pub(super) activation: Option<ActivationId>,
    pub(super) purpose: Purpose,
    /// The command's number.
    pub(super) number: u64,
    pub(super) command: Command,
    /// Whether the start of the effect is journaled.
    pub(super) started: bool,
    /// The duration of a timer when it was set; 0 for other commands.
    #[serde(default)]
    pub(super) length_ms: u64,
}

impl Purpose {
    /// Whether it is waiting for an effect.
    pub(super) fn is_effect(self) -> bool {
        matches!(self, Self::Effect | Self::Resource)
    }

    /// Whether it is waiting for a timer.
    pub(super) fn is_timer(self) -> bool {
        matches!(self, Self::Wait | Self::Retry | Self::AttemptTimeout | Self::Timeout | Self::Rest)
    }
}

/// The reason for an outstanding command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Purpose {
    /// The result of an effect.
    Effect,
    /// Data that the task needs to continue, such as a part of a resource, or messages.
    Resource,
    /// The end of a child job.
    Child,
    /// The end of a `wait`.
    Wait,
    /// The next attempt.
    Retry,
    /// The timeout of one attempt.
    AttemptTimeout,
    /// The timeout of the task, or of the workflow.
    Timeout,
    /// The end of the time in which a listener of code takes no event.
    Rest,
}
