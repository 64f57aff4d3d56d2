//! Drafts: the journal of a job that continues an ended one, before that job exists.

use fleet_core::{Digest, JobId, Timestamp};
use serde::{Deserialize, Serialize};

/// The job for which a draft is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DraftPlan {
    /// A random number, so that the parts of two plans for one job never mix.
    pub token: u128,
    /// The job that the operator's request creates: the draft's own job, or an ancestor of it.
    pub root: JobId,
    /// The ended job that it continues.
    pub ended: JobId,
    /// Digest of the definition with which its records replay.
    pub definition: Digest,
    /// The interpreter version with which they replay.
    pub interpreter: u32,
}

/// A draft. Its records are in the table of journals, under the id of its job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalDraft {
    /// Its job.
    pub plan: DraftPlan,
    /// Time of its first part.
    pub at: Timestamp,
    /// Number of its records.
    pub length: u32,
}
