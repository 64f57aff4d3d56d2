//! Makes proto files with `edition = "2023"` readable for the parser, which knows only `proto2` and `proto3`. Pure.
//!
//! Such a file is written like `proto3`, but its fields have presence like those of `proto2`. Other features do not
//! change a call, because every receiver accepts packed and unpacked lists.

use std::ops::Range;

/// The editions whose syntax the parser can read.
const EDITIONS: [&str; 2] = ["\"2023\"", "'2023'"];

/// The text as `proto3`, if it is a file with an edition.
pub(super) fn as_proto3(text: &str) -> Option<String> {
    let tokens = tokens(text);
    let token = |index: usize| tokens.get(index).map_or("", |range: &Range<usize>| &text[range.clone()]);
    if (token(0), token(1)) != ("edition", "=") || !EDITIONS.contains(&token(2)) {
        return None;
    }
    let mut changed = String::with_capacity(text.len());
    let mut copied = 0;
    let mut replace = |range: Range<usize>, by: &str| {
        changed.push_str(&text[copied..range.start]);
        changed.push_str(by);
        copied = range.end;
    };
    replace(tokens[0].start..tokens[2].end, "syntax = \"proto3\"");
    for index in 3..tokens.len() {
        let (before, this, next, after) = (token(index - 1), token(index), token(index + 1), token(index + 2));
        // Reserved names are not in quotes.
        if this == "reserved" && matches!(before, "{" | "}" | ";") && is_name(next) && matches!(after, "," | ";") {
            // Without its semicolon, the statement stays, and the parser reports it.
            let end = (index..tokens.len()).find(|index| token(*index) != "," && !is_name(token(*index)));
            if let Some(end) = end.filter(|end| token(*end) == ";") {
                replace(tokens[index].start..tokens[end].start, "");
            }
        }
        // `proto3` has no default values. As a custom option it is dropped with the others.
        if this == "default" && matches!(before, "[" | ",") && next == "=" {
            replace(tokens[index].clone(), "(default)");
        }
    }
    changed.push_str(&text[copied..]);
    Some(changed)
}

fn is_name(token: &str) -> bool {
    token.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
}

/// The positions of words, strings and other characters, without comments.
fn tokens(text: &str) -> Vec<Range<usize>> {
    let mut tokens = Vec::new();
    let mut start = 0;
    while let Some(first) = text[start..].chars().next() {
        let rest = &text[start..];
        let is_word = |part: char| part.is_alphanumeric() || part == '_';
        let end = |end: &str| rest[2..].find(end).map_or(rest.len(), |length| 2 + length + end.len());
        let (length, is_token) = match first {
            '/' if rest.starts_with("//") => (end("\n"), false),
            '/' if rest.starts_with("/*") => (end("*/"), false),
            '"' | '\'' => (string_length(rest, first), true),
            _ if is_word(first) => (rest.find(|part: char| !is_word(part)).unwrap_or(rest.len()), true),
            _ => (first.len_utf8(), !first.is_whitespace()),
        };
        if is_token {
            tokens.push(start..start + length);
        }
        start += length;
    }
    tokens
}

/// The length of the string at the beginning of `text`, with its quotes.
fn string_length(text: &str, quote: char) -> usize {
    let mut is_escaped = false;
    let end = text.char_indices().skip(1).find(|(_, part)| {
        let ends = *part == quote && !is_escaped;
        is_escaped = *part == '\\' && !is_escaped;
        ends
    });
    end.map_or(text.len(), |(index, _)| index + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_with_an_edition_becomes_proto3() {
        let file = "// edition\nedition = \"2023\"; /* reserved a; */\nmessage M {\n reserved a, b;\n reserved 4 to 6;\n\
                    string reserved = 1 [default = \"a;\\\"\", deprecated = true];\n}\n";
        let expected = "// edition\nsyntax = \"proto3\"; /* reserved a; */\nmessage M {\n ;\n reserved 4 to 6;\n\
                        string reserved = 1 [(default) = \"a;\\\"\", deprecated = true];\n}\n";
        assert_eq!(as_proto3(file).as_deref(), Some(expected));
    }

    #[test]
    fn incomplete_statement_stays_for_the_parser() {
        let file = "edition = \"2023\";\nmessage M { reserved a, b\n int32 c = 1 [default = 5]; }";
        let expected = "syntax = \"proto3\";\nmessage M { reserved a, b\n int32 c = 1 [(default) = 5]; }";
        assert_eq!(as_proto3(file).as_deref(), Some(expected));
    }

    #[test]
    fn other_files_stay_unchanged() {
        for file in ["", "/", "\"", "/*", "syntax = \"proto3\";", "edition = \"2099\";", "message edition {}"] {
            assert_eq!(as_proto3(file), None, "{file}");
        }
    }
}
