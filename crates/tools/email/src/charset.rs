//! Turns the bytes of a body or a file name into text. Attachments never pass through here.

use mail_parser::Encoding;
use mail_parser::decoders::charsets::charset_decoder;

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
        [0xff, 0xfe, 0, 0, rest @ ..] => ("utf-32le".to_owned(), rest),
        [0, 0, 0xfe, 0xff, rest @ ..] => ("utf-32be".to_owned(), rest),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => ("utf-16".to_owned(), bytes),
        _ => (label.unwrap_or_default().trim().to_ascii_lowercase(), bytes),
    };
    let name = label.replace(['-', '_'], "");
    // Many senders label all text as ASCII.
    let is_unlabeled = name.is_empty() || name.ends_with("ascii");
    let decoder: Option<fn(&[u8]) -> String> = match name.as_str() {
        _ if is_unlabeled && is_iso_2022_jp(bytes) => charset_decoder(b"iso-2022-jp"),
        _ if is_unlabeled => None,
        "utf7" | "csutf7" | "unicode11utf7" => Some(utf7),
        "utf32" | "utf32be" => Some(|bytes| utf32(bytes, u32::from_be_bytes)),
        "utf32le" => Some(|bytes| utf32(bytes, u32::from_le_bytes)),
        _ => charset_decoder(label.as_bytes()),
    };
    let is_utf8 = name.ends_with("utf8");
    let invalid = "it has bytes that are invalid in its charset";
    let (text, damage) = match (decoder, std::str::from_utf8(bytes)) {
        (Some(decoder), _) => {
            let text = decoder(bytes);
            let damage = text.contains(char::REPLACEMENT_CHARACTER).then_some(invalid);
            (text, damage)
        }
        (None, Ok(text)) if is_unlabeled || is_utf8 => (text.to_owned(), None),
        (None, Ok(text)) => (text.to_owned(), Some("its charset is unknown, so it was read as UTF-8")),
        (None, Err(_)) if is_utf8 => (String::from_utf8_lossy(bytes).into_owned(), Some(invalid)),
        (None, Err(_)) => {
            let guess = decode(bytes, Some("windows-1252")).text;
            (guess, Some("its charset is missing or unknown, so it was read as Windows-1252"))
        }
    };
    Text { text, damage }
}

/// This charset passes for ASCII, but its escape sequence gives it away.
pub(super) fn is_iso_2022_jp(bytes: &[u8]) -> bool {
    bytes.is_ascii() && bytes.windows(3).any(|bytes| bytes == b"\x1b$B")
}

/// A plus sign begins UTF-16 in Base64. The decoder of `mail-parser` drops the character that follows, even a space.
fn utf7(mut rest: &[u8]) -> String {
    let mut text = String::new();
    while let Some(plus) = rest.iter().position(|byte| *byte == b'+') {
        text.push_str(&String::from_utf8_lossy(&rest[..plus]));
        let after = &rest[plus + 1..];
        let length =
            after.iter().take_while(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/')).count();
        let (digits, after) = after.split_at(length);
        match Encoding::Base64.decode(digits) {
            _ if digits.is_empty() => text.push('+'),
            bytes if !bytes.is_empty() && bytes.len().is_multiple_of(2) => {
                text.push_str(&decode(&bytes, Some("utf-16be")).text)
            }
            _ => text.push(char::REPLACEMENT_CHARACTER),
        }
        rest = after.strip_prefix(b"-").unwrap_or(after);
    }
    text.push_str(&String::from_utf8_lossy(rest));
    text
}

fn utf32(bytes: &[u8], number: fn([u8; 4]) -> u32) -> String {
    let character = |unit: &[u8]| char::from_u32(number(unit.try_into().ok()?));
    bytes.chunks(4).map(|unit| character(unit).unwrap_or(char::REPLACEMENT_CHARACTER)).collect()
}

/// The charset that an HTML document names in a `meta` element.
pub(super) fn of_html(html: &[u8]) -> Option<String> {
    let start = String::from_utf8_lossy(&html[..html.len().min(META_BYTES_MAX)]).to_ascii_lowercase();
    let (_, value) = start.split("<meta").skip(1).find_map(|tag| tag.split('>').next()?.split_once("charset="))?;
    let label = value.split(['"', '\'', ' ', ';', '/']).find(|word| !word.is_empty())?;
    // A document in UTF-16 would not have been readable up to here.
    (!label.starts_with("utf-16")).then(|| label.to_owned())
}
