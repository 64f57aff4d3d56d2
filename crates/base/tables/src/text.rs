//! Converts between text and bytes. A character that cannot be converted is an error, never a replacement character.

mod code_page;
mod western;

use encoding_rs::{UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use yore::CodePage;
use yore::code_pages::{CP437, CP850, CP852};

use crate::{Error, Setting};

/// The code pages of DOS, which web browsers and their library do not know.
const DOS_PAGES: [(&str, &dyn CodePage); 3] = [("437", &CP437), ("850", &CP850), ("852", &CP852)];

/// An encoding of text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Encoding(Kind);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Web(&'static encoding_rs::Encoding),
    /// An index in [`DOS_PAGES`].
    Dos(usize),
}

impl Encoding {
    /// The encoding of new files.
    pub const UTF_8: Self = Self(Kind::Web(UTF_8));
    const WINDOWS_1252: Self = Self(Kind::Web(WINDOWS_1252));

    /// The encoding with this label, such as `utf-8`, `latin-1` or `cp850`.
    ///
    /// # Errors
    /// If there is none.
    pub fn named(label: &str) -> Result<Self, Error> {
        let lower = label.to_lowercase();
        let plain = plain(label);
        let number = plain.strip_prefix("cp").or(plain.strip_prefix("ibm"));
        let dos = DOS_PAGES.iter().position(|(page, _)| number == Some(*page)).map(Kind::Dos);
        let spellings = [lower.clone(), lower.replace('_', "-"), plain.replace("utf8sig", "utf8")];
        let web = spellings.iter().find_map(|one| encoding_rs::Encoding::for_label_no_replacement(one.as_bytes()));
        dos.or(web.map(Kind::Web)).map(Self).ok_or_else(|| {
            Error::invalid(format!("there is no encoding `{label}`; use one such as utf-8, utf-16 or windows-1252"))
        })
    }

    /// The encoding of `bytes`: UTF-8, UTF-16, or Windows-1252 for text in a Western European language.
    ///
    /// # Errors
    /// If the bytes seem to have another encoding, or two.
    pub fn detect(bytes: &[u8]) -> Result<Self, Error> {
        let assumed = Self::assume(bytes);
        if assumed.as_ref().is_ok_and(|encoding| *encoding != Self::WINDOWS_1252) {
            return assumed;
        }
        if bytes.contains(&0) {
            return Err(not_text());
        }
        // In some code pages, a few characters are valid UTF-8 by chance.
        let valid = || bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).filter(|one| !one.is_ascii());
        if valid().count() < bytes.utf8_chunks().filter(|chunk| !chunk.invalid().is_empty()).count() {
            code_page::require_western(bytes)?;
        }
        assumed
    }

    /// Like [`Encoding::detect`], but takes every code page for Windows-1252. That suffices for ASCII characters.
    ///
    /// # Errors
    /// If the bytes seem to have two encodings.
    pub fn assume(bytes: &[u8]) -> Result<Self, Error> {
        // In UTF-16, every other byte of digits, separators and Latin letters is zero.
        let pairs = || bytes.as_chunks::<2>().0.iter().take(1024);
        let zeros = |at: usize| pairs().filter(|pair| pair[at] == 0 && pair[1 - at] != 0).count();
        Ok(Self(Kind::Web(match encoding_rs::Encoding::for_bom(bytes) {
            Some((encoding, _)) => encoding,
            None if zeros(1) * 3 > pairs().count() => UTF_16LE,
            None if zeros(0) * 3 > pairs().count() => UTF_16BE,
            None if str::from_utf8(bytes).is_ok() => UTF_8,
            None if bytes.utf8_chunks().all(|chunk| chunk.valid().is_ascii()) => WINDOWS_1252,
            None => return Err(wrong_encoding("only a part of it is valid UTF-8; repair it")),
        })))
    }

    /// Its label, in lower case.
    pub fn name(self) -> String {
        match self.0 {
            Kind::Web(encoding) => encoding.name().to_lowercase(),
            Kind::Dos(index) => format!("cp{}", DOS_PAGES[index].0),
        }
    }

    /// The text in `bytes`; `None` if they are not valid.
    fn decode(self, bytes: &[u8]) -> Option<String> {
        let text = match self.0 {
            Kind::Web(encoding) => encoding.decode_without_bom_handling_and_without_replacement(bytes),
            Kind::Dos(index) => DOS_PAGES[index].1.decode(bytes).ok(),
        };
        text.map(String::from)
    }

    /// The bytes of `text`; `None` if a character is missing.
    fn encode(self, text: &str) -> Option<Vec<u8>> {
        let units = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
        match self.0 {
            Kind::Web(encoding) if encoding == UTF_16LE => Some(units(u16::to_le_bytes)),
            Kind::Web(encoding) if encoding == UTF_16BE => Some(units(u16::to_be_bytes)),
            Kind::Web(encoding) => {
                let (bytes, _, is_incomplete) = encoding.encode(text);
                (!is_incomplete).then(|| bytes.into_owned())
            }
            Kind::Dos(index) => DOS_PAGES[index].1.encode(text).ok().map(Vec::from),
        }
    }
}

/// The text in `bytes` and its encoding. A byte order mark takes precedence over `label` and is removed.
///
/// # Errors
/// If the bytes are not text, or if their encoding is uncertain.
pub fn decode(bytes: &[u8], label: Option<&str>) -> Result<(String, Encoding), Error> {
    let unmarked = label.map_or_else(|| Encoding::detect(bytes), Encoding::named)?;
    let marked =
        encoding_rs::Encoding::for_bom(bytes).map(|(encoding, length)| (Encoding(Kind::Web(encoding)), length));
    let (encoding, start) = marked.unwrap_or((unmarked, 0));
    let Some(text) = encoding.decode(&bytes[start..]) else {
        return Err(wrong_encoding(format!("it is incomplete or not valid {}", encoding.name())));
    };
    if is_ascii(encoding, label) && !text.is_ascii() {
        return Err(wrong_encoding("it is not valid ASCII"));
    }
    if text.contains('\0') {
        return Err(not_text());
    }
    Ok((text, encoding))
}

/// The doubt about the encoding that [`decode`] detects in `bytes`, if they give other plausible words in another one.
pub fn doubt(bytes: &[u8]) -> Option<Error> {
    Encoding::assume(bytes).is_ok_and(|assumed| assumed == Encoding::WINDOWS_1252).then(|| code_page::doubt(bytes))?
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
    let is_utf16 = [UTF_16LE, UTF_16BE].map(Kind::Web).contains(&encoding.0);
    let bytes = if is_start && (is_utf16 || label.is_some_and(|label| plain(label) == "utf8sig")) {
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

fn not_text() -> Error {
    Error::invalid("it is not a text file")
}

fn wrong_encoding(cause: impl Into<String>) -> Error {
    Error::invalid(cause).resolved_by(Setting::Encoding, "the encoding of the file")
}

fn plain(label: &str) -> String {
    label.trim().to_lowercase().replace(['-', '_'], "")
}
