//! Converts between text and bytes. A character that cannot be converted is an error, never a replacement character.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::{Error, Setting};

/// The encoding with this label, such as `utf-8`, `latin-1` or `cp1252`.
pub fn named(label: &str) -> Result<&'static Encoding, Error> {
    let label = label.to_lowercase();
    let spellings = [label.clone(), label.replace('_', "-"), plain(&label).replace("utf8sig", "utf8")];
    let found = spellings.iter().find_map(|spelling| Encoding::for_label_no_replacement(spelling.as_bytes()));
    found.ok_or_else(|| {
        Error::invalid(format!("there is no encoding `{label}`; use one such as utf-8, utf-16 or windows-1252"))
    })
}

/// The most likely encoding of `bytes`.
pub fn detect(bytes: &[u8]) -> Result<&'static Encoding, Error> {
    // In UTF-16, every other byte of digits, separators and Latin letters is zero.
    let pairs = || bytes.chunks_exact(2).take(1024);
    let zeros = |at: usize| pairs().filter(|pair| pair[at] == 0 && pair[1 - at] != 0).count();
    Ok(match Encoding::for_bom(bytes) {
        Some((encoding, _)) => encoding,
        None if zeros(1) * 3 > pairs().count() => UTF_16LE,
        None if zeros(0) * 3 > pairs().count() => UTF_16BE,
        None if str::from_utf8(bytes).is_ok() => UTF_8,
        None if bytes.utf8_chunks().all(|chunk| chunk.valid().is_ascii()) => WINDOWS_1252,
        None => return Err(wrong_encoding("only a part of it is valid UTF-8; repair it")),
    })
}

/// The text in `bytes` and its encoding. A byte order mark takes precedence over `label` and is removed.
pub fn decode(bytes: &[u8], label: Option<&str>) -> Result<(String, &'static Encoding), Error> {
    let (text, encoding, is_malformed) = label.map_or_else(|| detect(bytes), named)?.decode(bytes);
    if is_malformed {
        return Err(wrong_encoding(format!("it is incomplete or not valid {}", encoding.name())));
    }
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
pub fn encode(text: &str, encoding: &'static Encoding, label: Option<&str>, is_start: bool) -> Result<Vec<u8>, Error> {
    if is_start && label.is_some_and(|label| plain(label) == "utf8sig") {
        return Ok(format!("\u{feff}{}", text.trim_start_matches('\u{feff}')).into_bytes());
    }
    if is_ascii(encoding, label)
        && let Some(missing) = text.chars().find(|one| !one.is_ascii())
    {
        return Err(Error::invalid(format!("ASCII has no character `{missing}`; use a file in utf-8")));
    }
    if encoding == UTF_16LE || encoding == UTF_16BE {
        let units = is_start.then_some(0xfeff).into_iter().chain(text.encode_utf16());
        return Ok(units.flat_map(if encoding == UTF_16LE { u16::to_le_bytes } else { u16::to_be_bytes }).collect());
    }
    match text.chars().find(|one| !one.is_ascii() && encoding.encode(one.encode_utf8(&mut [0; 4])).2) {
        Some(missing) => {
            Err(Error::invalid(format!("{} has no character `{missing}`; use a file in utf-8", encoding.name())))
        }
        None => Ok(encoding.encode(text).0.into_owned()),
    }
}

/// The library follows web browsers, which take `ascii` for Windows-1252.
fn is_ascii(encoding: &'static Encoding, label: Option<&str>) -> bool {
    encoding == WINDOWS_1252 && label.is_some_and(|label| plain(label).ends_with("ascii"))
}

fn wrong_encoding(cause: impl Into<String>) -> Error {
    Error::invalid(cause).resolved_by(Setting::Encoding, "the encoding of the file")
}

fn plain(label: &str) -> String {
    label.trim().to_lowercase().replace(['-', '_'], "")
}
