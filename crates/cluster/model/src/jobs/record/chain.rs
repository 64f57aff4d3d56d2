//! Chains: a job and those that take its place, because it has continued as new or was retried. They share their requests.
//!
//! A job gets a chain with its first request or successor.

use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

pub use fleet_journal::notice::{BEFORE_REQUESTS, is_of_requests};

/// Most requests that wait for a job to read them.
pub const OPEN_REQUESTS_MAX: u32 = 1_000;

/// A chain. Its key is the id of its first job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Its latest job.
    pub current: JobId,
    /// The number of its stored jobs.
    pub jobs: u64,
    /// The number of its unread requests.
    pub open_requests: u32,
    /// Once a job has continued as new: the number of the job since whose acceptance the listeners receive events.
    pub first_number: Option<u64>,
}

/// The place of a job in its chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainLink {
    /// The key of the chain.
    pub chain: JobId,
    /// The id by which callers and a parent know the job: that of the first job, or of the latest retry.
    pub known_as: JobId,
    /// The job that has continued as this one.
    pub previous: Option<JobId>,
    /// The job as which this one has continued.
    pub next: Option<JobId>,
}

/// A request to a job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SentRequest {
    /// Its id: the digest of its idempotency key.
    pub id: Digest,
    /// The digest of its type and data.
    pub digest: Digest,
    /// A `CloudEvent` with its id, type and data, as JSON.
    pub content: Content,
}

/// What has become of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestReceipt {
    /// See [`SentRequest::digest`].
    pub digest: Digest,
    /// Its position.
    pub position: u64,
    /// The place of the latest event of the site when the request arrived.
    pub after_event: u64,
    /// The job that has read it. The receipt is deleted with that job.
    pub taken_by: Option<JobId>,
    /// The journal's event with the response or rejection.
    pub response: Option<Content>,
    /// When the request arrived.
    pub at: Timestamp,
}
