//! A queue with and without numbered fields, as bytes.

use fleet_model::queues::record::{Queue, QueueCounters};
use fleet_store::codec::{decode, encode};

/// The version byte, and the 20 fields of a queue without rules.
fn plain_queue(version: u8) -> Vec<u8> {
    [[version].as_slice(), &[0; 20]].concat()
}

#[test]
fn value_chooses_its_encoding() {
    let mut queue = Queue::default();
    assert_eq!(encode(&queue).unwrap(), plain_queue(1));

    queue.rules.added.example = 7;
    // The length of the additions, place 1 with its length, and field 15 with the value.
    let extended = [plain_queue(2).as_slice(), &[4, 0x0a, 2, 0x78, 7]].concat();
    assert_eq!(encode(&queue).unwrap(), extended);
    assert_eq!(decode::<Queue>(&extended).unwrap(), queue);

    queue.rules.added.example = 0;
    assert_eq!(encode(&queue).unwrap(), plain_queue(1));
}

#[test]
fn unknown_numbers_and_versions_are_refused() {
    let unknown_field = [plain_queue(2).as_slice(), &[6, 0x0a, 4, 0x70, 1, 0x78, 7]].concat();
    let unknown_place = [plain_queue(2).as_slice(), &[4, 0x7a, 2, 0x78, 7]].concat();
    let repeated_place = [plain_queue(2).as_slice(), &[8, 0x0a, 2, 0x78, 7, 0x0a, 2, 0x78, 8]].concat();
    for bytes in [unknown_field, unknown_place, repeated_place] {
        assert!(decode::<Queue>(&bytes).is_err(), "{bytes:?}");
    }

    let foreign_place = [[2].as_slice(), &[0; 12], &[4, 0x0a, 2, 0x78, 7]].concat();
    assert!(decode::<QueueCounters>(&foreign_place).is_err());
    assert_eq!(decode::<Queue>(&plain_queue(3)).unwrap_err().to_string(), "decode queue: version 3 is not known");
}

#[test]
fn damaged_records_are_refused() {
    let longer = [plain_queue(1), vec![0]].concat();
    assert!(decode::<Queue>(&longer).unwrap_err().to_string().contains("1 bytes too many"));
    assert!(decode::<Queue>(&[]).is_err());
}
