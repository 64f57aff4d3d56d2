//! The write-ahead file: it makes new log entries durable with one small write.
//!
//! A synced commit of the database writes every changed page, which is a hundred times the size of a typical entry. So the
//! writer commits entries without a sync, and syncs a copy of their rows here. The next synced commit, a *checkpoint*, makes
//! these copies unnecessary, and the file is then used again from its beginning.
//!
//! The time between two checkpoints is a *round* with a random name. The database has the name of the current round, and each
//! record has the name of its own. Opening the store copies the records of the current round into the database. A store that
//! was closed has no round, and does not need this file.
//!
//! Both halves of the first block name the *opening* of the store, which is also the first half of each round's name. So the
//! file of another node or of an earlier start is refused.
//!
//! A record starts at a block, so a torn write cannot damage an earlier one. It has two equal halves, each
//! `digest ‖ round ‖ start ‖ length ‖ rows`. So a flipped bit loses nothing, also in the last record, where damage looks like a
//! torn write.
//!
//! No block consists of zeroes: unused ones have a filler, and rows with many zeroes in a row get a checkpoint instead of a
//! record. So zeroes after the last record are damage, and not the end of the round. Earlier releases filled the file with
//! zeroes; their files name the opening only once.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::Path;

use fleet_core::{Digest, NodeId};
use fleet_os::{disk, private};
use redb::{Database, StorageBackend};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::database::{self, Tables};
use crate::lost_entries::{Decide, LostEntries};

/// Size of the file, bytes. It never changes, so a sync has no metadata to write.
pub(crate) const FILE_BYTES: usize = 4 * 1024 * 1024;
/// The unit in which disks and the operating system write.
const BLOCK_BYTES: usize = 4_096;
/// Programs that know only an earlier schema would ignore the file, and lose its entries.
const SCHEMA_MIN: u32 = 18;
/// Meta row with the name of the current round.
const ROUND_ROW: &str = "write_ahead_round";
const DIGEST_BYTES: usize = 32;
const HEAD_BYTES: usize = DIGEST_BYTES + size_of::<Round>() + 2 * size_of::<u32>();
const OPENING_BYTES: usize = 16;
/// The position of the second copy of the opening's name.
const SECOND_NAME_AT: usize = BLOCK_BYTES / 2;
/// The content of unused blocks.
const FILLER: u8 = 0xA5;

/// The name of a round. Nobody can guess it, so the content of an entry cannot imitate a record.
type Round = [u8; 2 * OPENING_BYTES];

/// The tables whose rows the file can have.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum LogTable {
    Entries,
    Facts,
}

/// The encoded rows that are neither in the file nor in a synced commit.
#[derive(Debug, Default)]
pub(crate) struct Rows(Vec<u8>);

impl Rows {
    pub(crate) fn push(&mut self, table: LogTable, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let encoded = postcard::serialize_with_flavor(&(table, Whole(key), Whole(value)), std::mem::take(&mut self.0));
        self.0 = encoded.map_err(|error| Error::io("encode a row of the log", io::Error::other(error)))?;
        Ok(())
    }

    /// Whether their record could have a block of zeroes. Its padding is shorter than half a block, so the rows would need
    /// more than half a block of zeroes, and one of their quarters of a block would be among them.
    fn has_many_zeroes(&self) -> bool {
        self.0.chunks(BLOCK_BYTES / 4).any(|chunk| chunk.len() == BLOCK_BYTES / 4 && is_zeroes(chunk))
    }
}

/// Bytes that are encoded at once, not one by one.
struct Whole<'a>(&'a [u8]);

impl Serialize for Whole<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

/// The file, and the position in the current round.
#[derive(Debug)]
pub(crate) struct WriteAhead {
    file: Box<dyn StorageBackend>,
    capacity: usize,
    round: Option<Round>,
    next: usize,
    pub(crate) rows: Rows,
}

