//! Changes made by commands, for the scheduler and other watchers. They are not stored: a watcher that missed some
//! reads the state.

use fleet_core::{Digest, GroupId, JobId, NodeId};
use serde::{Deserialize, Serialize};

use crate::jobs::record::{Assignment, JobState, StopCause};
use crate::moves::outgoing::Lane;

/// A change. Nodes without a copy receive it from the leader, so add new variants at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// A job was created, its state or its robot changed, or its robot must stop it for another reason.
    JobChanged {
        /// The job.
        job: JobId,
        /// Its state before; `None` if it is new.
        from: Option<JobState>,
        /// Its current state.
        to: JobState,
        /// Number of assignments.
        attempt: u32,
        /// Its current assignment.
        assignment: Option<Assignment>,
        /// The assignment that ended.
        released: Option<Assignment>,
        /// Whether the robot itself released the job or confirmed the stop. If not, the robot may be dead.
        settled: bool,
        /// Why its robot must stop it.
        stop: Option<StopCause>,
    },
    /// Records were appended to a job's journal.
    JournalAppended {
        /// The job.
        job: JobId,
        /// Position of the first new record.
        from: u32,
        /// Length of the journal.
        length: u32,
    },
    /// A node was admitted, changed, drained or removed.
    NodeChanged {
        /// The node.
        node: NodeId,
    },
    /// A trust row was written.
    TrustChanged,
    /// The gossip keys were replaced.
    KeyringChanged {
        /// Their generation.
        generation: u64,
    },
    /// A leader committed its first entry.
    LeaderChanged {
        /// The leader.
        node: NodeId,
        /// Its term.
        term: u64,
    },
    /// A hold on assignments started or ended.
    HoldChanged {
        /// Whether assignments are on hold.
        held: bool,
    },
    /// Commands up to this version may be proposed.
    GateRaised {
        /// The version.
        version: u32,
    },
    /// Data about other sites changed.
    SitesChanged,
    /// There is something new to send to another group.
    OutboxChanged {
        /// The group.
        peer: GroupId,
        /// Its kind.
        lane: Lane,
    },
    /// The site stored another event.
    EventKept {
        /// Its place.
        place: u64,
    },
    /// A child job has ended, and its parent waits for it.
    ChildEnded {
        /// The parent.
        parent: JobId,
    },
    /// A job is now at another site, or its state there changed.
    MirrorChanged {
        /// The job.
        job: JobId,
    },
    /// A queue was created, changed, paused, resumed or deleted.
    QueueChanged {
        /// Its name.
        name: String,
    },
    /// A schedule changed, or its next tick.
    SchedulesChanged,
    /// A trigger was created, changed, enabled, disabled or deleted.
    TriggersChanged,
    /// A policy or the pause of the site was changed, or a quota is used up.
    PoliciesChanged,
    /// The site's time was set back, or its timeline began. Schedules may wait for a time that is too far away.
    TimeSetBack,
    /// The site's patience changed.
    PatienceChanged,
    /// A snapshot replaced the whole state. Everything may have changed, without further events.
    StateReplaced,
    /// A job that the robot of this node holds has a new request.
    RequestStored(NodeId),
    /// An operator has deleted records of an ended job.
    JournalDeleted {
        /// The job.
        job: JobId,
        /// The blobs of these records. Other rows may still use them.
        blobs: Vec<Digest>,
    },
    /// A cancelled tree has further jobs, which commands that fire timers must stop.
    TreeCancelled,
}
