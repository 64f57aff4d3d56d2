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
    content.resize(SECOND_NAME_AT, FILLER);
    content.extend_from_within(..);
    content.extend(rows.iter().zip(STARTS).flat_map(|(rows, start)| record(&ROUND, start, rows)));
    content.extend(record(&[6; 32], content.len(), b"old"));
    (rows, content)
}

/// The rows of the records in `content`, or its damage.
fn read<'a>(content: &'a [u8], round: &Round) -> Result<Vec<&'a [u8]>, &'static str> {
    let Records { whole, damage } = records(content, round);
    damage.map_or(Ok(whole), Err)
}

#[test]
fn torn_write_loses_only_its_own_record() {
    let (rows, content) = file();
    assert_eq!(read(&content, &ROUND).unwrap(), rows);
    for written in 0..0b11111 {
        let mut torn = content[..STARTS[2]].to_vec();
        for block in (0..5).filter(|block| written & (1 << block) == 0) {
            torn[STARTS[1] + block * BLOCK_BYTES..][..BLOCK_BYTES].fill(9);
        }
        let has_half = written & 0b00111 == 0b00111 || written & 0b11100 == 0b11100;
        assert_eq!(read(&torn, &ROUND).unwrap(), rows[..1 + usize::from(has_half)], "written blocks: {written:05b}");
    }
}

#[test]
fn flipped_bit_loses_no_record() {
    let (rows, content) = file();
    for position in (0..content.len()).filter(|position| position % 2_048 < 100 || position % 97 == 0) {
        let mut flipped = content.clone();
        flipped[position] ^= 1 << (position % 8);
        assert_eq!(read(&flipped, &ROUND).unwrap(), rows, "byte {position}");
    }
}

#[test]
fn lost_block_and_file_of_another_opening_are_refused() {
    let (_, content) = file();
    for block in [0, STARTS[0]] {
        let mut damaged = content.clone();
        damaged[block..][..BLOCK_BYTES].fill(0);
        assert!(read(&damaged, &ROUND).is_err(), "block at {block}");
    }
    assert!(read(&content, &[8; 32]).is_err());
}

#[test]
fn zeroed_last_records_are_refused() {
    let (_, content) = file();
    for start in STARTS.into_iter().chain([STARTS[1] + 512, STARTS[1] + BLOCK_BYTES]) {
        let mut zeroed = content.clone();
        zeroed[start..].fill(0);
        assert_eq!(read(&zeroed, &ROUND), Err("was overwritten with zeroes"), "from {start}");
    }
}

#[test]
fn file_of_an_earlier_release_may_end_with_zeroes() {
    let (rows, mut content) = file();
    content[OPENING_BYTES..BLOCK_BYTES].fill(0);
    content[STARTS[2]..].fill(0);
    assert_eq!(read(&content, &ROUND).unwrap(), rows[..2]);
}

#[test]
fn no_record_has_a_block_of_zeroes() {
    for before in (1..2 * BLOCK_BYTES).step_by(199) {
        for zeroes in (0..2 * BLOCK_BYTES).step_by(251) {
            let rows = Rows([vec![1; before], vec![0; zeroes]].concat());
            let has_block = record(&ROUND, BLOCK_BYTES, &rows.0).chunks(BLOCK_BYTES).any(is_zeroes);
            assert!(rows.has_many_zeroes() || !has_block, "{zeroes} zeroes after {before} bytes");
        }
    }
}

#[test]
fn zeroes_in_an_entry_of_an_earlier_round_are_no_damage() {
    let disk = MemoryDisk::new();
    let store = open_with_schema(&disk, SCHEMA_VERSION);
    append(&store, 0, vec![0; 3 * BLOCK_BYTES]).unwrap();
    store.put_meta("checkpoint", Vec::new()).wait().unwrap();
    append(&store, 1, vec![1]).unwrap();

    assert_eq!(log(&disk.lose_power().open().unwrap()), [vec![0; 3 * BLOCK_BYTES], vec![1]]);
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

#[test]
fn accepted_loss_keeps_the_checkpoint_and_has_its_own_name() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(&folder.path().join("fleet.redb")).unwrap();
    append(&store, 0, vec![1]).unwrap();
    store.raise_schema(SCHEMA_MIN).wait().unwrap();
    let copy = |name: &str| {
        let path = folder.path().join(name);
        std::fs::copy(folder.path().join("fleet.redb"), &path).unwrap();
        path
    };
    let name_of_loss = |path: &std::path::Path| {
        let mut name = None;
        let refused = Store::open_deciding(path, 1 << 20, |lost| {
            name = Some(lost.name());
            Ok(None)
        });
        assert!(matches!(refused, Err(Error::EntriesLost(_))), "{refused:?}");
        name.unwrap()
    };

    let first = copy("first.redb");
    store.put_meta("checkpoint", Vec::new()).wait().unwrap();
    let name = name_of_loss(&first);
    assert_eq!(name_of_loss(&first), name);
    assert_ne!(name_of_loss(&copy("second.redb")), name);

    let accepted = Store::open_deciding(&first, 1 << 20, |_| Ok(Some(vec![("mark".to_owned(), vec![7])]))).unwrap();
    assert_eq!((log(&accepted), accepted.meta("mark").unwrap()), (vec![vec![1]], Some(vec![7])));
}
