//! Turns the bytes of a body or a file name into text. Attachments never pass through here.

use fleet_text::{Cause, Encoding};

/// How far into an HTML document its `meta` element may be.
const META_BYTES_MAX: usize = 2048;

pub(super) struct Text {
    pub(super) text: String,
    /// Why some characters may be wrong.
    pub(super) damage: Option<&'static str>,
}

/// The text of `bytes`, in the encoding of their byte order mark, else in that of `label`, else in UTF-8.
pub(super) fn decode(bytes: &[u8], label: Option<&str>) -> Text {
    // Many senders label all text as ASCII.
    let label =
        label.map(str::trim).filter(|label| !label.is_empty() && !label.to_ascii_lowercase().ends_with("ascii"));
    let label = label.or(is_iso_2022_jp(bytes).then_some("iso-2022-jp"));
    let stated = label.and_then(Encoding::named);

    let decoded = fleet_text::decode(bytes, Some(stated.unwrap_or(Encoding::UTF_8)));
    let damage = match &decoded {
        _ if label.is_some() && stated.is_none() => Some("its charset is unknown"),
        Ok(_) => None,
        Err(error) if label.is_none() && error.cause != Cause::Utf32 => Some("it has no charset, and is not UTF-8"),
        Err(_) => Some("it has bytes that are invalid in its charset"),
    };
    let text = decoded.map_or_else(|_| String::from_utf8_lossy(bytes), |(text, _)| text);
    Text { text: text.into_owned(), damage }
}

/// This charset passes for ASCII, but its escape sequence gives it away.
pub(super) fn is_iso_2022_jp(bytes: &[u8]) -> bool {
    bytes.is_ascii() && bytes.windows(3).any(|bytes| bytes == b"\x1b$B")
}

/// The charset that an HTML document names in a `meta` element.
pub(super) fn of_html(html: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&html[..html.len().min(META_BYTES_MAX)]).to_ascii_lowercase();
    let (_, value) = start.split("<meta").skip(1).find_map(|tag| tag.split('>').next()?.split_once("charset="))?;
    let label = value.split(['"', '\'', ' ', ';', '/']).find(|word| !word.is_empty())?;
    // A document in UTF-16 would not have been readable up to here.
    (!label.starts_with("utf-16")).then(|| label.to_owned())
}
