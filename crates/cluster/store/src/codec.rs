//! Encoding of records: one version byte, then postcard. Keys are not records; see `key`.
//!
//! The fields of a released record never change. It grows by [numbered fields](crate::numbered), and a value that sets one has the
//! next version byte.

use fleet_core::encoding::{CodecError, Format};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Error;
use crate::numbered::{Additions, Extended, Extensible, Restored};

/// A value that can be stored.
pub trait Record: Clone + Serialize + DeserializeOwned {
    /// Name of the record in errors.
    const NAME: &'static str;
    /// The version byte of its released encoding.
    const VERSION: u8 = 1;

    /// Exchanges the numbered fields of its parts with their places in `additions`. Most records have none.
    fn swap_additions(&mut self, _additions: &mut Additions) {}
}

impl<R: Record> Extensible for R {
    fn swap_additions(&mut self, additions: &mut Additions) {
        Record::swap_additions(self, additions);
    }
}

/// An index row has only a key.
impl Record for () {
    const NAME: &'static str = "index row";
}

const fn released<R: Record>() -> Format {
    Format::exact(R::NAME, R::VERSION)
}

const fn extended<R: Record>() -> Format {
    Format::exact(R::NAME, R::VERSION + 1)
}

fn corrupt<R: Record>(error: CodecError) -> Error {
    Error::corrupt(R::NAME, error.problem.to_string())
}

/// `record` as stored bytes.
pub fn encode<R: Record>(record: &R) -> Result<Vec<u8>, Error> {
    released::<R>()
        .encode(record)
        .or_else(|_| extended::<R>().encode(&Extended::of(record.clone())))
        .map_err(corrupt::<R>)
}

/// The record in `bytes`, in either encoding.
pub fn decode<R: Record>(bytes: &[u8]) -> Result<R, Error> {
    let record = match extended::<R>().is_format_of(bytes) {
        true => extended::<R>().decode(bytes).map(|Restored(record)| record),
        false => released::<R>().decode(bytes),
    };
    record.map_err(corrupt::<R>)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{Queue, QueueCounters};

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
        for bytes in [unknown_field, unknown_place] {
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
}
