//! Turns the bytes of a body or a file name into text. Attachments never pass through here.

use mail_parser::decoders::charsets::map::charset_decoder;

/// How far into an HTML document its `meta` element may be.
const META_BYTES_MAX: usize = 2048;

pub(super) struct Text {
    pub(super) text: String,
    /// Why some characters may be wrong.
    pub(super) damage: Option<&'static str>,
}

/// A byte order mark outranks `label`. Text without a usable label is UTF-8 if it can be, and otherwise Windows-1252.
pub(super) fn decode(bytes: &[u8], label: Option<&str>) -> Text {
    let (label, bytes) = match bytes {
        [0xef, 0xbb, 0xbf, rest @ ..] => ("utf-8".to_owned(), rest),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => ("utf-16".to_owned(), bytes),
        _ => (label.unwrap_or_default().trim().to_ascii_lowercase(), bytes),
    };
    // Many senders label all text as ASCII.
    let decoder = charset_decoder(label.as_bytes()).filter(|_| !label.ends_with("ascii"));
    let invalid = "it has bytes that are invalid in its charset";
    let (text, damage) = match (decoder, std::str::from_utf8(bytes)) {
        (Some(decoder), _) => {
            let text = decoder(bytes);
            let damage = text.contains(char::REPLACEMENT_CHARACTER).then_some(invalid);
            (text, damage)
        }
        (None, Ok(text)) => (text.to_owned(), None),
        (None, Err(_)) if matches!(label.as_str(), "utf-8" | "utf8") => {
            (String::from_utf8_lossy(bytes).into_owned(), Some(invalid))
        }
        (None, Err(_)) => {
            let guess = decode(bytes, Some("windows-1252")).text;
            (guess, Some("its charset is missing or unknown, so it was read as Windows-1252"))
        }
    };
    Text { text, damage }
}

/// The charset that an HTML document names in a `meta` element.
pub(super) fn of_html(html: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&html[..html.len().min(META_BYTES_MAX)]).to_ascii_lowercase();
    let (_, value) = start.split("<meta").skip(1).find_map(|tag| tag.split('>').next()?.split_once("charset="))?;
    let label = value.split(['"', '\'', ' ', ';', '/']).find(|word| !word.is_empty())?;
    // A document in UTF-16 would not have been readable up to here.
    (!label.starts_with("utf-16")).then(|| label.to_owned())
}
