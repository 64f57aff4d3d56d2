//! Decides when commands of a newer version may be proposed: when all members, including learners, know them. Pure.
//!
//! A member of unknown version counts as the first release. So a rolling upgrade raises the gate after its last node,
//! and no member receives an entry that it cannot read.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::NodeId;

use crate::command::BASELINE_VERSION;

/// The version to raise the gate to, if it can be raised. `known` has the newest version of each living node.
pub(crate) fn decide(gate: u32, members: &BTreeSet<NodeId>, known: &BTreeMap<NodeId, u32>) -> Option<u32> {
    let of_member = |member| known.get(member).copied().unwrap_or(BASELINE_VERSION);
    members.iter().map(of_member).min().filter(|version| *version > gate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gate_follows_the_oldest_member() {
        let (first, second, third) = (BASELINE_VERSION, BASELINE_VERSION + 1, BASELINE_VERSION + 2);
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
