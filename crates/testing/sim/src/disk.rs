//! A disk that stores records in order. A power loss drops unsynced records and may tear the last one. A bit may flip,
//! and the disk may be full. Records are values; a checksum per record is assumed.

use std::fmt;

use crate::Random;

/// State of a record on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Condition {
    Whole,
    /// The power failed during its write.
    Torn,
    /// A bit flipped.
    Damaged,
}

/// A disk.
#[derive(Clone, Debug)]
pub struct Disk<R> {
    records: Vec<(R, Condition)>,
    synced: usize,
    /// Whether writes fail because the disk is full.
    pub is_full: bool,
}

/// Why a read or write failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskError {
    /// The disk is full.
    Full,
    /// The checksum of a synced record is wrong.
    Damaged,
}

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Full => "the disk is full",
            Self::Damaged => "the disk is damaged",
        })
    }
}

impl<R> Default for Disk<R> {
    fn default() -> Self {
        Self { records: Vec::new(), synced: 0, is_full: false }
    }
}

impl<R: Clone> Disk<R> {
    /// Writes a record. It is durable only after the next [`Self::sync`].
    ///
    /// # Errors
    /// [`DiskError::Full`]; nothing is written.
    pub fn write(&mut self, record: R) -> Result<(), DiskError> {
        if self.is_full {
            return Err(DiskError::Full);
        }
        self.records.push((record, Condition::Whole));
        Ok(())
    }

    /// Makes all written records durable.
    pub fn sync(&mut self) {
        self.synced = self.records.len();
    }

    /// Power loss: a prefix of the unsynced records survives, and the next one may be torn.
    pub fn lose_power(&mut self, random: &mut Random) {
        let unsynced = self.records.len() - self.synced;
        let kept = self.synced + random.below(unsynced + 1);
        let is_torn = kept < self.records.len() && random.chance(50);
        self.records.truncate(kept + usize::from(is_torn));
        if is_torn && let Some((_, condition)) = self.records.last_mut() {
            *condition = Condition::Torn;
        }
    }

    /// Flips a bit of a random synced record, if there is one.
    pub fn flip_a_bit(&mut self, random: &mut Random) {
        let place = random.below(self.synced);
        if let Some((_, condition)) = self.records.get_mut(place) {
            *condition = Condition::Damaged;
        }
    }

    /// All records, as read by a starting process. A torn write at the end counts as not written.
    ///
    /// # Errors
    /// [`DiskError::Damaged`].
    pub fn open(&mut self) -> Result<Vec<R>, DiskError> {
        self.records.retain(|(_, condition)| *condition != Condition::Torn);
        if self.records.iter().any(|(_, condition)| *condition == Condition::Damaged) {
            return Err(DiskError::Damaged);
        }
        self.synced = self.records.len();
        Ok(self.records.iter().map(|(record, _)| record.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn synced_records_survive_and_a_prefix_of_the_rest() {
        let mut lengths = Vec::new();
        for seed in 0..50 {
            let mut disk = Disk::default();
            disk.write(1).expect("there is room");
            disk.sync();
            (2..5).for_each(|record| disk.write(record).expect("there is room"));
            disk.lose_power(&mut Random::new(seed));
            let kept = disk.open().expect("nothing is damaged");
            assert_eq!(kept, (1..=kept.len()).collect::<Vec<_>>());
            lengths.push(kept.len());
        }
        lengths.sort_unstable();
        lengths.dedup();
        assert_eq!(lengths, [1, 2, 3, 4]);
    }

    #[test]
    fn damage_and_full_disk_are_reported() {
        let mut disk = Disk::default();
        disk.write(1).expect("there is room");
        disk.sync();
        disk.is_full = true;
        assert_eq!(disk.write(2), Err(DiskError::Full));
        disk.flip_a_bit(&mut Random::new(1));
        assert_eq!(disk.open(), Err(DiskError::Damaged));
    }
}
