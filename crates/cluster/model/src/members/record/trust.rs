//! Data about trust: sealed keys, certificates, revocations and gossip keys. This crate does not interpret it.

use fleet_core::Timestamp;
use fleet_store::Payload;
use serde::{Deserialize, Serialize};

/// Kinds of trust rows. The numbers are stored in keys: never reorder them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[repr(u8)]
pub enum TrustKind {
    /// An authority's certificate. The name is `root`, or `site` for the site's own authority. Written once; only the
    /// site's own can be replaced, by a later certificate for the same key.
    Authority = 0,
    /// An authority's key, sealed for one voter, under `authority/voter`. Replaced when it is sealed again. Empty after
    /// the node stopped being a voter.
    SealedKey = 1,
    /// An issued certificate, by serial number. The value names its owner: a node by the 16 bytes of its id, another
    /// site's authority by `group ` and the 16 bytes of its group's id, an operator by nothing. Written once.
    Issued = 2,
    /// A revoked serial number. Written once, kept forever.
    Revoked = 3,
    /// The public key to which secrets for a node are sealed, by node id. Replaced when the node has another key.
    SealingKey = 4,
    /// A removed node, by its id, after the gossip keys were replaced. Written once.
    Excluded = 5,
}

impl TrustKind {
    /// The kind's number in keys.
    pub const fn number(self) -> u8 {
        self as u8
    }

    /// Whether a row of this kind may be replaced.
    pub const fn is_replaceable(self) -> bool {
        matches!(self, Self::SealedKey | Self::SealingKey)
    }
}

/// A row of trust.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrustRow {
    /// The value; its meaning depends on the kind.
    pub value: Payload,
    /// Time of the write.
    pub at: Timestamp,
}

/// A key that seals gossip packets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GossipKey {
    /// Its number in the keyring.
    pub key_id: u8,
    /// Its bytes.
    pub key: Payload,
}

/// The fleet's gossip keys. The first one seals packets; all of them open packets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keyring {
    /// Increases by one with every change.
    pub generation: u64,
    /// The keys.
    pub keys: Vec<GossipKey>,
}
