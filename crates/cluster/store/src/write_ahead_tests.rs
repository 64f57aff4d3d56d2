use std::sync::mpsc::sync_channel;

use bytes::Bytes;
use fleet_core::GroupId;

use super::*;
use crate::{LogFact, MemoryDisk, SCHEMA_VERSION, Store};

const GROUP: GroupId = GroupId::from_bytes([1; 16]);
const ROUND: Round = [7; 32];

fn append(store: &Store, index: u64, entry: Vec<u8>) -> Result<(), Error> {
    let (sender, receiver) = sync_channel(1);
    store.append_log(GROUP, vec![(index, Bytes::from(entry))], move |result| sender.send(result).unwrap());
    receiver.recv().unwrap()
}

fn log(store: &Store) -> Vec<Vec<u8>> {
    store.read_log(GROUP, 0..u64::MAX, usize::MAX).unwrap().iter().map(|entry| entry.to_vec()).collect()
}

fn open_with_schema(disk: &MemoryDisk, schema: u32) -> Store {
    let store = disk.open().unwrap();
    store.raise_schema(schema).wait().unwrap();
    store
}

/// The starts of three records, of one, five and one block.
const STARTS: [usize; 3] = [BLOCK_BYTES, 2 * BLOCK_BYTES, 7 * BLOCK_BYTES];

/// The rows of these records, and a file with them and then a block of an earlier round.
fn file() -> (Vec<Vec<u8>>, Vec<u8>) {
    let rows = vec![vec![1; 10], vec![2; 2 * BLOCK_BYTES], vec![3; 100]];
    let mut content = ROUND[..OPENING_BYTES].to_vec();
    content.resize(BLOCK_BYTES, 0);
    content.extend(rows.iter().zip(STARTS).flat_map(|(rows, start)| record(&ROUND, start, rows)));
    content.extend(record(&[6; 32], content.len(), b"old"));
    (rows, content)
}

#[test]
fn torn_write_loses_only_its_own_record() {
    let (rows, content) = file();
    assert_eq!(records(&content, &ROUND).unwrap(), rows);
    for written in 0..0b11111 {
        let mut torn = content[..STARTS[2]].to_vec();
        for block in (0..5).filter(|block| written & (1 << block) == 0) {
            torn[STARTS[1] + block * BLOCK_BYTES..][..BLOCK_BYTES].fill(9);
        }
        let has_half = written & 0b00111 == 0b00111 || written & 0b11100 == 0b11100;
        assert_eq!(records(&torn, &ROUND).unwrap(), rows[..1 + usize::from(has_half)], "written blocks: {written:05b}");
    }
}

#[test]
fn flipped_bit_loses_no_record() {
    let (rows, content) = file();
    for position in (OPENING_BYTES..content.len()).filter(|position| position % 2_048 < 100 || position % 97 == 0) {
        let mut flipped = content.clone();
        flipped[position] ^= 1 << (position % 8);
        assert_eq!(records(&flipped, &ROUND).unwrap(), rows, "byte {position}");
    }
}

#[test]
fn lost_block_and_file_of_another_opening_are_refused() {
    let (_, content) = file();
    for block in [0, STARTS[0]] {
        let mut damaged = content.clone();
        damaged[block..][..BLOCK_BYTES].fill(0);
        assert!(matches!(records(&damaged, &ROUND), Err(Error::EntriesLost(_))), "block at {block}");
    }
    assert!(matches!(records(&content, &[8; 32]), Err(Error::EntriesLost(_))));
}

#[test]
fn entries_of_all_sizes_survive_power_losses_in_any_round() {
    let (mut disk, mut expected) = (MemoryDisk::new(), Vec::new());
    for count in 1..40_u8 {
        let store = open_with_schema(&disk, SCHEMA_VERSION);
        assert_eq!(log(&store), expected);
        for number in 0..count {
            // The largest ones exceed the file of this disk.
            let entry = vec![count; [1, 100, 5_000, 100, 1, 20_000, 100, 70_000][usize::from(number % 8)]];
            append(&store, expected.len() as u64, entry.clone()).unwrap();
            expected.push(entry);
        }
        disk = disk.lose_power();
    }
    assert_eq!(log(&disk.open().unwrap()), expected);
}

#[test]
fn truncated_entries_do_not_return_from_an_earlier_round() {
    let disk = MemoryDisk::new();
    let store = open_with_schema(&disk, SCHEMA_VERSION);
    (0..5).try_for_each(|index| append(&store, index, vec![1])).unwrap();
    store.truncate_log(GROUP, 2).wait().unwrap();
    store.save_committed(GROUP, b"two".to_vec());
    append(&store, 2, vec![2]).unwrap();
    let store = disk.lose_power().open().unwrap();
    assert_eq!(log(&store), [[1], [1], [2]]);
    assert_eq!(store.log_fact(GROUP, LogFact::Committed).unwrap(), Some(b"two".to_vec()));
}

#[test]
fn entry_is_not_acknowledged_if_its_write_fails() {
    let disk = MemoryDisk::new();
    let store = open_with_schema(&disk, SCHEMA_VERSION);
    disk.set_failing(true);
    assert!(append(&store, 0, vec![1]).is_err());
    assert!(store.is_poisoned());
}

/// Opens a copy of only the database file of the store at `path`.
fn copy_of(path: &std::path::Path) -> Result<Vec<Vec<u8>>, Error> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::copy(path, folder.path().join("fleet.redb")).unwrap();
    Store::open(&folder.path().join("fleet.redb")).map(|store| log(&store))
}

#[test]
fn database_alone_is_either_whole_or_refused() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("fleet.redb");
    let store = Store::open(&path).unwrap();
    store.raise_schema(SCHEMA_MIN - 1).wait().unwrap();
    append(&store, 0, vec![1]).unwrap();
    assert_eq!(copy_of(&path).unwrap(), [[1]], "an earlier release may still open this file");
    store.raise_schema(SCHEMA_MIN).wait().unwrap();
    let refusal = copy_of(&path).unwrap_err().to_string();
    assert!(refusal.ends_with("its write-ahead file is missing or incomplete"), "{refusal}");
    append(&store, 1, vec![2]).unwrap();
    store.close();
    assert_eq!(copy_of(&path).unwrap(), [[1], [2]]);
}
