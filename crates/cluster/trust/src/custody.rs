//! Decides for which nodes the key of the site's authority is sealed. Pure.
//!
//! Invariant: the key is withdrawn only from nodes for which it could be sealed again, or that were removed.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::NodeId;

use crate::sealing::PUBLIC_KEY_BYTES;

/// The key's custody according to the state.
#[derive(Clone, Debug, Default)]
pub struct Custody {
    /// Nodes that must hold the key: mainly the voters of all configurations in force.
    pub holders: BTreeSet<NodeId>,
    /// Nodes for which the key is sealed.
    pub sealed: BTreeSet<NodeId>,
    /// Public sealing keys of nodes, as far as known.
    pub keys: BTreeMap<NodeId, [u8; PUBLIC_KEY_BYTES]>,
    /// Nodes removed from the fleet.
    pub removed: BTreeSet<NodeId>,
}

/// The required changes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Change {
    /// Seal the key for these nodes.
    pub seal: Vec<(NodeId, [u8; PUBLIC_KEY_BYTES])>,
    /// Delete the sealed key of these nodes from the state.
    pub drop: Vec<NodeId>,
}

impl Change {
    /// Whether no change is required.
    pub fn is_empty(&self) -> bool {
        self.seal.is_empty() && self.drop.is_empty()
    }
}

/// The changes that correct the custody.
pub fn decide(custody: &Custody) -> Change {
    // A removed node remains a voter until another replaces it; it must not receive the key again.
    let is_missing = |holder: &&NodeId| !custody.sealed.contains(holder) && !custody.removed.contains(holder);
    let missing = custody.holders.iter().filter(is_missing);
    let seal = missing.filter_map(|holder| Some((*holder, *custody.keys.get(holder)?))).collect();
    let is_to_drop = |node: &&NodeId| {
        let can_be_sealed_again = custody.keys.contains_key(node);
        !custody.holders.contains(node) && (can_be_sealed_again || custody.removed.contains(node))
    };
    Change { seal, drop: custody.sealed.iter().filter(is_to_drop).copied().collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(byte: u8) -> NodeId {
        NodeId::from_bytes([byte; 16])
    }

    fn set(bytes: &[u8]) -> BTreeSet<NodeId> {
        bytes.iter().copied().map(node).collect()
    }

    #[test]
    fn key_is_sealed_for_voters() {
        let keys = [1, 2, 3, 4].map(|byte| (node(byte), [byte; 32]));
        let custody =
            Custody { holders: set(&[1, 2, 9]), sealed: set(&[1, 3, 5, 6]), keys: keys.into(), removed: set(&[6]) };
        let change = decide(&custody);
        assert_eq!(change.seal, [(node(2), [2; 32])], "9 votes, but its sealing key is unknown");
        assert_eq!(change.drop, [node(3), node(6)], "5 has no known sealing key, so it keeps its copy");
        let done = Custody { sealed: set(&[1, 2, 5]), ..custody };
        assert!(decide(&done).is_empty());
        let removed = Custody { sealed: set(&[1]), removed: set(&[2, 6]), ..done };
        assert!(decide(&removed).is_empty(), "2 is still a voter");
    }
}
