//! A disk in memory for tests and simulation. It outlives its store, loses unsynced data on power loss, and fails on
//! request.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};
use redb::{BackendError, StorageBackend};

use crate::{Error, Store};

#[derive(Debug, Default)]
struct Content {
    bytes: Vec<u8>,
    /// The steps that revert unsynced writes, oldest first.
    undo: Vec<Undo>,
}

impl Content {
    fn drop_unsynced(&mut self) {
        while let Some(undo) = self.undo.pop() {
            match undo {
                Undo::Write { offset, bytes } => self.bytes[offset..offset + bytes.len()].copy_from_slice(&bytes),
                Undo::Resize { length, tail } => {
                    self.bytes.truncate(length);
                    self.bytes.extend_from_slice(&tail);
                    self.bytes.resize(length, 0);
                }
            }
        }
    }
}

#[derive(Debug)]
enum Undo {
    /// These bytes were here.
    Write { offset: usize, bytes: Vec<u8> },
    /// The disk had this length, and these bytes after the new end.
    Resize { length: usize, tail: Vec<u8> },
}

#[derive(Debug, Default)]
struct DiskState {
    /// The database and the write-ahead file. A sync of one does not cover the other.
    files: Mutex<[Content; 2]>,
    fails: AtomicBool,
}

/// The disk. Clones are the same disk.
#[derive(Clone, Debug, Default)]
pub struct MemoryDisk {
    shared: Arc<DiskState>,
    /// Set on power loss: later writes of an old store have no effect.
    unplugged: Arc<AtomicBool>,
}

impl MemoryDisk {
    /// An empty disk.
    pub fn new() -> Self {
        Self::default()
    }

    /// Opens the store on this disk. An empty disk gets a new store.
    pub fn open(&self) -> Result<Store, Error> {
        Store::with_backends(Plugged(self.clone(), 0), Plugged(self.clone(), 1))
    }

    /// Makes every write and sync fail, or succeed again.
    pub fn set_failing(&self, fails: bool) {
        self.shared.fails.store(fails, Ordering::SeqCst);
    }

    /// Simulates a power loss: returns the disk without its unsynced data. Stores that are open on the old one only
    /// fail.
    #[must_use]
    pub fn lose_power(&self) -> Self {
        let mut files = self.files();
        self.unplugged.store(true, Ordering::SeqCst);
        files.iter_mut().for_each(Content::drop_unsynced);
        drop(files);
        Self { shared: Arc::clone(&self.shared), unplugged: Arc::default() }
    }

    fn files(&self) -> MutexGuard<'_, [Content; 2]> {
        self.shared.files.lock()
    }

    /// Whether the disk works. Call it with the files locked, so that the result stays valid.
    fn check(&self) -> io::Result<()> {
        if self.unplugged.load(Ordering::SeqCst) {
            return Err(io::Error::other("the disk is unplugged"));
        }
        if self.shared.fails.load(Ordering::SeqCst) { Err(io::Error::other("the disk fails")) } else { Ok(()) }
    }
}

/// The file with this number while a store is open on the disk.
#[derive(Debug)]
struct Plugged(MemoryDisk, usize);

/// `length` bytes from `offset`, or an error if the disk is shorter.
fn place(offset: u64, length: usize, end: usize) -> io::Result<std::ops::Range<usize>> {
    let start = usize::try_from(offset).map_err(io::Error::other)?;
    let stop = start.checked_add(length).filter(|stop| *stop <= end);
    stop.map(|stop| start..stop)
        .ok_or_else(|| io::Error::new(io::ErrorKind::UnexpectedEof, "beyond the end of the disk"))
}

impl StorageBackend for Plugged {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.files()[self.1].bytes.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let content = &self.0.files()[self.1];
        let range = place(offset, out.len(), content.bytes.len())?;
        out.copy_from_slice(&content.bytes[range]);
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let length = usize::try_from(length).map_err(io::Error::other)?;
        let content = &mut self.0.files()[self.1];
        self.0.check()?;
        let before = content.bytes.len();
        let tail = content.bytes.get(length..).unwrap_or_default().to_vec();
        content.undo.push(Undo::Resize { length: before, tail });
        content.bytes.resize(length, 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let content = &mut self.0.files()[self.1];
        self.0.check()?;
        content.undo.clear();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let content = &mut self.0.files()[self.1];
        self.0.check()?;
        let range = place(offset, data.len(), content.bytes.len())?;
        let bytes = content.bytes[range.clone()].to_vec();
        content.undo.push(Undo::Write { offset: range.start, bytes });
        content.bytes[range].copy_from_slice(data);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;

    use super::*;

    #[test]
    fn synced_data_survives_a_power_loss() {
        let disk = MemoryDisk::new();
        let store = disk.open().unwrap();
        let node = store.node_id();
        store.put_meta("kept", vec![1]).wait().unwrap();
        let disk = disk.lose_power();
        drop(store);
        let store = disk.open().unwrap();
        assert_eq!((store.node_id(), store.meta("kept").unwrap()), (node, Some(vec![1])));
    }

    #[test]
    fn failing_disk_poisons_the_store_until_it_is_reopened() {
        let disk = MemoryDisk::new();
        let store = disk.open().unwrap();
        disk.set_failing(true);
        let failed = store.put_meta("lost", vec![1]).wait().unwrap_err();
        assert_eq!(failed.kind(), ErrorKind::Internal);
        disk.set_failing(false);
        let refused = store.put_meta("lost", vec![1]).wait().unwrap_err();
        assert_eq!(refused.to_string(), "write a meta row: the store failed earlier and must be reopened");
        assert!(store.is_poisoned());
        assert_eq!(store.meta("lost").unwrap_err().kind(), ErrorKind::Unavailable);
        drop(store);
        let store = disk.open().unwrap();
        assert_eq!(store.meta("lost").unwrap(), None);
        store.put_meta("kept", vec![1]).wait().unwrap();
    }
}
