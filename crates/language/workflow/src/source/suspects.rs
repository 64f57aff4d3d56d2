//! Finds characters that look like syntax but are none, such as a no-break space that was copied from a web page. They
//! explain an error, or a value that was read in another way than it looks.

use super::{Position, saturate};

/// The name of a character that is invisible or looks like a space, but is no space in YAML and JSON.
pub(super) fn invisible(character: char) -> Option<&'static str> {
    Some(match character {
        '\u{a0}' | '\u{202f}' => "no-break space",
        '\u{ad}' => "soft hyphen",
        '\u{1680}' | '\u{2000}'..='\u{200a}' | '\u{205f}' | '\u{3000}' => "typographic space",
        '\u{200b}' => "zero-width space",
        '\u{200c}' | '\u{200d}' | '\u{2060}' => "zero-width joiner",
        '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' => "text direction mark",
        '\u{2028}' | '\u{2029}' => "Unicode line separator",
        '\u{feff}' => "byte-order mark",
        _ => return None,
    })
}

/// The quotation mark that was probably meant by a typographic one.
pub(super) fn quotation_mark(character: char) -> Option<char> {
    match character {
        '“' | '”' | '„' | '‟' | '«' | '»' | '″' => Some('"'),
        '‘' | '’' | '‚' | '‛' | '′' => Some('\''),
        _ => None,
    }
}

/// The message for a typographic quotation mark in the place of an ordinary one.
pub(super) fn quotation_message(found: char) -> Option<String> {
    quotation_mark(found).map(|meant| format!("typographic quotation mark {found}; write {meant}"))
}

/// The first typographic quotation mark that begins a key or value of YAML line `number`.
pub(super) fn quotation(line: &str, number: usize) -> Option<(Position, String)> {
    let begins = |before: &str| before.is_empty() || before.ends_with([':', '-', ',', '[', '{']);
    let mut marks = line.char_indices().filter(|(_, character)| quotation_mark(*character).is_some());
    let (offset, found) = marks.find(|(offset, _)| begins(line[..*offset].trim_end()))?;
    let column = saturate(line[..offset].chars().count() + 1);
    Some((Position { line: saturate(number), column }, quotation_message(found)?))
}

/// The first character of YAML line `number` that looks like syntax but is none.
pub(super) fn in_line(line: &str, number: usize) -> Option<(Position, String)> {
    let indentation = line.len() - line.trim_start_matches(|c: char| c.is_whitespace() || invisible(c).is_some()).len();
    let content = &line[indentation..];
    let at = |offset: usize| Position { line: saturate(number), column: saturate(line[..offset].chars().count() + 1) };
    let named = |offset: usize| line[offset..].chars().next().and_then(invisible).map(|name| (at(offset), name));
    let indented = line[..indentation].char_indices().find_map(|(offset, _)| named(offset));
    if let Some((position, name)) = indented {
        return Some((position, format!("{name} in the indentation; use only spaces")));
    }
    if content.starts_with("```") {
        return Some((at(indentation), "Markdown code fence; keep only the lines inside of it".to_owned()));
    }
    if let Some(message) = list_marker(content) {
        return Some((at(indentation), message));
    }
    let item = content.strip_prefix('-').unwrap_or(content).trim_start_matches(' ');
    let start = line.len() - item.len();
    if let Some((position, name)) = named(start) {
        return Some((position, format!("{name} after `-`; write a space")));
    }
    let key = &item[..=key_end(item)?];
    let value = item[key.len()..].trim_start_matches(' ');
    let offset = line.len() - value.len();
    named(offset).map(|(position, name)| (position, format!("{name} after `{key}`; write a space")))
}

/// What is wrong with a plain YAML scalar that begins a line: `name:` and an invisible character, where a space would
/// make it a key.
pub(super) fn in_value(text: &str) -> Option<String> {
    let end = key_end(text)?;
    let name = text[end + 1..].chars().next().and_then(invisible)?;
    Some(format!("{name} after `{}`; write a space, or quote the text", &text[..=end]))
}

/// The message for a typographic character in the place of the hyphen of a list item.
fn list_marker(text: &str) -> Option<String> {
    let found = ['–', '—', '•'].into_iter().find(|marker| text.starts_with([*marker]))?;
    let is_marker = text[found.len_utf8()..].starts_with(char::is_whitespace);
    is_marker.then(|| format!("typographic list marker {found}; write -"))
}

/// What is wrong with a plain YAML key: an invisible character before or after it, or a list marker that is none.
pub(super) fn in_key(key: &str) -> Option<String> {
    if let Some(message) = list_marker(key) {
        return Some(message);
    }
    let visible = key.trim_matches(|character: char| character == '-' || invisible(character).is_some());
    let name = |text: &str| text.chars().next().and_then(invisible);
    if let Some(name) = name(key.strip_prefix('-').unwrap_or(key)) {
        return Some(format!("{name} before `{visible}`; write a space"));
    }
    key.chars().next_back().and_then(invisible).map(|name| format!("{name} after `{visible}`; delete it"))
}

/// The offset of the colon after the key of ASCII letters, digits, `_`, `-` and `.` that begins `text`.
fn key_end(text: &str) -> Option<usize> {
    let is_part = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
    let end = text.bytes().position(|byte| !is_part(byte)).filter(|end| *end > 0)?;
    text[end..].starts_with(':').then_some(end)
}
