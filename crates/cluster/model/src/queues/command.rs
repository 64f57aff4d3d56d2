//! The commands about queues.

mod lease;

pub use lease::{LeaseChange, LeaseCommand};

use fleet_core::JobId;
use fleet_store::Content;
use fleet_store::numbered::{Added, Additions, Extensible};
use serde::{Deserialize, Serialize};

use crate::jobs::command::Submission;
use crate::queues::record::batch::{BatchFile, BatchRow, RowDigests, RowPlace};
use crate::queues::record::{QueueRules, Resolution, Terms};
use crate::since;

/// A command about queues and their jobs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QueueCommand {
    /// Creates a queue, or replaces the rules of one.
    Put {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
    },
    /// Pauses or resumes a queue.
    Pause {
        /// Its name.
        name: String,
        /// Whether its jobs wait.
        is_paused: bool,
    },
    /// Deletes a queue without jobs that have not ended.
    Delete {
        /// Its name.
        name: String,
    },
    /// Accepts a job with terms. A repeat with the same content has the same outcome.
    Submit {
        /// The job.
        submission: Submission,
        /// Its terms.
        terms: Terms,
        /// If it continues the ended job that it retries: the number of journal records that it keeps.
        kept_records: Option<u32>,
    },
    /// Records an operator's decision about a dead-lettered job.
    Resolve {
        /// The job.
        job: JobId,
        /// The decision.
        resolution: Resolution,
    },
    /// Like `Put`, and replaces the namespaces whose jobs the queue accepts, and whether they hold their key.
    PutLimited {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
        /// The namespaces, sorted. Empty: all.
        namespaces: Vec<String>,
        /// Whether its jobs hold their key from their start to their end.
        holds_keys: bool,
    },
    /// Like `Resolve`, and frees the reference of the job, so that its item can be added again.
    ResolveAndFree {
        /// The job.
        job: JobId,
        /// The decision.
        resolution: Resolution,
    },
    /// Gives jobs of schedules their keys. A job that has a key, or has started, stays as it is.
    SetKeys(Vec<(JobId, String)>),
    /// Like `PutLimited`, and replaces the statuses of the errors that the queue does not retry.
    PutWithStatuses {
        /// Its name.
        name: String,
        /// Its rules.
        rules: QueueRules,
        /// Whether it must not exist yet.
        is_new: bool,
        /// As in `PutLimited`.
        namespaces: Vec<String>,
        /// As in `PutLimited`.
        holds_keys: bool,
        /// The statuses, sorted.
        statuses: Vec<u32>,
    },
    /// Makes a job that waits for its next attempt a dead letter, so that a corrected job can continue it.
    EndAttempts {
        /// The job.
        job: JobId,
        /// The number of its assignments. With another number, it has run again, and the command is refused.
        attempt: u32,
    },
    /// Creates a batch, unless it exists.
    OpenBatch {
        /// Its id.
        id: JobId,
        /// Its file.
        file: BatchFile,
        /// The valid rows that follow this command.
        rows: Added<RowDigests>,
    },
    /// Like `Submit`, for a row of a batch. If the job has inherited that row without cells, the row gets these.
    SubmitRow {
        /// The job.
        submission: Submission,
        /// Its terms.
        terms: Terms,
        /// The row.
        place: RowPlace,
        /// The values of the row, if they differ from the input.
        cells: Option<Content>,
    },
    /// Stores a row that gets no job.
    LeaveOutRow {
        /// Its place.
        place: RowPlace,
        /// The row.
        row: BatchRow,
    },
    /// Cancels a job without a cleanup, or ends the one that runs.
    ForceCancel {
        /// The job.
        job: JobId,
    },
}

impl QueueCommand {
    /// The version that introduced it.
    pub(crate) fn version(&self) -> u32 {
        match self {
            Self::Put { .. }
            | Self::Pause { .. }
            | Self::Delete { .. }
            | Self::Submit { .. }
            | Self::Resolve { .. } => since::QUEUES,
            Self::PutLimited { .. } | Self::ResolveAndFree { .. } => since::TEAMS,
            Self::SetKeys(_) | Self::PutWithStatuses { .. } => since::RETRY_RULES,
            Self::ForceCancel { .. } => since::CLEANUPS,
            Self::EndAttempts { .. } | Self::OpenBatch { .. } | Self::SubmitRow { .. } | Self::LeaveOutRow { .. } => {
                since::BATCHES
            }
        }
    }
}

impl Extensible for QueueCommand {
    fn swap_additions(&mut self, additions: &mut Additions) {
        if let Self::Put { rules, .. } | Self::PutLimited { rules, .. } | Self::PutWithStatuses { rules, .. } = self {
            rules.swap_additions(additions);
        } else if let Self::OpenBatch { file, rows, .. } = self {
            file.swap_additions(additions);
            rows.swap(additions);
        }
    }
}
