//! Queues: the rules by which a site runs jobs, and the terms that each job gets from its queue.

pub mod batch;

use fleet_core::{JobId, NodeId, Timestamp};
use fleet_journal::error::{ErrorObject, is_uncertain};
use fleet_journal::event::Event;
use fleet_store::numbered::{Added, AddedFields, Additions, Extensible};
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

use crate::jobs::record::JournalRecord;
use crate::jobs::record::reason::excerpt;
use crate::since;

/// The queue of jobs that name none. It exists without a row and has no rules, unless an operator sets some.
pub const DEFAULT_QUEUE: &str = "default";

/// Whether the queue `name` gets the jobs that name no queue, so that all teams use it.
pub fn is_for_all_teams(name: &str) -> bool {
    [DEFAULT_QUEUE, crate::schedules::record::SCHEDULES_QUEUE].contains(&name)
}

/// A queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Queue {
    /// Its rules.
    pub rules: QueueRules,
    /// Whether its jobs wait until an operator resumes it.
    pub is_paused: bool,
    /// When it was created.
    pub created_at: Timestamp,
    /// When its rules were last changed.
    pub changed_at: Timestamp,
}

/// The rules of a queue. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueRules {
    /// The workflow that runs the queue's items: `namespace/name` or `namespace/name:version`.
    pub workflow: Option<String>,
    /// Priority of jobs that set none, 0 to 20.
    pub priority: Option<u8>,
    /// How failed jobs run again.
    pub retries: Retries,
    /// Most jobs of the queue that run at the same time.
    pub running_max: Option<u32>,
    /// Most jobs of one workflow that run at the same time.
    pub per_workflow_max: Option<u32>,
    /// Groups the jobs by this expression of their input.
    pub key: Option<String>,
    /// Most jobs with the same key that run at the same time.
    pub per_key_max: Option<u32>,
    /// Most jobs that start in a period.
    pub rate: Option<Rate>,
    /// The time after which a waiting job counts as one priority higher, milliseconds.
    pub aging_ms: Option<u64>,
    /// Longest wait of a job for its first start, milliseconds.
    pub start_within_ms: Option<u64>,
    /// Longest total time for which robots may hold a job, milliseconds.
    pub run_max_ms: Option<u64>,
    /// Longest time for which a disconnected robot may continue a job, milliseconds.
    pub lease_ms: Option<u64>,
    /// All further rules.
    pub added: Added<AddedQueueRules>,
}

impl Extensible for QueueRules {
    fn swap_additions(&mut self, additions: &mut Additions) {
        self.added.swap(additions);
    }
}

/// The rules of a queue with [numbered fields](fleet_store::numbered). A new rule is a field here, and a line in `version`.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct AddedQueueRules {
    /// Only tests set this field. It stands for a rule that is added, and the first real one replaces it.
    #[prost(uint32, tag = "15")]
    pub example: u32,
}

impl AddedFields for AddedQueueRules {
    const PLACE: u32 = 1;

    fn version(&self) -> u32 {
        let Self { example } = self;
        if *example == 0 { 0 } else { since::NUMBERED_FIELDS }
    }
}

/// The only namespaces whose jobs a queue accepts: sorted, and at least one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueNamespaces(pub Vec<String>);

/// A number of starts in a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    /// The number.
    pub count: u32,
    /// The period, milliseconds.
    pub per_ms: u64,
}

/// How a failed job runs again. The default does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retries {
    /// Number of attempts after the first one.
    pub max: u32,
    /// Delay before the first of them, milliseconds.
    pub delay_ms: u64,
    /// Each further delay is longer by this factor, percent; 100 keeps the delay.
    pub backoff_percent: u32,
    /// Longest delay, milliseconds.
    pub delay_max_ms: u64,
    /// Largest random part of a delay, percent.
    pub jitter_percent: u32,
    /// Where they start.
    pub from: RetryStart,
}

/// Where another attempt starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RetryStart {
    /// With the task that failed; completed steps do not run again.
    #[default]
    FailedTask,
    /// With the first task.
    Beginning,
}

