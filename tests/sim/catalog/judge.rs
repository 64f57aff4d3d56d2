//! Checks the copies of the catalog against their guarantees, at every write of every node and at the end.

use std::collections::BTreeMap;

use fleet_core::invariant::Invariant;
use fleet_core::{Digest, NodeId};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, CatalogKey};

use super::copy::Kept;
use crate::judge::{Law, Violation, broken};
use crate::message::Situation;

/// The judge's knowledge of all writes.
#[derive(Debug, Default)]
pub(super) struct Judge {
    /// All entries that were written under each key.
    written: BTreeMap<CatalogKey, Vec<CatalogEntry>>,
    /// Entries that were acknowledged, with the node that did so. A disk still has each of them, or a later entry.
    told: Vec<(NodeId, CatalogKey, CatalogEntry)>,
    pub(super) seen: BTreeMap<Situation, u64>,
}

fn digest_of(entry: &CatalogEntry) -> Option<Digest> {
    match &entry.content {
        CatalogContent::Workflow { digest, .. } | CatalogContent::Deleted { digest } => Some(*digest),
        CatalogContent::Revocation => None,
    }
}

fn is_live(entry: &CatalogEntry) -> bool {
    matches!(entry.content, CatalogContent::Workflow { .. })
}

fn wrong(detail: String) -> Result<(), Violation> {
    broken(Law::CatalogKeepsItsWord, detail)
}

impl Judge {
    pub(super) fn count(&mut self, situation: Situation) {
        *self.seen.entry(situation).or_default() += 1;
    }

    /// Checks `change`, which `node` applied to its copy `before`. `is_own` marks writes that originate there.
    pub(super) fn changed(
        &mut self,
        node: NodeId,
        before: &Kept,
        change: &CatalogChange,
        is_own: bool,
    ) -> Result<(), Violation> {
        for (key, entry) in &change.put {
            let old = before.entries.get(key);
            if let Some(old) = old.filter(|old| old.stamp >= entry.stamp && *old != entry) {
                return wrong(format!(
                    "{node} replaces {key:?} by an older entry: {:?} to {:?}",
                    old.stamp, entry.stamp
                ));
            }
            if is_own {
                self.wrote(node, key, entry, old)?;
            } else {
                self.heard(node, key, entry, old)?;
            }
        }
        match change.remove.first() {
            // No deletion in the simulation gets old enough to be forgotten.
            Some(key) => wrong(format!("{node} forgets {key:?}")),
            None => Ok(()),
        }
    }

    fn wrote(
        &mut self,
        node: NodeId,
        key: &CatalogKey,
        entry: &CatalogEntry,
        old: Option<&CatalogEntry>,
    ) -> Result<(), Violation> {
        if old.is_some_and(|old| digest_of(old) != digest_of(entry)) {
            return wrong(format!("{node} changes an existing version: {key:?}"));
        }
        self.written.entry(key.clone()).or_default().push(entry.clone());
        Ok(())
    }

    fn heard(
        &mut self,
        node: NodeId,
        key: &CatalogKey,
        entry: &CatalogEntry,
        old: Option<&CatalogEntry>,
    ) -> Result<(), Violation> {
        if !self.written.get(key).is_some_and(|written| written.contains(entry)) {
            return wrong(format!("{node} has {key:?} of {:?}, which no node wrote", entry.stamp));
        }
        if let Some(old) = old.filter(|old| is_live(old)) {
            if !is_live(entry) {
                self.count(Situation::CatalogDeletionHeard);
            } else if digest_of(old) != digest_of(entry) {
                self.count(Situation::CatalogConflict);
            }
        }
        Ok(())
    }

    /// A client got the acknowledgement of `change`.
    pub(super) fn told(&mut self, node: NodeId, change: &CatalogChange) {
        self.told.extend(change.put.iter().map(|(key, entry)| (node, key.clone(), entry.clone())));
    }

    /// A disk was lost or restored; `left` has the remaining copies. Entries that only that disk had are lost, too.
    pub(super) fn lost(&mut self, left: &[Kept]) {
        self.told.retain(|(_, key, entry)| left.iter().any(|kept| kept.has(key, entry)));
    }

    /// Checks the final state `kept` of all copies: each acknowledged entry is there, or a later one, which may be a
    /// deletion.
    pub(super) fn check_end(&self, kept: &Kept) -> Result<(), Violation> {
        match self.told.iter().find(|(_, key, entry)| !kept.has(key, entry)) {
            Some((node, key, entry)) => {
                let detail = format!("{key:?} of {:?}, acknowledged by {node}, is missing everywhere", entry.stamp);
                broken(Law::Promise(Invariant::DurableAccept), detail)
            }
            None => Ok(()),
        }
    }
}
