//! Encoding of records: one version byte, then postcard. Keys are not records; see `key`.
//!
//! The fields of a released record never change. It grows by [numbered fields](crate::numbered), and a value that sets one has the
//! next version byte.

use fleet_core::encoding::{CodecError, Format};
use fleet_core::{JobId, SessionId, Timestamp};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::numbered::{Additions, Extended, Extensible, Numbered, NumberedRecord, Restored};
use crate::{BlobUse, Content, Error};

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

impl Record for JobId {
    const NAME: &'static str = "job id";
}

impl Record for SessionId {
    const NAME: &'static str = "session";
}

impl Record for Timestamp {
    const NAME: &'static str = "time";
}

impl Record for Content {
    const NAME: &'static str = "content";
}

impl Record for BlobUse {
    const NAME: &'static str = "blob use";
}

impl<Fields: NumberedRecord> Record for Numbered<Fields> {
    const NAME: &'static str = Fields::NAME;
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
