//! The outcome of a command.

use fleet_core::{Fence, JobId, NodeId};
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

use crate::command::refusal::Refusal;
use crate::events::record::EventPlace;
use crate::jobs::record::JobState;
use crate::moves::record::Verdict;
use crate::sites::record::SiteRecord;

/// The outcome of a command. The same command on the same state has the same outcome on every node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The change was made.
    Done,
    /// No change was needed.
    Unchanged,
    /// The job is accepted.
    Submitted {
        /// The job.
        job: JobId,
        /// Whether this command created it. Otherwise an earlier command with the same content did.
        created: bool,
    },
    /// The job is assigned.
    Assigned {
        /// The job.
        job: JobId,
        /// The fence of the assignment.
        fence: Fence,
    },
    /// The records are in the journal. This command or an earlier one appended them.
    Recorded {
        /// Length of the journal.
        length: u32,
        /// The job's state.
        state: JobState,
    },
    /// The job's state changed, or already was as requested.
    Changed {
        /// The job's state.
        state: JobState,
    },
    /// Timers fired.
    Fired {
        /// Number of queued jobs.
        jobs: u32,
        /// Whether more are due.
        more: bool,
    },
    /// The joining node is admitted.
    Redeemed {
        /// The node that was admitted with this key.
        node: NodeId,
        /// The reply that was stored for this key.
        answer: Payload,
    },
    /// The command was refused and changed nothing.
    Refused(Refusal),
    /// Old data was deleted.
    Forgotten {
        /// Number of deleted jobs.
        jobs: u32,
        /// Whether there are more.
        more: bool,
    },
    /// The site is recorded, by this command or an earlier one of the same founder.
    SiteFounded(Box<SiteRecord>),
    /// The move is decided, by this command or an earlier one.
    Decided(Verdict),
    /// The report is outdated, because the job has moved on. It was counted.
    ReportStale,
    /// The event is stored, by this command or an earlier one.
    Published {
        /// Its place among the site's events.
        place: EventPlace,
    },
}

impl Outcome {
    /// The outcome, or a refusal as an error.
    pub fn accepted(self) -> Result<Self, Refusal> {
        match self {
            Self::Refused(refusal) => Err(refusal),
            accepted => Ok(accepted),
        }
    }
}
