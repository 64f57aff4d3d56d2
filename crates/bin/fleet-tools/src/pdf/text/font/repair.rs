//! Saves the valid entries of a table from codes to Unicode. The parser rejects the whole table for one flawed entry.

/// A table with only the valid entries of `table`, if there are any.
pub(super) fn valid_entries(table: &str) -> Option<String> {
    let mut entries = Vec::new();
    for section in table.split("beginbf").skip(1) {
        let body = section.split("endbf").next().unwrap_or(section);
        if let Some(body) = body.strip_prefix("range") {
            entries.extend(ranges(&tokens(body)));
        } else if let Some(body) = body.strip_prefix("char") {
            entries.extend(tokens(body).as_chunks::<2>().0.iter().map(|[code, text]| range(code, code, text)));
        }
    }
    entries.retain(|entry| super::parse_table(entry.as_bytes()).is_some());
    (!entries.is_empty()).then(|| entries.concat())
}

/// Strings with their angle brackets, square brackets, and other words.
fn tokens(mut rest: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    while let Some(start) = rest.find(|character: char| !character.is_whitespace()) {
        rest = &rest[start..];
        let length = match rest.as_bytes()[0] {
            b'[' | b']' => Some(1),
            b'<' => rest.find('>').map(|end| end + 1),
            _ => rest.find(|character: char| character.is_whitespace() || "<[]".contains(character)),
        };
        let (token, after) = rest.split_at(length.unwrap_or(rest.len()));
        tokens.push(token);
        rest = after;
    }
    tokens
}

/// A range has one text that counts up, or a list of texts, which may be too short.
fn ranges(mut tokens: &[&str]) -> Vec<String> {
    let code = |token: &str| u32::from_str_radix(token.trim_matches(['<', '>']), 16).ok();
    let mut entries = Vec::new();
    while let [first, last, text, rest @ ..] = tokens {
        tokens = rest;
        if *text != "[" {
            entries.push(range(first, last, text));
            continue;
        }
        let texts = rest.split(|token| *token == "]").next().unwrap_or(rest);
        tokens = rest.get(texts.len() + 1..).unwrap_or_default();
        let Some((first, last)) = code(first).zip(code(last)) else { continue };
        let codes = (first..=last).map(|code| format!("<{code:08x}>"));
        entries.extend(codes.zip(texts).map(|(code, text)| range(&code, &code, text)));
    }
    entries
}

fn range(first: &str, last: &str, text: &str) -> String {
    format!("beginbfrange {first} {last} {text} endbfrange\n")
}
