//! Robot sessions and leases: two pure state machines decide which robot may run a job. They never read a clock.
//!
//! [`LeaderSessions`] is the leader's side, [`RobotSession`] the robot's. Every input contains the time of the caller's
//! own lease clock. Together they guarantee that no two robots act for the same job at the same time.
//!
//! Invariants:
//! - the robot counts its lease from when it *sent* the answered heartbeat, the leader from when it *received* it;
//! - each response has the length of its lease, and a new leader waits for the longest one that may still run;
//! - a session opens within the shortest lease or not at all, because its first responses may have been lost;
//! - a session that expired on either clock is never renewed. On the only member of a site none expires, because no other
//!   robot could take its jobs;
//! - the leader answers only heartbeats received before a quorum began to confirm its leadership;
//! - a job is released only when its holder confirmed it, when its node has a newer session than the assignment, or
//!   when the session has expired on the leader's clock and the waiting period of a new leader is over;
//! - a job that may continue while disconnected (`onDisconnect: finish`) is released only when its holder confirmed it
//!   or was absent longer than its limit (`session/absence.rs` has the proof); the next session of the same boot keeps
//!   it;
//! - a robot does not release such a job while results in its own journal are undelivered;
//! - every job counts as such a job while it has an open step.
//!
//! A step is *open* while the log has its start but not its end. Only steps that do not run again journal their start. The robot
//! counts a step from when it learns of that commit within its lease, until just before it sends the end. It sends no end while
//! it is disconnected. The leader reads the open steps after the session has ended, so it finds each one that the robot counts.

mod absence;
mod leader;
mod robot;

use std::time::Duration;

use serde::{Deserialize, Serialize};

use fleet_core::{Fence, JobId, SessionId};

pub use absence::Finishing;
pub use leader::{Claim, LeaderCommand, LeaderSessions, ReleaseCause};
pub use robot::{EndKind, RobotCommand, RobotSession};

/// A term of a group's leader. Terms are compared by epoch first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LeaderTerm {
    /// Epoch of the group; only `site recover` raises it.
    pub epoch: u64,
    /// Term of the group's log.
    pub term: u64,
}

/// A job and the fence under which it is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct HeldJob {
    /// The job.
    pub job: JobId,
    /// The fence of its assignment.
    pub fence: Fence,
}

/// The part of a heartbeat that determines the lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeaseHeartbeat {
    /// The session.
    pub session: SessionId,
    /// Number of the heartbeat within the boot; the response repeats it.
    pub sequence: u64,
    /// The highest leader term known to the robot.
    pub term_seen: LeaderTerm,
    /// The jobs held by the robot.
    pub held_jobs: Vec<HeldJob>,
}

/// The leader's response to a heartbeat. Sent only after a quorum has confirmed its leadership since the heartbeat
/// arrived.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct HeartbeatResponse {
    /// The leader's term.
    pub term: LeaderTerm,
    /// The session.
    pub session: SessionId,
    /// Number of the heartbeat.
    pub sequence: u64,
    /// The leader's decision.
    pub verdict: LeaseDecision,
}

/// The leader's decision about a session.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LeaseDecision {
    /// The session is renewed.
    Renewed {
        /// The jobs of the heartbeat that are renewed; the robot must abort the others it listed.
        held_jobs: Vec<HeldJob>,
        /// Every assignment of this session with a lower fence has ended unless the robot holds it.
        settled_before: Fence,
    },
    /// The session has ended. The robot must abort its jobs and open a new session.
    Dead,
    /// Like `Renewed`, at a site with patience.
    RenewedFor {
        /// As in [`Self::Renewed`].
        held_jobs: Vec<HeldJob>,
        /// As in [`Self::Renewed`].
        settled_before: Fence,
        /// The length of the lease, as the leader counts it.
        lease: Duration,
    },
}
