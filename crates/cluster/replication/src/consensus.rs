//! Types and encodings for openraft.
//!
//! openraft is visible only in this crate's storage and tests. Callers use `Group`.

use std::fmt;

use bytes::Bytes;
use fleet_core::NodeId;
use fleet_core::encoding::{CodecError, Format};
use fleet_model::command::Outcome;
use openraft::{EmptyNode, StoredMembership};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::snapshot::SnapshotData;

/// Version of all encodings in this module.
const VERSION: u8 = 1;

openraft::declare_raft_types!(
    /// The types that openraft uses.
    pub TypeConfig:
        D = EntryData,
        R = EntryOutcome,
        NodeId = VoterId,
        Node = EmptyNode,
        SnapshotData = SnapshotData,
);

/// A node's id in the consensus. It equals the node's own id.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct VoterId(pub NodeId);

/// The storage suite of openraft creates ids from numbers.
impl From<u64> for VoterId {
    fn from(number: u64) -> Self {
        let mut bytes = [0; 16];
        bytes[8..].copy_from_slice(&number.to_be_bytes());
        Self(NodeId::from_bytes(bytes))
    }
}

impl fmt::Display for VoterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl fmt::Debug for VoterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// The content of a log entry: an encoded batch of commands.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryData(pub Bytes);

impl fmt::Debug for EntryData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EntryData({} bytes)", self.0.len())
    }
}

/// The result of a log entry: one outcome per command, in order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryOutcome {
    /// Index of the entry.
    pub index: u64,
    /// The outcomes. Empty for an entry without commands.
    pub outcomes: Vec<Outcome>,
}

/// Id of a log entry.
pub type LogId = openraft::LogId<VoterId>;
/// A log entry.
pub(crate) type Entry = openraft::Entry<TypeConfig>;
/// openraft for one group.
pub(crate) type Raft = openraft::Raft<TypeConfig>;

/// Index of the last entry that is applied on this node. openraft updates it after the state machine has finished.
pub(crate) fn applied_index(raft: &Raft) -> Option<u64> {
    raft.data_metrics().borrow().last_applied.map(|id| id.index)
}
/// A storage failure in openraft's format.
pub(crate) type StorageError = openraft::StorageError<VoterId>;

/// The applied position of a state, and its membership. Stored as a row beside the state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedTo {
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership<VoterId, EmptyNode>,
}

/// Stored data cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoredError {
    /// The store failed.
    #[error("read what the group stored")]
    Store(#[from] fleet_store::Error),
    /// A record is damaged.
    #[error("read what the group stored")]
    Codec(#[from] CodecError),
}

/// `value` as bytes, after a version byte.
pub(crate) fn encode<T: Serialize>(what: &'static str, value: &T) -> Result<Vec<u8>, CodecError> {
    Format::exact(what, VERSION).encode(value)
}

/// The value in `bytes`.
pub(crate) fn decode<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, CodecError> {
    Format::exact(what, VERSION).decode(bytes)
}
