//! The newest received metadata of each node, and foca's broadcast handler that fills it.
//!
//! Only a greater version replaces an entry. The table is bounded. Unreadable items are counted.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::rc::Rc;
use std::sync::Arc;

use fleet_core::NodeId;

use crate::identity::Identity;
use crate::metadata::{ItemProblem, Metadata, MetadataItem, MetadataVersion};

/// Most nodes with metadata.
const NODES_MAX: usize = 4_096;

/// Identifies one version of a node's metadata in broadcasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ItemKey {
    node: NodeId,
    version: MetadataVersion,
}

impl foca::Invalidates for ItemKey {
    fn invalidates(&self, other: &Self) -> bool {
        self.node == other.node && self.version >= other.version
    }
}

/// The newest metadata of each node.
#[derive(Debug)]
pub(crate) struct MetadataTable {
    own_node: NodeId,
    entries: BTreeMap<NodeId, (MetadataVersion, Arc<Metadata>)>,
    changed: bool,
    rejected: Vec<&'static str>,
}

impl MetadataTable {
    /// An empty table of `own_node`.
    pub(crate) fn new(own_node: NodeId) -> Self {
        Self { own_node, entries: BTreeMap::new(), changed: false, rejected: Vec::new() }
    }

    /// The newest metadata of `node`.
    pub(crate) fn get(&self, node: NodeId) -> Option<&(MetadataVersion, Arc<Metadata>)> {
        self.entries.get(&node)
    }

    /// Stores this node's own metadata.
    pub(crate) fn set_own(&mut self, version: MetadataVersion, metadata: Metadata) {
        self.entries.insert(self.own_node, (version, Arc::new(metadata)));
        self.changed = true;
    }

    /// Stores an item received from another node. Returns its key if it is new.
    pub(crate) fn receive(&mut self, bytes: &[u8]) -> Option<ItemKey> {
        let item = match MetadataItem::decode(bytes) {
            Ok(item) => item,
            Err(problem) => {
                self.rejected.push(match problem {
                    ItemProblem::UnknownFormat => "metadata_unknown_format",
                    ItemProblem::Malformed => "metadata_malformed",
                });
                return None;
            }
        };
        let is_new = match self.entries.get(&item.node) {
            Some((version, _)) => item.version > *version,
            None => self.entries.len() < NODES_MAX,
        };
        if item.node == self.own_node || !is_new {
            return None;
        }
        self.entries.insert(item.node, (item.version, Arc::new(item.metadata)));
        self.changed = true;
        Some(ItemKey { node: item.node, version: item.version })
    }

    /// Removes all nodes for which `keep` returns false.
    pub(crate) fn retain(&mut self, keep: impl Fn(NodeId) -> bool) {
        let own_node = self.own_node;
        self.entries.retain(|node, _| *node == own_node || keep(*node));
    }

    /// The number of nodes.
    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    /// What [`Self::take_changed`] would return.
    pub(crate) fn has_changed(&self) -> bool {
        self.changed
    }

    /// Whether anything changed since the last call.
    pub(crate) fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Reasons of the items rejected since the last call.
    pub(crate) fn take_rejected(&mut self) -> Vec<&'static str> {
        std::mem::take(&mut self.rejected)
    }
}

/// foca's broadcast handler. foca owns its handler, so the table is shared within the gossip thread.
#[derive(Debug)]
pub(crate) struct BroadcastHandler(pub(crate) Rc<RefCell<MetadataTable>>);

impl foca::BroadcastHandler<Identity> for BroadcastHandler {
    type Key = ItemKey;
    type Error = Infallible;

    fn receive_item(&mut self, data: &[u8], sender: Option<&Identity>) -> Result<Option<ItemKey>, Infallible> {
        let mut table = self.0.borrow_mut();
        if sender.is_some() {
            return Ok(table.receive(data));
        }
        // From this node itself: broadcast the current version again.
        let own_node = table.own_node;
        Ok(table.get(own_node).map(|(version, _)| ItemKey { node: own_node, version: *version }))
    }
}

#[cfg(test)]
mod tests {
    use foca::Invalidates as _;

    use super::*;

    fn item(node: u8, counter: u64) -> Vec<u8> {
        let version = MetadataVersion { incarnation: 1 << 32, counter };
        let metadata = Metadata { slots: u32::try_from(counter).unwrap(), ..Metadata::default() };
        MetadataItem { node: NodeId::from_bytes([node; 16]), version, metadata }.encode().unwrap()
    }

    #[test]
    fn only_new_versions_are_stored() {
        let mut table = MetadataTable::new(NodeId::from_bytes([1; 16]));
        assert!(table.receive(&item(2, 5)).is_some());
        assert!(table.take_changed());
        assert!(table.receive(&item(2, 5)).is_none());
        assert!(table.receive(&item(2, 4)).is_none());
        assert!(table.receive(&item(1, 9)).is_none(), "a node ignores metadata about itself");
        assert!(!table.take_changed());
        assert!(table.receive(&item(2, 6)).is_some());
        assert_eq!(table.get(NodeId::from_bytes([2; 16])).unwrap().1.slots, 6);
    }

    #[test]
    fn unreadable_items_are_counted() {
        let mut table = MetadataTable::new(NodeId::from_bytes([1; 16]));
        let mut newer = item(2, 1);
        newer[0] = 200;
        assert!(table.receive(&newer).is_none());
        assert!(table.receive(&[0, 1, 2]).is_none());
        assert_eq!(table.take_rejected(), ["metadata_unknown_format", "metadata_malformed"]);
    }

    #[test]
    fn newer_version_replaces_only_the_same_nodes_broadcast() {
        let key = |node: u8, counter| ItemKey {
            node: NodeId::from_bytes([node; 16]),
            version: MetadataVersion { incarnation: 1, counter },
        };
        assert!(key(1, 2).invalidates(&key(1, 1)));
        assert!(key(1, 2).invalidates(&key(1, 2)));
        assert!(!key(1, 1).invalidates(&key(1, 2)));
        assert!(!key(2, 2).invalidates(&key(1, 1)));
    }
}
