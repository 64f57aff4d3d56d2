//! Decodes files whose reader takes no encoding, shortens text, and removes the characters that change how other text appears.

use std::borrow::Cow;

pub use fleet_text::DecodeError;

/// The text of `bytes` in the encoding of their byte order mark, or else in UTF-8.
///
/// # Errors
/// If they are not valid in it.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, DecodeError> {
    fleet_text::decode(bytes, None).map(|(text, _)| text)
}

/// The longest start of `text` with whole characters and at most `bytes_max` bytes.
pub fn cut(text: &str, bytes_max: usize) -> &str {
    let end = (0..=bytes_max.min(text.len())).rev().find(|end| text.is_char_boundary(*end));
    &text[..end.unwrap_or_default()]
}

/// Whether `character` is invisible and changes the direction of the text around it.
pub fn is_direction_mark(character: char) -> bool {
    matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// `text` for people: without direction marks, and with a space for each control character except the line feed.
pub fn printable(text: &str) -> String {
    let kept = text.chars().filter(|character| !is_direction_mark(*character));
    kept.map(|character| if character.is_control() && character != '\n' { ' ' } else { character }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_cut_between_characters() {
        for (bytes_max, expected) in [(0, ""), (1, "a"), (2, "a"), (3, "aé"), (4, "aéb"), (9, "aéb")] {
            assert_eq!(cut("aéb", bytes_max), expected);
        }
    }
}
