//! Finds the encoding of an XML file. The file names it, so nothing is guessed from its language.

use fleet_tables::text;

/// The label of UTF-8 with a byte order mark.
const MARKED_UTF_8: &str = "utf-8-sig";
const DECLARATION_BYTES_MAX: usize = 500;

/// The text of a file, and the label with which it would be written again.
pub(super) fn decode(bytes: &[u8], given: Option<&str>) -> Result<(String, String), String> {
    let label = match (bytes, given, declared(bytes)) {
        ([0xEF, 0xBB, 0xBF, ..], ..) => MARKED_UTF_8,
        ([0xFF, 0xFE, ..], ..) | ([b'<', 0, ..], None, _) => "utf-16le",
        ([0xFE, 0xFF, ..], ..) | ([0, b'<', ..], None, _) => "utf-16be",
        (_, Some(label), _) => label,
        // .NET declares UTF-16 for every text in memory. A declaration that is readable as ASCII cannot have it.
        (_, None, Some(label)) if !is_unicode(label) => {
            if !bytes.is_ascii() && str::from_utf8(bytes).is_ok() {
                return Err(format!("it declares {label}, but looks like UTF-8; set `encoding` to the right one"));
            }
            label
        }
        _ => "utf-8",
    };
    match text::decode(bytes, Some(label)) {
        Ok((text, _)) => Ok((text, label.to_owned())),
        Err(error) => Err(error.explain(|_| Some("encoding"))),
    }
}

pub(super) fn encode(text: &str, label: &str) -> Result<Vec<u8>, String> {
    let encoded = text::named(label).and_then(|encoding| text::encode(text, encoding, Some(label), true));
    encoded.map_err(|error| error.explain(|_| None))
}

/// Whether the encoding has all characters.
pub(super) fn is_unicode(label: &str) -> bool {
    label.to_lowercase().starts_with("utf")
}

/// The encoding in the XML declaration.
pub(super) fn declared(bytes: &[u8]) -> Option<&str> {
    let start = bytes[..bytes.len().min(DECLARATION_BYTES_MAX)].utf8_chunks().next()?.valid();
    let declaration = start.trim_start_matches('\u{feff}').trim_start().strip_prefix("<?xml")?.split_once("?>")?.0;
    declaration.strip_prefix(char::is_whitespace)?.split_once("encoding")?.1.split(['"', '\'']).nth(1)
}
