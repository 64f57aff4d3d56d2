//! The command about the state between jobs.

use fleet_core::{Digest, JobId};
use serde::{Deserialize, Serialize};

/// Changes one key, and stores a receipt. A request that has a receipt changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateCommand {
    /// Identifies the request.
    pub request: Digest,
    /// The job that asks, if one does.
    pub job: Option<JobId>,
    /// The namespace.
    pub namespace: String,
    /// The key.
    pub key: String,
    /// The version that the key must have; 0 means that it must not exist.
    pub if_version: Option<u64>,
    /// The lifetime of the value, milliseconds. An addition to an existing value keeps the end of that value.
    pub expires_in_ms: Option<u64>,
    /// The change.
    pub edit: StateEdit,
}

/// A change of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StateEdit {
    /// Stores this JSON.
    Set(String),
    /// Adds this JSON number. A missing key counts as 0.
    Add(String),
    /// Deletes the key.
    Delete,
}
