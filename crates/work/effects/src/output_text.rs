//! Decodes the output of processes for logs and messages, which must show all of it, and for jobs that are not strict. Pure.

use encoding_rs::WINDOWS_1252;

/// The text of `bytes`. Bytes that are not UTF-8 count as Windows-1252.
///
/// This applies to each part that is not UTF-8, not to the whole output. So one wrong byte does not change the rest, and
/// output that arrives in pieces has the same text.
pub(crate) fn decode(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.push_str(&WINDOWS_1252.decode_without_bom_handling(chunk.invalid()).0);
    }
    text
}

/// The bytes of `text` in Windows-1252, if that has all its characters and differs from UTF-8.
pub(crate) fn legacy_bytes(text: &str) -> Option<Vec<u8>> {
    if text.is_ascii() {
        return None;
    }
    let (bytes, _, lacks_characters) = WINDOWS_1252.encode(text);
    (!lacks_characters).then(|| bytes.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_in_utf8_and_windows_1252_is_readable() {
        assert_eq!(decode("Größe: 5 €".as_bytes()), "Größe: 5 €");
        assert_eq!(decode(b"Gr\xf6\xdfe: 5 \x80"), "Größe: 5 €");
        assert_eq!(decode(b"caf\xc3\xa9, caf\xe9"), "café, café");
        assert_eq!(decode(b""), "");
    }
}
