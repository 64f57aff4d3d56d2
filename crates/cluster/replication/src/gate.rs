//! Decides when commands of a newer version may be proposed: when all members, including learners, know them. Pure.
//!
//! A member that is down counts as [`FLOOR`]. So a rolling upgrade raises the gate above the floor after its last node. Each
//! leader raises it to the floor with its first entry, and `floor` keeps the entries from members with an older program.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::NodeId;
use fleet_core::floors::FLOOR;

/// The version to raise the gate to, if it can be raised. `known` has the newest version of each living node.
pub(crate) fn decide(gate: u32, members: &BTreeSet<NodeId>, known: &BTreeMap<NodeId, u32>) -> Option<u32> {
    let of_member = |member| known.get(member).copied().unwrap_or(FLOOR);
    members.iter().map(of_member).min().filter(|version| *version > gate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gate_follows_the_oldest_member() {
        let (first, second, third) = (FLOOR, FLOOR + 1, FLOOR + 2);
        let nodes: Vec<NodeId> = (0..3).map(|_| NodeId::generate()).collect();
        let members: BTreeSet<NodeId> = nodes.iter().copied().collect();
        let mut known: BTreeMap<NodeId, u32> = nodes.iter().map(|node| (*node, third)).collect();
        assert_eq!(decide(first, &members, &known), Some(third));
        assert_eq!(decide(third, &members, &known), None, "already raised");
        known.insert(nodes[1], second);
        assert_eq!(decide(first, &members, &known), Some(second));
        known.remove(&nodes[2]);
        assert_eq!(decide(first, &members, &known), None, "one member is down");
        assert_eq!(decide(first, &BTreeSet::new(), &known), None, "no members");
    }
}
