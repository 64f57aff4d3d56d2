//! The one rule for turning bytes into text: the byte order mark, else the stated encoding, else UTF-8. Pure.
//!
//! Nothing is guessed, because a file in a legacy code page does not say which one it has, and every guess gives wrong letters
//! for somebody. A byte that is not valid is an error, never a replacement character.

mod encoding;
mod stream;

use std::borrow::Cow;
use std::fmt;

pub use self::encoding::Encoding;
pub use self::stream::Transcoder;

/// Why bytes are not text. It contains no part of them, because they may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DecodeError {
    /// The line of the first byte that is not valid, from 1.
    pub line: usize,
    /// Its column, from 1, in characters.
    pub column: usize,
    /// What is wrong there.
    pub cause: Cause,
}

/// What is wrong with bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// Nothing states their encoding, and they are not UTF-8.
    Unstated,
    /// Nothing states their encoding, and they have a zero byte.
    Binary,
    /// They are not valid in the encoding of their mark or their label.
    Invalid(Encoding),
    /// They have the mark of UTF-32.
    Utf32,
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unstated => {
                formatter.write_str("not UTF-8 text, but probably a legacy code page such as Windows-1252")
            }
            Self::Binary => formatter.write_str("not UTF-8 text, but binary data, or UTF-16 without a byte order mark"),
            Self::Invalid(encoding) => write!(formatter, "incomplete or not valid {}", encoding.name()),
            Self::Utf32 => formatter.write_str("UTF-32, not UTF-8"),
        }
    }
}

/// For readers that take no encoding.
impl fmt::Display for DecodeError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "line {}, column {}: {}: save it as UTF-8", self.line, self.column, self.cause)
    }
}

impl std::error::Error for DecodeError {}

impl From<DecodeError> for std::io::Error {
    fn from(error: DecodeError) -> Self {
        Self::new(std::io::ErrorKind::InvalidData, error)
    }
}

impl DecodeError {
    fn after(decoded: &str, cause: Cause) -> Self {
        let line = decoded.bytes().filter(|byte| *byte == b'\n').count() + 1;
        let column = decoded.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
        Self { line, column, cause }
    }
}

/// The text of `bytes` without its byte order mark, and its encoding.
///
/// # Errors
/// If they are not valid in that encoding.
pub fn decode(bytes: &[u8], stated: Option<Encoding>) -> Result<(Cow<'_, str>, Encoding), DecodeError> {
    if matches!(bytes, [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..]) {
        return Err(DecodeError::after("", Cause::Utf32));
    }
    let (known, bytes) = Encoding::of_mark(bytes).map_or((stated, bytes), |(marked, rest)| (Some(marked), rest));
    let encoding = known.unwrap_or(Encoding::UTF_8);

    let decoded = encoding.decode(bytes);
    if known.is_none() && bytes.contains(&0) {
        let start = decoded.unwrap_or_else(Cow::Owned);
        return Err(DecodeError::after(start.split('\0').next().unwrap_or_default(), Cause::Binary));
    }
    let cause = known.map_or(Cause::Unstated, Cause::Invalid);
    decoded.map(|text| (text, encoding)).map_err(|start| DecodeError::after(&start, cause))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name: \"é 中 😀\"\r\nnext: line\r\n";

    fn utf16(mark: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
        format!("{mark}{TEXT}").encode_utf16().flat_map(unit).collect()
    }

    fn decoded(bytes: &[u8], label: Option<&str>) -> Result<String, DecodeError> {
        decode(bytes, label.map(|label| Encoding::named(label).expect(label))).map(|(text, _)| text.into_owned())
    }

    #[test]
    fn mark_outranks_the_stated_encoding_which_outranks_utf_8() {
        let marked = [
            utf16("\u{feff}", u16::to_le_bytes),
            utf16("\u{feff}", u16::to_be_bytes),
            format!("\u{feff}{TEXT}").into(),
        ];
        for bytes in marked {
            assert_eq!([decoded(&bytes, None), decoded(&bytes, Some("latin-1"))], [Ok(TEXT.into()), Ok(TEXT.into())]);
        }
        for (bytes, label, expected) in [
            (TEXT.as_bytes(), None, TEXT),
            (&utf16("", u16::to_le_bytes), Some("utf-16"), TEXT),
            (b"Plze\xf2", Some("windows-1250"), "Plzeň"),
            (b"M\x81ller", Some("cp850"), "Müller"),
            ("é".as_bytes(), Some("ISO_8859-1"), "Ã©"),
            (b"", None, ""),
        ] {
            assert_eq!(decoded(bytes, label).as_deref(), Ok(expected), "{label:?}");
        }
    }

    #[test]
    fn invalid_bytes_are_refused_with_cause_and_position() {
        let marked = |text: &[u8]| [b"\xff\xfe", text].concat();
        for (bytes, label, place, cause) in [
            (b"a: 1\nb: caf\xe9\n".to_vec(), None, (2, 7), "legacy code page"),
            (b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR".to_vec(), None, (1, 1), "binary data"),
            (b"a\0b\0".to_vec(), None, (1, 2), "UTF-16 without a byte order mark"),
            (b"\xff\xfe\0\0a\0\0\0".to_vec(), None, (1, 1), "UTF-32"),
            (marked(b"a\0\n\0b"), None, (2, 1), "incomplete or not valid utf-16le"),
            (marked(b"a\0\x00\xd8b\0"), None, (1, 2), "not valid utf-16le"),
            (b"\x93\xfa\n\x93".to_vec(), Some("shift_jis"), (2, 1), "not valid shift_jis"),
        ] {
            let error = decoded(&bytes, label).expect_err(cause);
            assert!((error.line, error.column) == place && error.to_string().contains(cause), "{error}");
        }
    }
}
