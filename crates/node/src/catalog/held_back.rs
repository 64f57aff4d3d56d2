//! The received versions and deletions that wait because their time is ahead of this node's clock. Pure.
//!
//! Nothing is stored: after a restart, the other replicas send them again.

use std::collections::BTreeMap;

use fleet_core::{Timestamp, WorkflowName};
use fleet_store::{CatalogKey, CatalogStamp};

use super::replica::{Replica, is_ahead};

/// Most remembered changes.
const CHANGES_MAX: usize = 16_384;

/// A deployment or deletion that has no effect at this node yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeldChange {
    /// The version of the workflow.
    pub name: WorkflowName,
    /// Whether it deletes the version.
    pub is_deletion: bool,
    /// When it was made, by the clock of its writer.
    pub stamp: CatalogStamp,
}

impl std::fmt::Display for HeldChange {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kind = if self.is_deletion { "deletion" } else { "deployment" };
        write!(f, "{kind} of {} at {}", self.name, self.stamp.time.at)
    }
}

/// The latest waiting change of each version.
#[derive(Debug, Default)]
pub(super) struct HeldChanges(BTreeMap<WorkflowName, HeldChange>);

impl HeldChanges {
    /// Remembers `change` while there is space. Returns whether it is new.
    pub(super) fn note(&mut self, change: &HeldChange) -> bool {
        let is_new = self.0.get(&change.name).map_or(self.0.len() < CHANGES_MAX, |known| known.stamp < change.stamp);
        if is_new {
            self.0.insert(change.name.clone(), change.clone());
        }
        is_new
    }

    /// Forgets the changes whose time has come, and those that an entry of `replica` has replaced.
    pub(super) fn forget_settled(&mut self, replica: &Replica, now: Timestamp) {
        self.0.retain(|name, change| {
            let here = replica.head(&CatalogKey::Workflow(name.clone()));
            is_ahead(change.stamp.time, now) && here.is_none_or(|here| here.stamp < change.stamp)
        });
    }

    pub(super) fn list(&self) -> Vec<HeldChange> {
        self.0.values().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;
    use fleet_store::CatalogTime;

    use super::*;

    #[test]
    fn change_is_new_once_and_waits_until_its_time() {
        let node = NodeId::generate();
        let time = CatalogTime { at: Timestamp(86_400_000), count: 0 };
        let name = WorkflowName { namespace: "shop".to_owned(), name: "order".to_owned(), version: "1.0.0".to_owned() };
        let change = HeldChange { name, is_deletion: false, stamp: CatalogStamp { corrections: 0, time, node } };
        let mut held = HeldChanges::default();
        assert!(held.note(&change));
        assert!(!held.note(&change));

        for (now, expected) in [(Timestamp(0), 1), (time.at, 0)] {
            held.forget_settled(&Replica::new(node), now);
            assert_eq!(held.list().len(), expected);
        }
    }
}
