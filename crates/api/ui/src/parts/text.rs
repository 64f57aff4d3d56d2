//! User text in pages. It is shortened, and its direction does not affect the text around it. Pure.

use maud::{Html, html};

/// Characters of a name that are shown.
const NAME_CHARACTERS_MAX: usize = 160;

/// At most `max` characters of `text`.
pub(crate) fn short(text: &str, max: usize) -> String {
    match text.char_indices().nth(max) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// A name or a short message; nothing if it is empty.
pub(crate) fn name(text: &str) -> Html {
    html! { @if !text.is_empty() { bdi { (short(text, NAME_CHARACTERS_MAX)) } } }
}

/// `text` with a capital first letter.
pub(crate) fn capital(text: &str) -> String {
    let mut characters = text.chars();
    characters.next().into_iter().flat_map(char::to_uppercase).chain(characters).collect()
}

/// The name of a check or a setting as a label.
pub(crate) fn label(name: &str) -> String {
    match name {
        "cpu" => "Processor".to_owned(),
        "tcp" | "udp" => name.to_uppercase(),
        "ttl" => "Valid for".to_owned(),
        _ => capital(name),
    }
}

/// A message in which backticks enclose code.
pub(crate) fn message(text: &str) -> Html {
    let text = short(text, 4_000);
    html! {
        @for (position, part) in text.split('`').enumerate() {
            @if position % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

/// `1,204`.
pub(crate) fn number(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::new();
    for (position, digit) in digits.chars().enumerate() {
        if position > 0 && (digits.len() - position).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

/// `1 job` or `2 jobs`.
pub(crate) fn count(count: impl TryInto<u64>, noun: &str) -> String {
    let count = count.try_into().unwrap_or(u64::MAX);
    format!("{} {noun}{}", number(count), if count == 1 { "" } else { "s" })
}

/// The beginning of an id. Addresses and commands accept it if no other job was created in the same millisecond.
pub(crate) fn short_id(id: &str) -> &str {
    id.get(..13).unwrap_or(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_escaped_and_shortened() {
        assert_eq!(message("a `<b>` \"c\"").into_string(), "a <code>&lt;b&gt;</code> &quot;c&quot;");
        assert_eq!(short("äöü", 2), "äö…");
        assert_eq!([count(1, "job"), count(1_204_000, "job")], ["1 job", "1,204,000 jobs"]);
    }
}
