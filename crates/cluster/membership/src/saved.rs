//! The state that membership keeps across restarts, and the port that stores it.

use std::net::SocketAddr;

use fleet_core::NodeId;
use fleet_core::encoding::Format;
use serde::{Deserialize, Serialize};

use crate::error::{Error, PersistenceError};

/// The only format so far.
const FORMAT: Format = Format::extensible("the remembered members", 1);
/// Most saved members; the fleet may have more.
pub(crate) const MEMBERS_MAX: usize = 2_048;

/// A member to contact after a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedMember {
    /// The node.
    pub node: NodeId,
    /// Its gossip address.
    pub address: SocketAddr,
    /// Its last known incarnation.
    pub incarnation: u64,
    /// Whether it was active when this was saved. Inactive members are contacted but not shown as members.
    pub was_active: bool,
}

/// The state kept across restarts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedMembership {
    /// Incarnation of this node when it was saved; 0 if it never ran.
    pub incarnation: u64,
    /// The other members that have not left, ordered by id.
    pub members: Vec<SavedMember>,
}

impl SavedMembership {
    /// The state as opaque bytes for a store.
    pub fn encode(&self) -> Result<Vec<u8>, Error> {
        FORMAT.encode(self).map_err(Error::SavedMembership)
    }

    /// Decodes `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, Error> {
        FORMAT.decode(bytes).map_err(Error::SavedMembership)
    }
}

/// Stores the membership state.
///
/// [`crate::Membership::start`] calls `load` and then `save` on the caller's thread, before the first packet is sent,
/// so that no incarnation is used twice. Later saves run one at a time on a separate thread, at most one every few
/// seconds, and never delay gossip.
pub trait Persistence: Send + Sync + 'static {
    /// The last saved state; the default value if there is none.
    fn load(&self) -> Result<SavedMembership, PersistenceError>;

    /// Replaces the saved state. Durable when it returns.
    fn save(&self, state: &SavedMembership) -> Result<(), PersistenceError>;
}

/// Saves nothing, for tests and for nodes with a temporary data directory.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoPersistence;

impl Persistence for NoPersistence {
    fn load(&self) -> Result<SavedMembership, PersistenceError> {
        Ok(SavedMembership::default())
    }

    fn save(&self, _state: &SavedMembership) -> Result<(), PersistenceError> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_decodes_and_invalid_bytes_are_rejected() {
        let member = SavedMember {
            node: NodeId::from_bytes([5; 16]),
            address: SocketAddr::from(([10, 0, 0, 1], 7000)),
            incarnation: 3 << 32,
            was_active: true,
        };
        let record = SavedMembership { incarnation: 4 << 32, members: vec![member] };
        let mut bytes = record.encode().unwrap();
        assert_eq!(SavedMembership::decode(&bytes).unwrap(), record);
        assert!(SavedMembership::decode(&bytes[..4]).is_err());
        bytes[0] = 9;
        assert!(SavedMembership::decode(&bytes).is_err());
        assert!(SavedMembership::decode(&[]).is_err());
    }

    #[test]
    fn version_is_1_and_further_bytes_are_ignored() {
        let saved = SavedMembership { incarnation: 300, members: Vec::new() };
        assert_eq!(saved.encode().unwrap(), [1, 0xac, 0x02, 0]);
        assert_eq!(SavedMembership::decode(&[1, 0xac, 0x02, 0, 7]).unwrap(), saved);
    }
}
