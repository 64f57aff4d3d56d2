//! The free space on the store's disk, and the check that a reserve of it is left.

use std::time::{Duration, Instant};

use fleet_os::disk;
use parking_lot::Mutex;

use crate::{Error, Store};

/// How long a measurement shows that there is enough space. Every submit asks, and a measurement is a system call.
const VALID_FOR: Duration = Duration::from_millis(10);

/// The time of the last measurement, and the free bytes.
#[derive(Debug, Default)]
pub(crate) struct FreeSpace(Mutex<Option<(Instant, u64)>>);

impl FreeSpace {
    /// The free bytes. Fewer than `reserve` always come from a new measurement.
    fn recent(
        &self,
        reserve: u64,
        now: Instant,
        measure: impl FnOnce() -> Result<Option<u64>, Error>,
    ) -> Result<Option<u64>, Error> {
        let last = *self.0.lock();
        if let Some((_, free)) = last.filter(|(at, free)| *free >= reserve && now < *at + VALID_FOR) {
            return Ok(Some(free));
        }
        let free = measure()?;
        *self.0.lock() = free.map(|free| (now, free));
        Ok(free)
    }
}

impl Store {
    /// Free bytes on the file system of the store; `None` in memory.
    pub fn free_bytes(&self) -> Result<Option<u64>, Error> {
        let Some(path) = self.path() else { return Ok(None) };
        let space = disk::space(disk::folder_of(path));
        space.map(|space| Some(space.free)).map_err(|error| Error::io("measure the free space of the store", error))
    }

    /// Whether fewer than `reserve_bytes` are free, so that new work must be refused.
    pub fn is_below_reserve(&self, reserve_bytes: u64) -> Result<bool, Error> {
        Ok(self.recent_free_bytes(reserve_bytes)?.is_some_and(|free| free < reserve_bytes))
    }

    /// Like [`Self::free_bytes`], for frequent calls. A result of at least `reserve_bytes` may be a few milliseconds old.
    pub fn recent_free_bytes(&self, reserve_bytes: u64) -> Result<Option<u64>, Error> {
        self.free_space().recent(reserve_bytes, Instant::now(), || self.free_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserve_is_measured_on_the_file_system_of_the_store() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(&folder.path().join("fleet.redb")).unwrap();
        assert!(!store.is_below_reserve(1).unwrap());
        assert!(store.is_below_reserve(u64::MAX).unwrap());
    }

    #[test]
    fn only_a_recent_measurement_with_enough_space_is_used_again() {
        let (space, start) = (FreeSpace::default(), Instant::now());
        let is_below = |after, free| space.recent(100, start + after, || Ok(Some(free))).unwrap() < Some(100);
        assert!(!is_below(Duration::ZERO, 100));
        assert!(!is_below(VALID_FOR / 2, 99), "the disk is not measured again");
        assert!(is_below(VALID_FOR, 99));
        assert!(is_below(VALID_FOR, 99), "the disk is still too full");
        assert!(!is_below(VALID_FOR, 100), "freed space counts at once");
    }
}
