//! Jobs: the specification (`JobSpec`, written once) and the current state (`Job`, small because every step rewrites
//! it).

pub mod chain;
pub mod child;
pub mod cleanup;
pub mod definition;
pub mod journal;
pub mod losses;
pub mod principal;
pub mod reason;
pub mod run;
pub mod tree;

pub use child::{ChildJob, Parent};
pub use cleanup::Cleanup;
pub use definition::DefinitionUse;
pub use journal::{JournalMark, JournalRecord};
pub use losses::Losses;
pub use principal::{Author, Authorship, JobPrincipal};
pub use reason::{EXTERNAL_TAG, Reason, WorkerLease};

use std::cmp::Ordering;
use std::fmt;

use fleet_core::{Digest, Fence, JobId, NodeId, SessionId, SiteName, Timestamp, WorkflowName};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::jobs::record::principal::StoredSpec;

/// Identifies a command, so that repeats are recognized.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CommandId(pub u128);

/// The state of a job. The numbers are stored in keys: never reorder them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(u8)]
pub enum JobState {
    /// Accepted; waits for a slot.
    Queued = 0,
    /// Assigned to a robot that has not confirmed it yet.
    Assigned = 1,
    /// The robot runs it.
    Running = 2,
    /// Parked until a timer or an event. No robot holds it.
    Waiting = 3,
    /// Paused by an operator. No robot holds it.
    Suspended = 4,
    /// Its robot was ordered to stop it, but may still act.
    Stopping = 5,
    /// Being sent to another site that is not known to have accepted it.
    Transferring = 6,
    /// Ended with an output.
    Completed = 7,
    /// Ended with an uncaught error.
    Failed = 8,
    /// Cancelled by an operator.
    Cancelled = 9,
    /// Ended by its timeout.
    TimedOut = 10,
    /// Ended because its robots were lost too often.
    DeadLettered = 11,
}

impl JobState {
    /// All states, ordered by number.
    pub const ALL: [Self; 12] = [
        Self::Queued,
        Self::Assigned,
        Self::Running,
        Self::Waiting,
        Self::Suspended,
        Self::Stopping,
        Self::Transferring,
        Self::Completed,
        Self::Failed,
        Self::Cancelled,
        Self::TimedOut,
        Self::DeadLettered,
    ];

    /// The state's number in keys and counters.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Whether the state is final.
    pub const fn is_ended(self) -> bool {
        matches!(self, Self::Completed | Self::Failed | Self::Cancelled | Self::TimedOut | Self::DeadLettered)
    }

    /// Whether a robot may act for a job in this state.
    pub const fn has_holder(self) -> bool {
        matches!(self, Self::Assigned | Self::Running | Self::Stopping)
    }

    /// Name of the state on the command line and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Queued => "queued",
            Self::Assigned => "assigned",
            Self::Running => "running",
            Self::Waiting => "waiting",
            Self::Suspended => "suspended",
            Self::Stopping => "stopping",
            Self::Transferring => "transferring",
            Self::Completed => "completed",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::TimedOut => "timed_out",
            Self::DeadLettered => "dead_lettered",
        }
    }

    /// The state with this name.
    pub fn from_word(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|state| state.as_str() == text)
    }
}

impl fmt::Display for JobState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The specification of a job. Never changes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredSpec", into = "StoredSpec")]
pub struct JobSpec {
    /// Name of the workflow, for display. `definition` is what runs.
    pub workflow: WorkflowName,
    /// Digest of the definition.
    pub definition: Digest,
    /// The interpreter version to which the job is pinned. Before its first start, the oldest one that supports the
    /// definition.
    pub interpreter: u32,
    /// The site that runs it.
    pub site: SiteName,
    /// Tags its robot must have, sorted.
    pub tags: Vec<String>,
    /// Capabilities its robot must allow, and the words of its mandate and its cleanup; sorted.
    pub capabilities: Vec<String>,
    /// Number of lost robots after which it is dead-lettered.
    pub lost_max: u32,
    /// `onDisconnect: finish`: how many milliseconds a disconnected robot may continue it. `None`: the robot stops it.
    pub finish_within_ms: Option<u64>,
    /// The job that this one retries.
    pub retry_of: Option<JobId>,
    /// Its principal.
    pub principal: Authorship,
}

