//! What a node remembers about the volumes of its containers, in one file: the engine of each, and the *places* of replicas.
//!
//! A place has the anonymous volumes of one replica. Its successor takes the place over, and so gets the data.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::Path;

use fleet_service_spec::ReplicaId;
use fleet_service_spec::host::{Order, Orders};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::StorageError;

const FILE: &str = "storage.json";

/// Held from the read of the file to its replacement. Only one process changes it: the host, or the node for an earlier host.
static CHANGING: Mutex<()> = Mutex::new(());

/// The names that an engine has for volumes, by their paths in a container.
pub(crate) type Volumes = BTreeMap<String, String>;

/// The content of the file. Later releases may only add optional fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Memory {
    /// The engine of each volume, by its name there.
    pub(crate) engines: BTreeMap<String, String>,
    /// The [services](Order::service_key) that have used each named volume.
    pub(crate) users: BTreeMap<String, BTreeSet<String>>,
    /// The places, by the replica that had them last.
    pub(crate) places: BTreeMap<ReplicaId, Place>,
}

/// The anonymous volumes of one replica.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Place {
    /// See [`Order::service_key`].
    pub(crate) service: String,
    pub(crate) volumes: Volumes,
    /// Whether they are deleted after the end of that replica.
    pub(crate) is_temporary: bool,
    /// The revision of the first orders without that replica.
    pub(crate) left_at: Option<u64>,
    /// The container that keeps an earlier host from deleting them.
    pub(crate) holder: Option<String>,
}

impl Place {
    /// An empty one for a replica with `order`.
    pub(crate) fn new(order: &Order) -> Self {
        let is_temporary = !order.spec.passes_on_anonymous_volumes();
        Self { service: order.service_key().to_owned(), is_temporary, ..Self::default() }
    }
}

impl Memory {
    /// That of the host with `directory`.
    pub(crate) fn read(directory: &Path) -> Result<Self, StorageError> {
        let path = directory.join(FILE);
        let read = match std::fs::read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            read => read.and_then(|json| Ok(serde_json::from_slice(&json)?)),
        };
        read.map_err(|cause| StorageError::Read { path, cause })
    }

    /// Applies `change`, and stores the result durably.
    pub(crate) fn change<T>(directory: &Path, change: impl FnOnce(&mut Self) -> T) -> Result<T, StorageError> {
        let _changing = CHANGING.lock();
        let before = Self::read(directory)?;
        let mut memory = before.clone();
        let result = change(&mut memory);
        if memory != before {
            memory.write(directory).map_err(|cause| StorageError::Write {
                file: FILE,
                directory: directory.to_owned(),
                cause,
            })?;
        }
        Ok(result)
    }

    fn write(&self, directory: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(directory)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.as_file().sync_all()?;
        file.persist(directory.join(FILE))?;
        fleet_os::disk::sync_dir(directory)
    }

    /// The places of the service of `order`, the oldest first.
    pub(crate) fn places_of(&self, order: &Order) -> impl Iterator<Item = (&ReplicaId, &Place)> {
        self.places.iter().filter(|(_, place)| place.service == order.service_key())
    }

    /// Notes which places have no replica in `orders`.
    pub(crate) fn follow(&mut self, orders: &Orders) {
        for (owner, place) in &mut self.places {
            place.left_at = place.left_at.or(Some(orders.revision)).filter(|_| !orders.replicas.contains_key(owner));
        }
    }

    /// The place of `replica`: its own, or else the one that was left last. Others belong to replicas that ended before its
    /// predecessor did.
    pub(crate) fn claim(&mut self, replica: ReplicaId, order: &Order) -> Option<Place> {
        if let Some((_, own)) = self.places_of(order).find(|(owner, _)| **owner == replica) {
            return Some(own.clone());
        }
        let left = self.places_of(order).filter_map(|(owner, place)| Some((place.left_at?, Reverse(*owner))));
        let (_, Reverse(predecessor)) = left.max().filter(|_| order.spec.passes_on_anonymous_volumes())?;
        let place = Place { is_temporary: false, left_at: None, ..self.places.remove(&predecessor)? };
        self.places.insert(replica, place.clone());
        Some(place)
    }
}