impl WriteAhead {
    /// Copies the rows that a crash has left only in `file` into `database`, and ends their round. If some may be lost,
    /// `decide` must accept that; otherwise both files stay as they are.
    pub(crate) fn recover(
        database: &Database,
        file: Box<dyn StorageBackend>,
        capacity: usize,
        decide: Decide<'_>,
    ) -> Result<Self, Error> {
        let ahead = Self { file, capacity, round: None, next: BLOCK_BYTES, rows: Rows::default() };
        let Some(round) = database::read_meta(database, ROUND_ROW)? else { return Ok(ahead) };

        let unreadable = |error| Error::io("read the write-ahead file", error);
        let length = ahead.file.len().map_err(unreadable)?;
        let mut content = vec![0; usize::try_from(length).map_or(capacity, |length| length.min(capacity))];
        ahead.file.read(0, &mut content).map_err(unreadable)?;
        let Records { whole, damage } = records(&content, &round);
        let damage = if length == capacity as u64 { damage } else { Some("is missing or incomplete") };
        let facts = match damage {
            Some(problem) => decide(&LostEntries::new(database, &round))?.ok_or(Error::EntriesLost(problem))?,
            None => Vec::new(),
        };

        let operation = "recover the log";
        let transaction = database.begin_write().map_err(|error| Error::database(operation, error))?;
        let mut copies = Rows::default();
        let mut tables = Tables::new(&transaction, &mut copies);
        for (name, value) in facts {
            database::write_meta_row(&mut tables.meta()?, &name, &value)?;
        }
        for mut rows in whole {
            while !rows.is_empty() {
                let ((table, key, value), rest) = postcard::take_from_bytes(rows)
                    .map_err(|error| Error::corrupt("row of the write-ahead file", error.to_string()))?;
                tables.put_logged(table, key, value)?;
                rows = rest;
            }
        }
        end_round(&tables)?;
        drop(tables);
        transaction.commit().map_err(|error| Error::database(operation, error))?;
        Ok(ahead)
    }

    /// Whether the database names a round.
    pub(crate) fn has_round(&self) -> bool {
        self.round.is_some()
    }

    /// Whether [`Self::sync_rows`] is possible. Otherwise the rows need a checkpoint.
    pub(crate) fn has_room(&self) -> bool {
        self.has_round() && self.next + record_bytes(&self.rows.0) <= self.capacity && !self.rows.has_many_zeroes()
    }

    /// Makes the rows durable.
    pub(crate) fn sync_rows(&mut self) -> Result<(), Error> {
        let round = self.round.filter(|_| self.has_room()).ok_or(Error::Refused("the write-ahead file is full"))?;
        let record = record(&round, self.next, &self.rows.0);
        let written = self.file.write(self.next as u64, &record).and_then(|()| self.file.sync_data());
        written.map_err(|error| Error::io("write to the write-ahead file", error))?;
        self.next += record.len();
        self.rows.0.clear();
        Ok(())
    }

    /// Ends the round in `tables`, which belong to a checkpoint. With `continues`, the next round begins if the schema allows
    /// it. If the checkpoint fails, this value must not be used again.
    pub(crate) fn checkpoint(&mut self, tables: &Tables<'_>, continues: bool) -> Result<(), Error> {
        (self.next, self.rows) = (BLOCK_BYTES, Rows::default());
        if !continues || database::written_schema(&tables.meta()?)? < SCHEMA_MIN {
            return self.round.take().map_or(Ok(()), |_| end_round(tables));
        }
        let mut round = match self.round {
            Some(round) => round,
            None => self.prepare().map_err(|error| Error::io("create the write-ahead file", error))?,
        };
        round[OPENING_BYTES..].copy_from_slice(NodeId::generate().as_bytes());
        database::write_meta_row(&mut tables.meta()?, ROUND_ROW, self.round.insert(round))
    }

    /// Names a new opening in the file, and returns the first half of its rounds. It writes all blocks once, because the
    /// first write to a block that is only reserved would also change metadata.
    fn prepare(&self) -> io::Result<Round> {
        let mut round = Round::default();
        round[..OPENING_BYTES].copy_from_slice(NodeId::generate().as_bytes());
        self.file.set_len(self.capacity as u64)?;
        for start in (0..self.capacity as u64).step_by(BLOCK_BYTES) {
            self.file.write(start, &[FILLER; BLOCK_BYTES])?;
        }
        for position in [0, SECOND_NAME_AT] {
            self.file.write(position as u64, &round[..OPENING_BYTES])?;
        }
        self.file.sync_data()?;
        Ok(round)
    }
}