/// The prefix of the word that has the mandate of a playbook. It is stored among the capabilities, so every copy of a
/// specification has it, and other jobs keep their format and size. No workflow can need a capability with this prefix.
const MANDATE_WORD: &str = "principal:";
/// The same for the time limit of its cleanup.
const CLEANUP_WORD: &str = "cleanup:";

/// The position of a job in the order of submission at its site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobNumber(pub u64);

impl JobSpec {
    /// Whether the designer has started it. Such a job counts in no figure, and notifies nobody of its failure.
    pub fn is_test_run(&self) -> bool {
        self.workflow.version.ends_with(fleet_core::names::TEST_SUFFIX)
    }

    /// The rules by which its workflow runs.
    pub fn rules(&self) -> fleet_core::JobRules {
        fleet_core::JobRules { interpreter: self.interpreter, is_earlier: !self.principal.author().is_recent }
    }

    /// The name of the principal; empty if there is none.
    pub fn principal_name(&self) -> String {
        self.principal.recorded().map(|principal| principal.name.clone()).unwrap_or_default()
    }

    /// The credential with which a playbook calls built-in functions. This crate does not interpret the text.
    pub fn mandate(&self) -> Option<&str> {
        self.capabilities.iter().find_map(|word| word.strip_prefix(MANDATE_WORD))
    }

    /// Replaces or removes the mandate.
    pub fn set_mandate(&mut self, mandate: Option<&str>) {
        self.set_word(MANDATE_WORD, mandate);
    }

    /// The time limit of its cleanup in milliseconds, if its workflow has one.
    #[must_use]
    pub fn cleanup_ms(&self) -> Option<u64> {
        self.capabilities.iter().find_map(|word| word.strip_prefix(CLEANUP_WORD)?.parse().ok())
    }

    /// Replaces or removes that limit.
    pub fn set_cleanup_ms(&mut self, limit_ms: Option<u64>) {
        self.set_word(CLEANUP_WORD, limit_ms);
    }

    fn set_word(&mut self, prefix: &str, value: Option<impl fmt::Display>) {
        self.capabilities.retain(|word| !word.starts_with(prefix));
        if let Some(value) = value {
            self.capabilities.push(format!("{prefix}{value}"));
            self.capabilities.sort();
        }
    }
}

/// A committed assignment: the robot that holds a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The robot's session. The robot may act only within it.
    pub session: SessionId,
    /// The fence, created by the commit.
    pub fence: Fence,
    /// Time of the assignment.
    pub at: Timestamp,
}

/// Reason why a robot must stop a job. A later reason replaces a lower one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopCause {
    /// The node is being drained: the job returns to the queue.
    Drain,
    /// An operator paused the job: it becomes suspended.
    Pause,
    /// The job timed out.
    TimeOut,
    /// An operator cancelled the job.
    Cancel,
    /// The job must end, but its robot keeps it for its cleanup. Only the state machine sets this cause.
    CleanUp,
}

/// The order of the variants is stored, so it cannot express their ranks.
impl Ord for StopCause {
    fn cmp(&self, other: &Self) -> Ordering {
        let rank = |cause: Self| match cause {
            Self::Drain => 0_u8,
            Self::Pause => 1,
            Self::CleanUp => 2,
            Self::TimeOut => 3,
            Self::Cancel => 4,
        };
        rank(*self).cmp(&rank(*other))
    }
}

impl PartialOrd for StopCause {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// The last batch of records with which a robot released the job. A repeat gets the same reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settled {
    /// The fence of the batch.
    pub fence: Fence,
    /// Length of the journal after the batch.
    pub journal_length: u32,
}

/// How long the robot of a job with `onDisconnect: finish` has been out of contact. Committed from time to time, so
/// that a new leader continues the count and reassigns the job only after the limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Absence {
    /// Number of this absence. A contact with the robot starts the next one, with length zero.
    pub number: u32,
    /// Its length, milliseconds.
    pub elapsed_ms: u64,
}

