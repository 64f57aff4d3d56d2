//! Data about access: API keys, users and roles, and the audit log. Secrets are stored only as digests.

pub mod grant;
pub mod policy;

pub use grant::{Grant, GrantKind, Grantee};
pub use policy::{Policy, PolicyKey, Share};

use fleet_core::{Digest, NodeId, Timestamp};
use fleet_store::{Error, Payload};
use serde::{Deserialize, Serialize};

/// Kinds of access rows. The numbers are stored in keys: never reorder them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(u8)]
pub enum AccessKind {
    /// An API key, by its id.
    Key = 0,
    /// A user, by name.
    User = 1,
    /// A set of actions, by name.
    Role = 2,
    /// The last use of an API key, by its id.
    KeyUse = 3,
}

impl AccessKind {
    /// The kind's number in keys.
    pub const fn number(self) -> u8 {
        self as u8
    }
}

/// A key, user or role. This crate does not interpret the value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessRow {
    /// The value, JSON.
    pub value: Payload,
    /// Time of its creation.
    pub created_at: Timestamp,
}

/// What a caller did.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry {
    /// Time of the call, by the clock of the called node.
    pub at: Timestamp,
    /// Who called.
    pub caller: String,
    /// The caller's address; empty for a call within the node.
    pub source: String,
    /// The action, such as `job.control`.
    pub action: String,
    /// The name or id of the object; may be empty.
    pub object: String,
    /// `ok`, or the kind of the error.
    pub outcome: String,
    /// Number of equal calls that this entry stands for.
    pub count: u32,
}

/// A stored entry of the audit log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRow {
    /// The node that was called.
    pub node: NodeId,
    /// The entry.
    pub entry: AuditEntry,
    /// SHA-256 of the previous row's hash and of this entry, see [`AuditRow::new`].
    pub hash: Digest,
}

impl AuditRow {
    /// The row of `entry` after a row with the hash `before`.
    ///
    /// # Errors
    /// If the entry cannot be encoded.
    pub fn new(before: Digest, node: NodeId, entry: AuditEntry) -> Result<Self, Error> {
        let encoded = postcard::serialize_with_flavor(&(node, &entry), before.0.to_vec());
        let bytes = encoded.map_err(|error| Error::corrupt("audit entry", error.to_string()))?;
        Ok(Self { node, entry, hash: Digest::of(&bytes) })
    }
}

/// The range of the audit log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLog {
    /// Number of the last deleted entry; 0 if none was deleted.
    pub deleted: u64,
    /// The hash of that entry.
    pub deleted_hash: Digest,
    /// Number of the last entry.
    pub last: u64,
    /// The hash of the last entry.
    pub last_hash: Digest,
}

/// The last batch of entries that a node has sent, so that a repeated batch is stored once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditSender {
    /// Random number of the node's start.
    pub start: u64,
    /// Number of the batch since then.
    pub batch: u64,
}
