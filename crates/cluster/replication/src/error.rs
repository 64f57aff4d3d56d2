//! Errors of a group and their kinds.

use std::time::Duration;

use fleet_core::{ErrorKind, NodeId};

/// A failed operation of a group.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// This node does not lead, or does not serve as the leader yet.
    #[error("{operation}: this node does not lead the group")]
    NotLeader {
        /// The operation.
        operation: &'static str,
        /// The leader, if this node knows it.
        leader: Option<NodeId>,
    },
    /// The deadline passed. The command may or may not be committed.
    #[error("propose a command: its outcome is unknown")]
    OutcomeUnknown,
    /// The deadline passed. Nothing was changed.
    #[error("{operation}: the deadline passed")]
    Deadline {
        /// The operation.
        operation: &'static str,
    },
    /// The queue is full.
    #[error("{operation}: the queue {queue} is full")]
    QueueFull {
        /// The operation.
        operation: &'static str,
        /// The queue's name.
        queue: &'static str,
    },
    /// The command is too large for a log entry.
    #[error("propose a command: its {bytes} bytes are more than an entry holds")]
    TooLarge {
        /// Size of the command.
        bytes: usize,
    },
    /// The group was shut down or failed. Open it again.
    #[error("{operation}: the group is stopped")]
    Stopped {
        /// The operation.
        operation: &'static str,
    },
    /// No majority replied.
    #[error("{operation}: no reply from a majority of the voters")]
    NoQuorum {
        /// The operation.
        operation: &'static str,
    },
    /// The membership cannot be changed in this way, or not now.
    #[error("change the group's membership: {problem}")]
    Membership {
        /// The problem.
        problem: String,
    },
    /// With these durations, a robot would lose its lease when a leader fails.
    #[error(
        "open the group: with {voters} voters the group lease, watchdog tick, rank steps, {work:?} of work and two robot \
         heartbeats are {blink:?}, not less than the robot lease less its margin, {lease:?}"
    )]
    Timing {
        /// Number of voters.
        voters: usize,
        /// Time allowed for work.
        work: Duration,
        /// How long a robot may have to wait for a reply.
        blink: Duration,
        /// How long a robot may continue without a reply.
        lease: Duration,
    },
    /// The group's gate does not allow commands of this version yet.
    #[error("propose a command: it has version {version}, but not all members are known to support more than {gate}")]
    Gate {
        /// Version of the command.
        version: u32,
        /// The newest version that may be proposed.
        gate: u32,
    },
    /// The request is impossible.
    #[error("{0}")]
    Refused(&'static str),
    /// The store failed.
    #[error("{operation}")]
    Store {
        /// The operation.
        operation: &'static str,
        /// The error of the store.
        source: fleet_store::Error,
    },
    /// The consensus failed. Open the group again.
    #[error("{operation}: the consensus failed: {problem}")]
    Consensus {
        /// The operation.
        operation: &'static str,
        /// The problem.
        problem: String,
    },
}

impl Error {
    /// The kind of the error, for callers.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NotLeader { .. } => ErrorKind::NotLeader,
            Self::OutcomeUnknown | Self::Deadline { .. } => ErrorKind::DeadlineExceeded,
            Self::QueueFull { .. } => ErrorKind::ResourceExhausted,
            Self::TooLarge { .. } => ErrorKind::InvalidInput,
            Self::Stopped { .. } | Self::NoQuorum { .. } | Self::Consensus { .. } => ErrorKind::Unavailable,
            Self::Membership { .. } | Self::Timing { .. } | Self::Gate { .. } | Self::Refused(_) => {
                ErrorKind::FailedPrecondition
            }
            Self::Store { source, .. } => source.kind(),
        }
    }

    /// Wraps an error of the store during `operation`.
    pub(crate) fn store(operation: &'static str) -> impl FnOnce(fleet_store::Error) -> Self {
        move |source| Self::Store { operation, source }
    }

    /// Wraps an error of the consensus during `operation`.
    pub(crate) fn consensus(operation: &'static str, error: &dyn std::error::Error) -> Self {
        Self::Consensus { operation, problem: error.to_string() }
    }
}