/// The current state of a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// Position in the order of submission at this group, from 1.
    pub number: u64,
    /// Its state.
    pub state: JobState,
    /// Priority, 0 to 20, higher first.
    pub priority: u8,
    /// Number of moves between sites.
    pub generation: u32,
    /// Number of assignments.
    pub attempt: u32,
    /// Number of lost robots.
    pub lost: u32,
    /// Time of the submission.
    pub created_at: Timestamp,
    /// Time at which it first ran.
    pub started_at: Option<Timestamp>,
    /// Time of its end.
    pub ended_at: Option<Timestamp>,
    /// The robot that holds it; present exactly if [`JobState::has_holder`].
    pub assignment: Option<Assignment>,
    /// How long its robot has been out of contact, if that is counted.
    pub absence: Absence,
    /// The reason to stop it; present exactly while `Stopping`.
    pub stop: Option<StopCause>,
    /// The current or last node.
    pub node: Option<NodeId>,
    /// Time at which a parked job must continue.
    pub wake_at: Option<Timestamp>,
    /// Reason for its state, if there is one.
    pub reason: Option<Reason>,
    /// Number of records in its journal.
    pub journal_length: u32,
    /// Total size of the records in its journal, bytes. Those of its draft do not count.
    pub journal_bytes: u64,
    /// Number of events delivered to it from outside.
    pub inbox_length: u32,
    /// Paths of effects that have started and not ended, according to the journal.
    pub in_flight: Vec<String>,
    /// How its last robot released it.
    pub settled: Option<Settled>,
    /// The last commands of operators and senders that changed it, oldest first.
    pub handled: Vec<CommandId>,
}

impl Job {
    /// The site that the job named, if the job has failed because that site declined it.
    pub fn declined_by(&self) -> Option<&fleet_core::SiteName> {
        match &self.reason {
            Some(Reason::Returned { site, .. }) if self.state == JobState::Failed => Some(site),
            _ => None,
        }
    }

    /// The site from whose way the job was recalled, while the job waits here for an operator or a robot.
    pub fn recalled_from(&self) -> Option<&SiteName> {
        match &self.reason {
            Some(Reason::PausedByRecall { site } | Reason::Recalled { site }) => Some(site),
            _ => None,
        }
    }

    /// A new job, accepted at `created_at` as job `number` of the group, that waits for a robot.
    pub fn queued(number: u64, priority: u8, created_at: Timestamp) -> Self {
        Self {
            number,
            state: JobState::Queued,
            priority,
            generation: 0,
            attempt: 0,
            lost: 0,
            created_at,
            started_at: None,
            ended_at: None,
            assignment: None,
            absence: Absence::default(),
            stop: None,
            node: None,
            wake_at: None,
            reason: None,
            journal_length: 0,
            journal_bytes: 0,
            inbox_length: 0,
            in_flight: Vec::new(),
            settled: None,
            handled: Vec::new(),
        }
    }

    /// The start of its next attempt, if it waits for that after an error.
    pub fn retry_due(&self) -> Option<Timestamp> {
        self.wake_at
            .filter(|_| self.state == JobState::Queued && matches!(self.reason, Some(Reason::RetryAwaited { .. })))
    }

    /// Whether a robot may have acted for it. A robot starts the first effect before the first record is stored.
    #[must_use]
    pub fn had_robot(&self, spec: &JobSpec) -> bool {
        self.assignment.is_some() || self.attempt > 0 && !spec.tags.iter().any(|tag| tag == EXTERNAL_TAG)
    }

    /// The lease of the worker outside the fleet that has the job.
    pub fn worker_lease(&self) -> Option<&WorkerLease> {
        match &self.reason {
            Some(Reason::Leased(lease)) if self.state == JobState::Waiting => Some(lease),
            _ => None,
        }
    }

    /// Whether a worker may claim the job, if it has the tag for that. A worker could not continue a journal.
    pub fn is_claimable(&self) -> bool {
        self.state == JobState::Queued && self.wake_at.is_none() && self.journal_length == 0
    }
}

/// The result of an ended job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// Its output, JSON.
    Output(Content),
    /// Its error, a JSON object of RFC 7807.
    Error(Content),
}
