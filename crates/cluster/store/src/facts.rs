//! Facts that a node keeps outside every group: meta rows and known members.

use fleet_core::{NodeId, SiteName};
use redb::ReadableTable;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Record};
use crate::database::{self, MEMBERS};
use crate::pending::Pending;
use crate::writer::Urgency;
use crate::{Error, Store};

/// The last known data of a member: enough to find the fleet after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: String,
    /// Its site.
    pub site: SiteName,
    /// Its address, `host:port`.
    pub address: String,
    /// Its gossip incarnation.
    pub incarnation: u64,
}

impl Record for Member {
    const NAME: &'static str = "member";
}

impl Store {
    /// A fact about this node.
    pub fn meta(&self, name: &str) -> Result<Option<Vec<u8>>, Error> {
        database::read_meta(&*self.database("read a meta row")?, name)
    }

    /// Stores a fact about this node. Completes after the sync.
    pub fn put_meta(&self, name: impl Into<String>, value: Vec<u8>) -> Pending<()> {
        let name = name.into();
        self.submit("write a meta row", Urgency::Synced, 0, move |tables| {
            database::write_meta_row(&mut tables.meta()?, &name, &value)
        })
    }

    /// Increments the counter `name`, which starts at 0. Returns the new value after the sync.
    pub fn raise_counter(&self, name: impl Into<String>) -> Pending<u64> {
        let name = name.into();
        self.submit("raise a counter", Urgency::Synced, 0, move |tables| {
            let mut meta = tables.meta()?;
            let current = match database::read_meta_row(&meta, &name)? {
                Some(bytes) => {
                    bytes.try_into().map(u64::from_be_bytes).map_err(|_| Error::corrupt("counter", "not 8 bytes"))?
                }
                None => 0,
            };
            let next = current + 1;
            database::write_meta_row(&mut meta, &name, &next.to_be_bytes())?;
            Ok(next)
        })
    }

    /// Raises the schema of the file to `version`. From then on, programs with a lower `SCHEMA_VERSION` refuse the file.
    pub fn raise_schema(&self, version: u32) -> Pending<()> {
        self.submit("raise the schema", Urgency::Synced, 0, move |tables| {
            database::raise_schema(&mut tables.meta()?, version)
        })
    }

    /// Stores `members`, replacing earlier data, and deletes `gone`.
    pub fn update_members(&self, members: Vec<Member>, gone: Vec<NodeId>) -> Pending<()> {
        self.submit("remember members", Urgency::Synced, 0, move |tables| {
            let mut rows = tables.other(MEMBERS)?;
            let fail = |error| Error::database("remember members", error);
            for member in &members {
                let record = codec::encode(member)?;
                rows.insert(member.node.as_bytes().as_slice(), record.as_slice()).map_err(fail)?;
            }
            for node in &gone {
                rows.remove(node.as_bytes().as_slice()).map_err(fail)?;
            }
            Ok(())
        })
    }

    /// All known members.
    pub fn members(&self) -> Result<Vec<Member>, Error> {
        let fail = |error| Error::database("read the remembered members", error);
        let rows = database::read_table(&*self.database("read the remembered members")?, MEMBERS)?;
        rows.iter().map_err(fail)?.map(|row| codec::decode(row.map_err(fail)?.1.value())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_and_members_are_stored() {
        let store = Store::in_memory().unwrap();
        assert_eq!(store.raise_counter("boot").wait().unwrap(), 1);
        assert_eq!(store.raise_counter("boot").wait().unwrap(), 2);
        let member = |byte: u8| Member {
            node: NodeId::from_bytes([byte; 16]),
            name: format!("n{byte}"),
            site: SiteName::default(),
            address: "127.0.0.1:7000".to_owned(),
            incarnation: 1,
        };
        store.update_members(vec![member(1), member(2)], Vec::new()).wait().unwrap();
        store.update_members(Vec::new(), vec![member(1).node]).wait().unwrap();
        assert_eq!(store.members().unwrap(), vec![member(2)]);
    }
}
