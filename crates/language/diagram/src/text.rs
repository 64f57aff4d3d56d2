//! Measures, shortens and escapes text. The font is unknown, so widths are generous estimates.

/// Font size of names, in pixels.
pub(crate) const NAME_SIZE: i32 = 13;
/// Font size of notes and labels, in pixels.
pub(crate) const NOTE_SIZE: i32 = 11;
/// Maximum number of characters of one text in the image, including tooltips.
const CHARACTERS_MAX: usize = 300;

/// The width of a character in percent of the font size.
fn percent(character: char) -> i32 {
    match character {
        'i' | 'j' | 'l' | 'I' | '.' | ',' | ':' | ';' | '\'' | '|' | ' ' => 32,
        'f' | 'r' | 't' | '(' | ')' | '-' | '/' => 42,
        'm' | 'w' | 'M' | 'W' | '@' | '%' => 100,
        'A'..='Z' | '<' | '>' | '=' | '+' | '&' | '#' => 78,
        '\0'..='\u{7ff}' => 64,
        '\u{800}'..='\u{ffff}' => 100,
        _ => 130,
    }
}

/// The width of a text in pixels.
pub(crate) fn width(text: &str, size: i32) -> i32 {
    text.chars().take(CHARACTERS_MAX).map(percent).sum::<i32>() * size / 100
}

/// The text, or its start and an ellipsis if it is wider than `width_max`.
pub(crate) fn shorten(text: &str, size: i32, width_max: i32) -> String {
    if width(text, size) <= width_max {
        return text.to_owned();
    }
    let mut left = width_max * 100 / size - percent('…');
    let start = text.chars().take_while(|character| {
        left -= percent(*character);
        left >= 0
    });
    start.chain(['…']).collect()
}

/// Escapes text for people. It limits the length, and drops the characters that change the direction of other text.
pub(crate) fn readable(text: &str) -> String {
    let is_directional = |character: &char| matches!(character, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    let mut characters = text.chars().filter(|character| !is_directional(character));
    let mut kept: String = characters.by_ref().take(CHARACTERS_MAX).collect();
    kept.extend(characters.next().map(|_| '…'));
    escape(&kept)
}

/// Like [`readable`], and isolates right-to-left text from the text around it.
pub(crate) fn isolated(text: &str) -> String {
    let is_left_to_right = text.chars().all(|character| character < '\u{590}' || character == '…');
    if is_left_to_right { readable(text) } else { format!("\u{2068}{}\u{2069}", readable(text)) }
}

/// Escapes text for XML content and attributes. Characters that XML forbids are replaced.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            '\t' | '\n' | '\r' => escaped.push_str(&format!("&#{};", u32::from(character))),
            '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => escaped.push('\u{fffd}'),
            other => escaped.push(other),
        }
    }
    escaped
}