fn end_round(tables: &Tables<'_>) -> Result<(), Error> {
    let removed = tables.meta()?.remove(ROUND_ROW).map(drop);
    removed.map_err(|error| Error::database("end a round of the write-ahead file", error))
}

fn is_zeroes(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// The size of the record with `rows`: whole blocks.
fn record_bytes(rows: &[u8]) -> usize {
    (2 * (HEAD_BYTES + rows.len())).next_multiple_of(BLOCK_BYTES)
}

/// The record with `rows` for the position `start`.
fn record(round: &Round, start: usize, rows: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(record_bytes(rows));
    record.resize(DIGEST_BYTES, 0);
    record.extend_from_slice(round);
    for number in [start, rows.len()] {
        record.extend_from_slice(&u32::try_from(number).unwrap_or(u32::MAX).to_be_bytes());
    }
    record.extend_from_slice(rows);
    let digest = Digest::of(&record[DIGEST_BYTES..]);
    record[..DIGEST_BYTES].copy_from_slice(&digest.0);
    record.resize(record_bytes(rows) / 2, 0);
    record.extend_from_within(..);
    record
}

/// The start and the rows of the record of `round` that has a whole half at the beginning of `bytes`.
fn half<'a>(bytes: &'a [u8], round: &[u8]) -> Option<(usize, &'a [u8])> {
    let number = |bytes: &[u8; 4]| usize::try_from(u32::from_be_bytes(*bytes)).ok();
    let (digest, covered) = bytes.split_at_checked(DIGEST_BYTES)?;
    let (start, rest) = covered.strip_prefix(round)?.split_first_chunk()?;
    let (length, rest) = rest.split_first_chunk()?;
    let rows = rest.get(..number(length)?)?;
    let covered = covered.get(..HEAD_BYTES - DIGEST_BYTES + rows.len())?;
    (Digest::of(covered).0 == digest).then_some((number(start)?, rows))
}

/// What the file has of one round.
#[derive(Debug, PartialEq, Eq)]
struct Records<'a> {
    /// The rows of each record before the first gap, in order.
    whole: Vec<&'a [u8]>,
    /// The reason why acknowledged records may have followed them.
    damage: Option<&'static str>,
}

/// The records of `round`.
///
/// A last record without a whole half is taken for a torn write, which was never acknowledged, unless a block of zeroes
/// follows. One with a successor was acknowledged, because a record is written only after the sync of the one before.
fn records<'a>(content: &'a [u8], round: &[u8]) -> Records<'a> {
    let halves = (BLOCK_BYTES..content.len()).step_by(BLOCK_BYTES / 2);
    let mut by_start: BTreeMap<_, _> = halves.filter_map(|at| half(&content[at..], round)).collect();
    let mut whole = Vec::new();
    let mut next = BLOCK_BYTES;
    while let Some(rows) = by_start.remove(&next) {
        whole.push(rows);
        next += record_bytes(rows);
    }

    let names_opening = |at: usize| content.get(at..at + OPENING_BYTES) == round.get(..OPENING_BYTES);
    let has_filler = names_opening(SECOND_NAME_AT);
    let damage = if !names_opening(0) && !names_opening(SECOND_NAME_AT) {
        Some("is damaged, or belongs to another node or an earlier start")
    } else if !by_start.is_empty() {
        Some("is damaged")
    } else if has_filler
        && content.as_chunks::<BLOCK_BYTES>().0.iter().skip(next / BLOCK_BYTES).any(|block| is_zeroes(block))
    {
        Some("was overwritten with zeroes")
    } else {
        None
    };
    Records { whole, damage }
}

#[cfg(test)]
#[path = "write_ahead_tests.rs"]
mod tests;

/// Opens the file at `path`. A missing one is created durably, and only its owner can read it.
pub(crate) fn open_file(path: &Path) -> io::Result<File> {
    let file = private::open(path, File::options().read(true).write(true))?;
    if file.metadata()?.len() == 0 {
        disk::sync_dir(disk::folder_of(path))?;
    }
    Ok(file)
}
