//! Child jobs, started by `run: workflow`, and their link to the parent.

use fleet_core::JobId;
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::jobs::record::JobSpec;

/// A child job that a journal record starts. The record and the child are committed together, so the child starts
/// exactly once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChildJob {
    /// Its id, derived from the parent's id and the effect that starts it.
    pub job: JobId,
    /// Its specification.
    pub spec: JobSpec,
    /// Priority, 0 to 20; `None`: the parent's.
    pub priority: Option<u8>,
    /// The input, JSON.
    pub input: Content,
    /// The definition, JSON.
    pub definition: Content,
    /// Whether the parent waits for its end.
    pub is_awaited: bool,
}

/// The parent of a child job. Kept as long as the child.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    /// The parent's id.
    pub job: JobId,
    /// Number of jobs above the child, including this one.
    pub depth: u32,
    /// Whether the parent waits, or waited, for the child's end.
    pub awaits: bool,
}
