//! Replaces what people often save with a file, although it does not belong to it: a Markdown code fence, no-break spaces
//! in the indentation of YAML, and in JSON comments, trailing commas and invisible spaces.
//!
//! Invariants: strings never change, and everything else keeps its line and column. The result is standard JSON or YAML.

use std::borrow::Cow;

use super::suspects::invisible;

/// The text with empty lines in place of a Markdown code fence around it.
pub(super) fn without_fence(text: &str) -> Cow<'_, str> {
    let (start, end) = (text.len() - text.trim_start().len(), text.trim_end().len());
    let inside = &text[start.min(end)..end];
    let indentation = text[..start].rsplit('\n').next();
    let (opening, last) = (inside.lines().next().unwrap_or_default(), inside.lines().last().unwrap_or_default());
    let marks = |line: &str| line.len() - line.trim_start_matches('`').len();
    let fence = marks(opening);
    if fence < 3 || opening[fence..].contains('`') {
        return Cow::Borrowed(text);
    }
    // A fence with another indentation belongs to a text in the file.
    let closing = indentation.and_then(|indentation| last.strip_prefix(indentation));
    let is_closed = inside.len() > opening.len() && closing == Some(&opening[..fence]);
    let end = if is_closed { end - last.len() } else { text.len() };
    Cow::Owned(format!("{}{}", &text[..start], &text[start + opening.len()..end]))
}

/// The text with spaces in place of comments, trailing commas and invisible spaces, if it is JSON.
pub(super) fn standard_json(text: &str) -> String {
    let mut standard = String::with_capacity(text.len());
    // The last character that is neither space nor comment, and the offset of a comma after the last value.
    let (mut last, mut comma) = ('[', None);
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let length = token_length(rest, first);
        let (token, after) = rest.split_at(length);
        rest = after;
        let is_comment = first == '#' || token.starts_with("//") || token.starts_with("/*");
        if is_comment || first.is_whitespace() || invisible(first).is_some() {
            let blank = |character| if matches!(character, '\n' | '\r' | '\t') { character } else { ' ' };
            standard.extend(token.chars().map(blank));
            continue;
        }
        if let (']' | '}', Some(comma)) = (first, comma) {
            standard.replace_range(comma..=comma, " ");
        }
        comma = (first == ',' && !matches!(last, '[' | '{' | ',')).then_some(standard.len());
        last = first;
        standard.push_str(token);
    }
    standard
}

/// The length of the string, comment or character that begins `text`.
fn token_length(text: &str, first: char) -> usize {
    match first {
        '"' => {
            let mut is_escaped = true;
            let end = text.bytes().position(|byte| {
                let ends = byte == b'"' && !is_escaped;
                is_escaped = byte == b'\\' && !is_escaped;
                ends
            });
            end.map_or(text.len(), |end| end + 1)
        }
        '#' => text.find(['\n', '\r']).unwrap_or(text.len()),
        '/' if text.starts_with("//") => text.find(['\n', '\r']).unwrap_or(text.len()),
        '/' if text.starts_with("/*") => text[2..].find("*/").map_or(text.len(), |end| end + 4),
        _ => first.len_utf8(),
    }
}

/// The YAML text with spaces in place of no-break spaces and others in the indentation; `None` if it has none. The lines of
/// a text block keep them beyond the indentation of its first line.
pub(super) fn with_plain_indentation(text: &str) -> Option<String> {
    let is_wide = |c: char| !c.is_ascii() && c.is_whitespace() && !matches!(c, '\u{85}' | '\u{2028}' | '\u{2029}');
    let mut plain = String::with_capacity(text.len());
    // The indentation of the current text block. It is 0 until the first line of the block.
    let mut block = None;
    for line in text.split_inclusive('\n') {
        let content = line.trim_start_matches(|character| character == ' ' || is_wide(character));
        let spaces = line[..line.len() - content.len()].chars().count();
        if !content.trim().is_empty() {
            block = block.map(|own| if own == 0 { spaces } else { own }).filter(|own| *own > 0 && spaces >= *own);
        }
        for (column, character) in line.chars().enumerate() {
            let is_indentation = column < spaces.min(block.unwrap_or(spaces));
            plain.push(if is_indentation { ' ' } else { character });
        }
        if block.is_none() && begins_block(content) {
            block = Some(0);
        }
    }
    (plain != text).then_some(plain)
}

/// Whether a YAML line ends with the sign of a text block, such as `|` or `>-`.
fn begins_block(line: &str) -> bool {
    let line = line.split(" #").next().unwrap_or_default();
    let sign = line.split_whitespace().next_back().unwrap_or_default();
    sign.strip_prefix(['|', '>']).is_some_and(|rest| rest.bytes().all(|byte| matches!(byte, b'+' | b'-' | b'0'..=b'9')))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_fence_around_the_whole_text_is_removed() {
        for (text, expected) in [
            ("```yaml\na: 1\n```\n", "\na: 1\n"),
            ("\n  ```\n  a: 1\n  ```", "\n  \n  a: 1\n"),
            ("````json\r\n{}\r\n````", "\r\n{}\r\n"),
            ("```\na: 1\n", "\na: 1\n"),
            ("```", ""),
            ("```\na: |\n  ```", "\na: |\n  ```"),
            ("a: |\n  ```\n  b\n  ```\n", "a: |\n  ```\n  b\n  ```\n"),
            ("```a``` b", "```a``` b"),
            ("", ""),
        ] {
            assert_eq!(without_fence(text), expected, "{text:?}");
        }
    }

    #[test]
    fn json_keeps_strings_and_positions() {
        for (text, expected) in [
            (r#"{"a": "//, }\"/*", /* é */ "b": [1, 2, ], }"#, r#"{"a": "//, }\"/*",         "b": [1, 2  ]  }"#),
            ("// note\n{\u{a0}\"a\u{a0}\": 1 // one, }\r\n}", "       \n{ \"a\u{a0}\": 1          \r\n}"),
            ("[,]", "[,]"),
            ("[1,,]", "[1,,]"),
            ("[1, # last?\n]", "[1         \n]"),
            ("[1, // last\n]", "[1         \n]"),
            ("{\"a\": \"", "{\"a\": \""),
            ("/*/ {}", "      "),
        ] {
            assert_eq!(standard_json(text), expected, "{text:?}");
        }
    }

    #[test]
    fn text_blocks_keep_their_own_spaces() {
        let copied =
            "a:\n\u{a0} b: |  # code\n\n\u{a0} \u{a0} if x:\n    \u{a0}\u{a0}y\n\u{a0}\u{a0}c: \u{a0}d\u{a0}\n";
        let plain = "a:\n  b: |  # code\n\n    if x:\n    \u{a0}\u{a0}y\n  c: \u{a0}d\u{a0}\n";
        assert_eq!(with_plain_indentation(copied).as_deref(), Some(plain));
        assert_eq!(with_plain_indentation("a: |\n  b\n  \u{a0}c\n"), None);
    }
}
