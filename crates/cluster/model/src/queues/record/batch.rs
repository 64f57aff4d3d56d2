//! Batches: the files that were added to queues, with the fate of each row.
//!
//! A row keeps its place when its job is retried or its data is corrected. So a batch always has the latest result of each
//! row of the original file, including the rows that never became a job.

use fleet_core::{JobId, Timestamp};
use fleet_store::Content;
use fleet_store::numbered::{Added, AddedFields, Additions, Extensible};
use serde::{Deserialize, Serialize};

use crate::since;

/// A file that was added to a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// What the client has said about the file.
    pub file: BatchFile,
    /// When its first rows arrived.
    pub created_at: Timestamp,
    /// The number of stored rows in each [`RowState`].
    pub rows: [u64; 6],
    /// The number of rows that have expired.
    pub deleted: u64,
    /// The number of those that still needed a correction.
    pub deleted_failures: u64,
    /// The number of stored jobs that have run one of its rows.
    pub jobs: u64,
}

/// The description of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchFile {
    /// The queue of its jobs.
    pub queue: String,
    /// The workflow of its jobs: `namespace/name`.
    pub workflow: String,
    /// Its name, without a folder.
    pub name: String,
    /// The number of its rows.
    pub total: u64,
    /// The columns of a table; empty for JSON.
    pub columns: Vec<String>,
    /// The separator of CSV; empty for other formats.
    pub separator: String,
    /// The field with the references of its jobs; may be empty.
    pub reference_field: String,
    /// Its numbered fields.
    pub added: Added<AddedBatchFile>,
}

impl BatchFile {
    /// Whether each of its jobs has a reference. Files of earlier releases are known only by their field.
    pub fn has_references(&self) -> bool {
        self.added.has_references || !self.reference_field.is_empty()
    }
}

impl Extensible for BatchFile {
    fn swap_additions(&mut self, additions: &mut Additions) {
        self.added.swap(additions);
    }
}

/// The [numbered fields](fleet_store::numbered) of a file.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct AddedBatchFile {
    /// Whether all its valid rows have references.
    #[prost(bool, tag = "1")]
    pub has_references: bool,
}

impl AddedFields for AddedBatchFile {
    const PLACE: u32 = 9;

    fn version(&self) -> u32 {
        since::CONTINUED_ROWS
    }
}

/// The valid rows of one request, by which the same rows are recognized in another file.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RowDigests {
    /// The line of the first one.
    #[prost(uint64, tag = "1")]
    pub first_line: u64,
    /// Their digests.
    #[prost(fixed64, repeated, tag = "2")]
    pub digests: Vec<u64>,
}

impl AddedFields for RowDigests {
    const PLACE: u32 = 10;

    fn version(&self) -> u32 {
        since::CONTINUED_ROWS
    }
}

/// The place of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowPlace {
    /// The id of its batch.
    pub batch: JobId,
    /// Its line in the file, from 1.
    pub line: u64,
}

impl RowPlace {
    /// Its key in the table of rows.
    pub fn key(self) -> (JobId, u64) {
        (self.batch, self.line)
    }
}

/// A row of a batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchRow {
    /// What has become of it.
    pub state: RowState,
    /// Its latest job.
    pub job: Option<JobId>,
    /// Its values as the file has them, JSON. `None` if they are the input of the job.
    pub cells: Option<Content>,
    /// Why it has no job; otherwise empty.
    pub reason: String,
}

/// What has become of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RowState {
    /// Its job has not ended.
    Unfinished,
    /// Its job has completed.
    Completed,
    /// Its job has ended with an error, about which nobody has decided.
    Failed,
    /// It is not valid, so it has no job.
    Refused,
    /// It has no job, because an earlier job has the same reference and data.
    Skipped,
    /// An operator has cancelled, resolved or discarded its job.
    Dismissed,
}

impl RowState {
    /// Whether the row waits for a correction.
    pub fn is_failure(self) -> bool {
        matches!(self, Self::Failed | Self::Refused)
    }
}
