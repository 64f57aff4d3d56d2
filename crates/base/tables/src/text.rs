//! Reads and writes the text of a file, with errors that name the setting `encoding`. [`fleet_text`] has the rule.

use fleet_text::Cause;
pub use fleet_text::Encoding;

use crate::{Error, Setting};

/// The encoding with this `label`.
///
/// # Errors
/// If there is none.
pub fn named(label: &str) -> Result<Encoding, Error> {
    Encoding::named(label).ok_or_else(|| {
        Error::invalid(format!("there is no encoding `{label}`; use one such as utf-8, utf-16 or windows-1252"))
    })
}

/// An encoding in which the ASCII characters of `bytes` are right, and in which more of them can be added.
///
/// # Errors
/// If the bytes are not text.
pub fn encoding_for_ascii(bytes: &[u8]) -> Result<Encoding, Error> {
    match fleet_text::decode(bytes, None) {
        Err(error) if error.cause == Cause::Unstated => Ok(Encoding::WINDOWS_1252),
        _ => decode(bytes, None).map(|(_, encoding)| encoding),
    }
}

/// The text in `bytes` and its encoding, for which the workflow may have given a `label`.
///
/// # Errors
/// If the bytes are not text in that encoding.
pub fn decode(bytes: &[u8], label: Option<&str>) -> Result<(String, Encoding), Error> {
    let (text, encoding) =
        fleet_text::decode(bytes, label.map(named).transpose()?).map_err(|error| match error.cause {
            Cause::Unstated => Error::invalid(format!("line {} is not UTF-8", error.line)).resolved_by(
                Setting::Encoding,
                "the encoding of the file: windows-1252 if Excel saved it in Western Europe or America",
            ),
            Cause::Binary => wrong_encoding("it is not a text file, or UTF-16 without a byte order mark"),
            cause => wrong_encoding(format!("it is {cause}")),
        })?;
    if is_ascii(encoding, label) && !text.is_ascii() {
        return Err(wrong_encoding("it is not valid ASCII"));
    }
    if text.contains('\0') {
        return Err(Error::invalid("it is not a text file"));
    }
    Ok((text.into_owned(), encoding))
}

/// `text` in `encoding`, for which the workflow may have given a `label`. UTF-16 and `utf-8-sig` get a byte order mark if
/// the text `is_start` of a file.
///
/// # Errors
/// If the encoding lacks a character.
pub fn encode(text: &str, encoding: Encoding, label: Option<&str>, is_start: bool) -> Result<Vec<u8>, Error> {
    let lacks = |name: &str, one: char| Error::invalid(format!("{name} has no character `{one}`; use a file in utf-8"));
    if is_ascii(encoding, label)
        && let Some(missing) = text.chars().find(|one| !one.is_ascii())
    {
        return Err(lacks("ASCII", missing));
    }
    let bytes = if is_start && (encoding.is_utf16() || label.is_some_and(|label| plain(label) == "utf8sig")) {
        encoding.encode(&format!("\u{feff}{}", text.trim_start_matches('\u{feff}')))
    } else {
        encoding.encode(text)
    };
    bytes.ok_or_else(|| {
        let missing = text.chars().find(|one| encoding.encode(one.encode_utf8(&mut [0; 4])).is_none());
        lacks(&encoding.name(), missing.unwrap_or(char::REPLACEMENT_CHARACTER))
    })
}

/// The library follows web browsers, which take `ascii` for Windows-1252.
fn is_ascii(encoding: Encoding, label: Option<&str>) -> bool {
    encoding == Encoding::WINDOWS_1252 && label.is_some_and(|label| plain(label).ends_with("ascii"))
}

fn wrong_encoding(cause: impl Into<String>) -> Error {
    Error::invalid(cause).resolved_by(Setting::Encoding, "the encoding of the file")
}

fn plain(label: &str) -> String {
    label.trim().to_lowercase().replace(['-', '_'], "")
}
