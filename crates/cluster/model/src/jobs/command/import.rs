//! The command that adds the history of a job from a backup.

use fleet_core::JobId;
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::jobs::record::{Ending, Job, JobSpec, JournalRecord};

/// An ended job with a part of its journal. A long journal needs several commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedJob {
    /// Its id.
    pub id: JobId,
    /// Its row in the backup.
    pub job: Job,
    /// Present in the job's first command.
    pub contents: Option<ImportedContents>,
    /// Position of the first record in the journal.
    pub from: u32,
    /// The records.
    pub records: Vec<JournalRecord>,
}

/// The rows of a job that never change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedContents {
    /// Its specification.
    pub spec: JobSpec,
    /// Its definition, JSON.
    pub definition: Content,
    /// Its input, JSON.
    pub input: Content,
    /// Its result.
    pub ending: Option<Ending>,
}

impl ImportedJob {
    /// Whether `known` is the row that earlier commands created for `job`.
    pub fn is_copy(known: &Job, job: &Job) -> bool {
        known.generation > 0 && (known.state, known.ended_at) == (job.state, job.ended_at)
    }
}
