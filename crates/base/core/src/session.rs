//! The id of a robot session.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::NodeId;

/// One uninterrupted lease of a robot. Totally ordered within a node. An expired session is never renewed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SessionId {
    /// The robot's node.
    pub node: NodeId,
    /// Boot number of the node, incremented and stored before the node sends anything.
    pub boot: u64,
    /// Number of the session within the boot, from 1.
    pub number: u64,
}

impl SessionId {
    /// Whether this session is later than `other` of the same node. Sessions of different nodes are not comparable.
    pub fn is_newer_than(&self, other: &Self) -> bool {
        self.node == other.node && (self.boot, self.number) > (other.boot, other.number)
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}.{}", self.node, self.boot, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sessions_are_ordered_only_within_a_node() {
        let (a, b) = (NodeId::from_bytes([1; 16]), NodeId::from_bytes([2; 16]));
        let first = SessionId { node: a, boot: 1, number: 9 };
        assert!(SessionId { node: a, boot: 2, number: 1 }.is_newer_than(&first));
        assert!(!first.is_newer_than(&first));
        assert!(!SessionId { node: b, boot: 9, number: 9 }.is_newer_than(&first));
    }
}
