//! Public signatures have typed errors, because a caller cannot tell from a text whether input, disk or network has failed.

use crate::sources::production_lines;
use crate::{production_files, read, report};

/// The public signatures in `text`, each on one line and with the number of its first: functions, type aliases, the
/// methods of public traits, and the error types of conversions.
fn public_signatures(text: &str) -> Vec<(usize, String)> {
    let mut signatures = Vec::new();
    let mut end_of_trait = None;
    let mut lines = production_lines(text).into_iter();
    while let Some((number, line)) = lines.next() {
        let item = line.trim_start();
        if item.starts_with("pub trait ") && !item.ends_with('}') {
            let indent = &line[..line.len() - item.len()];
            end_of_trait = Some(format!("{indent}}}"));
        }
        end_of_trait.take_if(|end| end == line);

        let mut words = item.split(' ').skip_while(|word| ["pub", "const", "async", "unsafe"].contains(word));
        let has_signature = matches!(words.next(), Some("fn" | "type"));
        let is_public = item.starts_with("pub ") || end_of_trait.is_some() || is_error_of_conversion(item);
        if !has_signature || !is_public {
            continue;
        }

        let mut signature = item.to_owned();
        while !signature.ends_with(['{', '}', ';'])
            && let Some((_, next)) = lines.next()
        {
            signature.push_str(next.trim());
        }
        signatures.push((number, signature));
    }
    signatures
}

fn is_error_of_conversion(item: &str) -> bool {
    item.starts_with("type Err = ") || item.starts_with("type Error = ")
}

/// Whether `signature` has a `String` as its error, at any depth.
fn has_text_error(signature: &str) -> bool {
    let is_conversion_to_text = is_error_of_conversion(signature) && signature.ends_with("= String;");
    let mut arguments = signature.match_indices("Result<").map(|(at, name)| &signature[at + name.len()..]);
    is_conversion_to_text || arguments.any(|text| second_argument(text) == Some("String"))
}

/// The second of the type arguments with which `text` begins.
fn second_argument(text: &str) -> Option<&str> {
    let mut depth = 0;
    let mut start = None;
    for (at, sign) in text.char_indices() {
        match (sign, start) {
            ('>', _) if text[..at].ends_with('-') => {}
            ('<' | '(' | '[', _) => depth += 1,
            ('>' | ')' | ']', _) if depth > 0 => depth -= 1,
            (',', None) if depth == 0 => start = Some(at + 1),
            (',' | '>', _) if depth == 0 => return start.map(|start| text[start..at].trim()),
            _ => {}
        }
    }
    None
}

fn lines_with_text_errors(text: &str) -> Vec<usize> {
    let signatures = public_signatures(text).into_iter();
    signatures.filter(|(_, signature)| has_text_error(signature)).map(|(number, _)| number).collect()
}

#[test]
fn no_public_signature_has_a_text_as_its_error() {
    let mut problems = Vec::new();
    for path in production_files() {
        let numbers = lines_with_text_errors(&read(&path));
        problems.extend(numbers.into_iter().map(|number| format!("{}:{number}", path.display())));
    }
    report("give these a typed error instead of `String`", problems);
}

#[test]
fn text_errors_are_found_in_every_public_signature() {
    let refused = [
        "pub async fn a(\n    b: [u8; 2],\n) -> Result<\n    Vec<(u8, u8)>,\n    String,\n> {\n}",
        "pub fn a() -> Result<Result<u8, String>, Error> {\n}",
        "pub fn a(b: impl Fn() -> Result<fn() -> u8, String>) {\n}",
        "pub type A = Result<u8, String>;",
        "pub trait A {\n    fn b(&self) -> Result<(), String>;\n}",
        "impl FromStr for A {\n    type Err = String;\n}",
    ];
    for text in refused {
        assert_eq!(lines_with_text_errors(text).len(), 1, "{text}");
    }

    let accepted = [
        "pub fn a() -> Result<BTreeMap<u8, String>, Error> {\n    let b: Result<u8, String>;\n}",
        "pub fn a() -> io::Result<(u8, String)> {\n}",
        "pub(crate) fn a() -> Result<(), String> {\n}",
        "pub trait A {\n    fn b();\n}\nfn c() -> Result<(), String> {\n}",
    ];
    for text in accepted {
        assert!(lines_with_text_errors(text).is_empty(), "{text}");
    }
}
