//! Encoding of records: one version byte, then postcard. Keys are not records; see `key`.
//!
//! A released record never changes its shape. postcard is not self-describing, so even an additional field needs a new
//! version and a `migrate` that reads the old ones.

use fleet_core::encoding::{Format, Problem};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Error;

/// A value that can be stored.
pub trait Record: Serialize + DeserializeOwned {
    /// Name of the record in errors.
    const NAME: &'static str;
    /// Version that is written, from 1.
    const VERSION: u8 = 1;

    /// Reads `body`, which an older `version` wrote.
    fn migrate(version: u8, body: &[u8]) -> Result<Self, Error> {
        let _ = body;
        Err(Error::corrupt(Self::NAME, format!("version {version} is not known")))
    }
}

/// An index row has only a key.
impl Record for () {
    const NAME: &'static str = "index row";
}

/// `record` as stored bytes.
pub fn encode<R: Record>(record: &R) -> Result<Vec<u8>, Error> {
    Format::exact(R::NAME, R::VERSION)
        .encode(record)
        .map_err(|error| Error::corrupt(R::NAME, error.problem.to_string()))
}

/// The record in `bytes`, in any version that this program knows.
pub fn decode<R: Record>(bytes: &[u8]) -> Result<R, Error> {
    Format::exact(R::NAME, R::VERSION).decode(bytes).or_else(|error| match error.problem {
        Problem::UnknownVersion(version) => R::migrate(version, &bytes[1..]),
        problem => Err(Error::corrupt(R::NAME, problem.to_string())),
    })
}

#[cfg(test)]
mod tests {
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Grown {
        name: String,
        count: u32,
    }

    impl Record for Grown {
        const NAME: &'static str = "grown";
        const VERSION: u8 = 2;

        fn migrate(version: u8, body: &[u8]) -> Result<Self, Error> {
            match version {
                1 => postcard::from_bytes(body)
                    .map(|name| Self { name, count: 0 })
                    .map_err(|error| Error::corrupt(Self::NAME, error.to_string())),
                _ => Err(Error::corrupt(Self::NAME, format!("version {version} is not known"))),
            }
        }
    }

    #[test]
    fn records_survive_a_round_trip() {
        let record = Grown { name: "a".to_owned(), count: 7 };
        assert_eq!(encode(&record).unwrap(), [2, 1, b'a', 7]);
        assert_eq!(decode::<Grown>(&encode(&record).unwrap()).unwrap(), record);
    }

    #[test]
    fn old_versions_are_migrated_and_unknown_ones_refused() {
        let mut old = vec![1];
        old.extend(postcard::to_allocvec("a").unwrap());
        assert_eq!(decode::<Grown>(&old).unwrap(), Grown { name: "a".to_owned(), count: 0 });
        old[0] = 3;
        assert_eq!(decode::<Grown>(&old).unwrap_err().to_string(), "decode grown: version 3 is not known");
    }

    #[test]
    fn damaged_records_are_refused() {
        let mut bytes = encode(&Grown { name: "a".to_owned(), count: 7 }).unwrap();
        bytes.push(0);
        assert!(decode::<Grown>(&bytes).unwrap_err().to_string().contains("1 bytes too many"));
        assert!(decode::<Grown>(&[]).is_err());
    }
}
