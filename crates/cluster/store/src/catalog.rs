//! The node's copy of the catalog: entries by key, outside the state of any group.
//!
//! `fleet-node` decides on changes. This module writes a change completely or not at all.

pub(crate) mod entry;

use redb::ReadableTable;

use crate::codec::{decode, encode};
use crate::database::CATALOG;
use crate::pending::Pending;
use crate::writer::Urgency;
use crate::{CatalogContent, CatalogEntry, CatalogKey, Error, Store, database};

/// Approximate size of an entry without its content, bytes. Limits the size of a commit.
const ENTRY_BYTES: usize = 256;

/// The changes of one write.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CatalogChange {
    /// Entries to write. They replace existing ones.
    pub put: Vec<(CatalogKey, CatalogEntry)>,
    /// Keys to remove.
    pub remove: Vec<CatalogKey>,
}

impl CatalogChange {
    /// Whether there are no changes.
    pub fn is_empty(&self) -> bool {
        self.put.is_empty() && self.remove.is_empty()
    }
}

/// Approximate size of `entry` in the file, bytes.
fn weight(entry: &CatalogEntry) -> usize {
    match &entry.content {
        CatalogContent::Workflow { deflated, .. } => ENTRY_BYTES + deflated.as_slice().len(),
        _ => ENTRY_BYTES,
    }
}

impl Store {
    /// Writes `change`. Completes after the sync.
    pub fn change_catalog(&self, change: CatalogChange) -> Pending<()> {
        let bytes = change.put.iter().map(|(_, entry)| weight(entry)).sum();
        self.submit("write to the catalog", Urgency::Synced, bytes, move |tables| {
            let fail = |error| Error::database("write to the catalog", error);
            let mut rows = tables.other(CATALOG)?;
            for (key, entry) in &change.put {
                rows.insert(key.to_bytes().as_slice(), encode(entry)?.as_slice()).map_err(fail)?;
            }
            for key in &change.remove {
                rows.remove(key.to_bytes().as_slice()).map_err(fail)?;
            }
            Ok(())
        })
    }

    /// The entry of `key`.
    pub fn catalog_entry(&self, key: &CatalogKey) -> Result<Option<CatalogEntry>, Error> {
        let rows = database::read_table(&*self.database("read the catalog")?, CATALOG)?;
        let row = rows.get(key.to_bytes().as_slice()).map_err(|error| Error::database("read the catalog", error))?;
        row.map(|value| decode(value.value())).transpose()
    }

    /// Calls `look` for every entry, in key order.
    pub fn each_catalog_entry(&self, mut look: impl FnMut(CatalogKey, CatalogEntry)) -> Result<(), Error> {
        let fail = |error| Error::database("read the catalog", error);
        let rows = database::read_table(&*self.database("read the catalog")?, CATALOG)?;
        for row in rows.iter().map_err(fail)? {
            let (key, value) = row.map_err(fail)?;
            look(CatalogKey::from_bytes(key.value())?, decode(value.value())?);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, NodeId, SiteName, Timestamp, WorkflowName};

    use super::*;
    use crate::{CatalogStamp, CatalogTime, MemoryDisk, SignedBy};

    fn key(version: &str) -> CatalogKey {
        let part = |text: &str| text.to_owned();
        CatalogKey::Workflow(WorkflowName { namespace: part("a"), name: part("b"), version: part(version) })
    }

    fn entry(at: u64) -> CatalogEntry {
        let time = CatalogTime { at: Timestamp(at), count: 0 };
        CatalogEntry {
            stamp: CatalogStamp { corrections: 0, time, node: NodeId::from_bytes([1; 16]) },
            content: CatalogContent::Deleted { digest: Digest::of(b"x") },
            signed_by: SignedBy::Nobody,
        }
    }

    #[test]
    fn acknowledged_changes_survive_a_power_loss() {
        let disk = MemoryDisk::new();
        let store = disk.open().unwrap();
        let first = vec![
            (key("1.0.0"), entry(1)),
            (key("2.0.0"), entry(2)),
            (CatalogKey::RevokedSerial(SiteName::default(), None, "0a".into()), entry(3)),
        ];
        store.change_catalog(CatalogChange { put: first, remove: Vec::new() }).wait().unwrap();
        let second = CatalogChange { put: vec![(key("1.0.0"), entry(4))], remove: vec![key("2.0.0")] };
        store.change_catalog(second).wait().unwrap();
        let store = disk.lose_power().open().unwrap();
        let mut found = Vec::new();
        store.each_catalog_entry(|key, entry| found.push((key, entry.stamp.time.at.0))).unwrap();
        assert_eq!(found, [(key("1.0.0"), 4), (CatalogKey::RevokedSerial(SiteName::default(), None, "0a".into()), 3)]);
        assert_eq!(store.catalog_entry(&key("1.0.0")).unwrap(), Some(entry(4)));
        assert_eq!(store.catalog_entry(&key("2.0.0")).unwrap(), None);
    }

    #[test]
    fn keys_survive_a_round_trip_and_damaged_keys_are_refused() {
        let node = NodeId::from_bytes([7; 16]);
        let serial = CatalogKey::RevokedSerial(SiteName::default(), None, "ff".to_owned());
        for key in [
            key("1.0.0-a\u{0}"),
            CatalogKey::RevokedNode("plant".parse().unwrap(), Some(Digest::of(b"x")), node),
            serial,
        ] {
            assert_eq!(CatalogKey::from_bytes(&key.to_bytes()).unwrap(), key);
            assert!(CatalogKey::from_bytes(&[key.to_bytes(), vec![0]].concat()).is_err());
        }
        assert!(CatalogKey::from_bytes(&[]).is_err() && CatalogKey::from_bytes(&[9, 1]).is_err());
        let no_site = [vec![6], b"NO\0\0\0ff\0\0".to_vec()].concat();
        assert!(CatalogKey::from_bytes(&no_site).is_err(), "it names no site");
    }
}