/// The terms of one job. Never change. A job without this row is in the default queue and has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terms {
    /// Its queue.
    pub queue: String,
    /// Its unique name in the queue and its namespace.
    pub reference: Option<String>,
    /// The value of the queue's key for its input.
    pub key: Option<String>,
    /// How it runs again after a failure.
    pub retries: Retries,
    /// Time before which it does not start.
    pub not_before: Option<Timestamp>,
    /// Time until which it must have started.
    pub start_by: Option<Timestamp>,
    /// Time until which it must have ended.
    pub end_by: Option<Timestamp>,
    /// Longest total time for which robots may hold it, milliseconds.
    pub run_max_ms: Option<u64>,
    /// The schedule that created it.
    pub schedule: Option<ScheduledBy>,
}

/// In the default queue, without any condition.
impl Default for Terms {
    fn default() -> Self {
        Self {
            queue: DEFAULT_QUEUE.to_owned(),
            reference: None,
            key: None,
            retries: Retries::default(),
            not_before: None,
            start_by: None,
            end_by: None,
            run_max_ms: None,
            schedule: None,
        }
    }
}

/// The occurrence of a schedule that created a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduledBy {
    /// Name of the schedule.
    pub schedule: String,
    /// Time of the tick, milliseconds, or place of the event.
    pub tick: u64,
}

/// The changing data of a job with [`Terms`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TermsUse {
    /// Number of failed attempts.
    pub failures: u32,
    /// Time for which robots held it before its current assignment, milliseconds.
    pub ran_ms: u64,
    /// Time of its current assignment.
    pub held_since: Option<Timestamp>,
    /// The earliest time limit that applies now.
    pub due: Option<Timestamp>,
}

/// A failed attempt of a job that ran again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedAttempt {
    /// The node that ran it.
    pub node: Option<NodeId>,
    /// When it failed.
    pub at: Timestamp,
    /// Its error, a JSON object of RFC 7807.
    pub error: Content,
}

/// The group's record of another attempt. `failed` is the position of the record with the failed effect; `None`: the
/// job starts from the beginning.
pub fn retried(failed: Option<u32>, at: Timestamp) -> Result<JournalRecord, Error> {
    JournalRecord::of_event(None, &Event::Retried { failed, at_ms: at.0 })
}

/// The title of an error, for the reason of a job. Each member writes it into its state, so the result must never
/// change.
pub fn title_of(error: &Content) -> String {
    excerpt(inline_error(error).and_then(|error| error.title).as_deref().unwrap_or("error"))
}

/// Whether the call that ended with `error` may have had its effect.
pub fn may_have_happened(error: &Content) -> bool {
    inline_error(error).is_none_or(|error| is_uncertain(&error))
}

/// The status of an error, unless the error is a blob.
pub fn status_of(error: &Content) -> Option<u32> {
    inline_error(error).map(|error| error.status.into())
}

pub(crate) fn inline_error(error: &Content) -> Option<ErrorObject> {
    match error {
        Content::Inline(payload) => serde_json::from_slice(payload.as_slice()).ok(),
        Content::Blob { .. } => None,
    }
}

/// An operator's decision about a dead-lettered job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resolution {
    /// The decision.
    pub kind: ResolutionKind,
    /// Name of the operator.
    pub by: String,
    /// Time of the decision.
    pub at: Timestamp,
    /// The operator's note; may be empty.
    pub note: String,
}

impl Resolution {
    /// A decision that a client has requested. The audit log has the name of the caller.
    pub fn of_operator(kind: ResolutionKind, at: Timestamp, note: String) -> Self {
        Self { kind, by: "operator".to_owned(), at, note }
    }
}

/// A decision about a dead-lettered job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ResolutionKind {
    /// It needs no further work.
    Resolved,
    /// It is not needed.
    Discarded,
    /// This job runs it again.
    Retried(JobId),
}

/// Number of jobs of a queue in each state, by the number of the state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueCounters {
    /// The numbers.
    pub jobs: [u64; 12],
}

/// The statuses of errors after which the jobs of a queue get no further attempt: sorted, and at least one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoRetryStatuses(pub Vec<u32>);
