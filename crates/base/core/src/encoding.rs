//! The encoding of stored records and of messages between nodes: one version byte, then the value in postcard.
//!
//! postcard has no field names and numbers the variants of an enum. So a new variant goes at the end, and any other
//! change of a released type needs a new version. Records and commands grow by numbered fields instead: see `store/numbered`.

use std::convert::Infallible;
use std::fmt;

use postcard::{DeserializerError, SerializerError, UnexpectedEnd};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{Error, ErrorKind};

/// Most encoded values fit into this number of bytes.
const TYPICAL_BYTES: usize = 128;

/// One version of a kind of records or messages.
#[derive(Clone, Copy, Debug)]
pub struct Format {
    name: &'static str,
    version: u8,
    is_exact: bool,
}

impl Format {
    /// A format that refuses bytes after the value. Errors call the value `name`.
    pub const fn exact(name: &'static str, version: u8) -> Self {
        Self { name, version, is_exact: true }
    }

    /// A format that ignores bytes after the value. Errors call the value `name`.
    pub const fn extensible(name: &'static str, version: u8) -> Self {
        Self { name, version, is_exact: false }
    }

    /// The version byte, followed by `value`.
    pub fn encode<T: Serialize + ?Sized>(self, value: &T) -> Result<Vec<u8>, CodecError> {
        let mut bytes = Vec::with_capacity(TYPICAL_BYTES);
        bytes.push(self.version);
        postcard::serialize_with_flavor(value, bytes).map_err(|error| self.error(Problem::Unencodable(error)))
    }

    /// Whether `bytes` begin with this version.
    pub fn is_format_of(self, bytes: &[u8]) -> bool {
        bytes.first() == Some(&self.version)
    }

    /// The value in `bytes`, which must have this version.
    pub fn decode<T: DeserializeOwned>(self, bytes: &[u8]) -> Result<T, CodecError> {
        Err(self.error(match bytes.split_first() {
            None => Problem::Empty,
            Some((&version, _)) if version != self.version => Problem::UnknownVersion(version),
            Some((_, body)) => match postcard::take_from_bytes(body) {
                Ok((value, rest)) if rest.is_empty() || !self.is_exact => return Ok(value),
                Ok((_, rest)) => Problem::Trailing(rest.len()),
                Err(error) => Problem::Damaged(error),
            },
        }))
    }

    fn error(self, problem: Problem) -> CodecError {
        CodecError { name: self.name, problem }
    }
}

/// A value cannot be encoded or decoded.
#[derive(Debug)]
pub struct CodecError {
    name: &'static str,
    /// The reason.
    pub problem: Problem,
}

/// The reason of a [`CodecError`].
#[derive(Debug)]
pub enum Problem {
    /// There is no version byte.
    Empty,
    /// The bytes have this other version.
    UnknownVersion(u8),
    /// The bytes after the version are not a value of the type.
    Damaged(DeserializerError<UnexpectedEnd, Infallible>),
    /// This number of bytes follows the value.
    Trailing(usize),
    /// postcard cannot encode the value.
    Unencodable(SerializerError<Infallible, Infallible>),
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("no version byte"),
            Self::UnknownVersion(version) => write!(f, "version {version} is not known"),
            Self::Trailing(count) => write!(f, "{count} bytes too many"),
            Self::Damaged(error) => write!(f, "{error}"),
            Self::Unencodable(error) => write!(f, "{error}"),
        }
    }
}

impl fmt::Display for CodecError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = if matches!(self.problem, Problem::Unencodable(_)) { "encode" } else { "decode" };
        write!(f, "{action} {}: {}", self.name, self.problem)
    }
}

impl std::error::Error for CodecError {}

impl From<CodecError> for Error {
    fn from(error: CodecError) -> Self {
        let kind = match error.problem {
            Problem::Empty | Problem::Damaged(_) | Problem::Trailing(_) => ErrorKind::InvalidInput,
            Problem::UnknownVersion(_) => ErrorKind::Unsupported,
            Problem::Unencodable(_) => ErrorKind::Internal,
        };
        Self::new(kind, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXACT: Format = Format::exact("a pair", 2);
    const EXTENSIBLE: Format = Format::extensible("a pair", 2);
    /// The version, 300 as a variable-length integer, and the text `ab` after its length.
    const PAIR: [u8; 6] = [2, 0xac, 0x02, 2, b'a', b'b'];

    type Pair = (u32, String);

    #[test]
    fn version_byte_precedes_the_value() {
        for format in [EXACT, EXTENSIBLE] {
            assert_eq!(format.encode(&(300_u32, "ab")).unwrap(), PAIR);
            assert_eq!(format.decode::<Pair>(&PAIR).unwrap(), (300, "ab".to_owned()));
        }
    }

    #[test]
    fn only_an_exact_format_refuses_further_bytes() {
        let longer = [PAIR.as_slice(), &[7, 7]].concat();
        assert_eq!(EXTENSIBLE.decode::<Pair>(&longer).unwrap(), (300, "ab".to_owned()));
        let error = Error::from(EXACT.decode::<Pair>(&longer).unwrap_err());
        assert_eq!((error.kind, error.message.as_str()), (ErrorKind::InvalidInput, "decode a pair: 2 bytes too many"));
    }

    #[test]
    fn other_version_is_unsupported_and_damage_is_invalid() {
        for format in [EXACT, EXTENSIBLE] {
            let refusal = |bytes: &[u8]| Error::from(format.decode::<Pair>(bytes).unwrap_err());
            let other = refusal(&[1, 0, 0]);
            assert_eq!(other.kind, ErrorKind::Unsupported);
            assert_eq!(other.message, "decode a pair: version 1 is not known");
            for length in 0..PAIR.len() {
                assert_eq!(refusal(&PAIR[..length]).kind, ErrorKind::InvalidInput, "{length} bytes");
            }
        }
    }
}
