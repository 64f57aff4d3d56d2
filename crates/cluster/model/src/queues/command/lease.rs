//! Commands of workers outside the fleet.

use fleet_core::{Fence, JobId};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

/// A command of a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseCommand {
    /// Gives the worker the first of some jobs that it may still claim.
    Claim {
        /// The jobs, each with its number of earlier claims.
        jobs: Vec<(JobId, u32)>,
        /// Name of the worker.
        worker: String,
        /// Length of the lease, milliseconds.
        lease_ms: u64,
    },
    /// Extends or ends a lease.
    Change {
        /// The job.
        job: JobId,
        /// The proof of the lease.
        fence: Fence,
        /// The change.
        change: LeaseChange,
    },
}

/// What a worker does with its lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeaseChange {
    /// Extends it.
    Extend {
        /// The time from now, milliseconds.
        lease_ms: u64,
        /// The progress; empty keeps it.
        progress: String,
    },
    /// Completes the job with this output.
    Complete(Content),
    /// Ends the attempt with this error.
    Fail(Content),
    /// Returns the job to its queue.
    Release,
}
