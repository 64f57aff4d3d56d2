//! Writes a JSON value as block-style YAML that reads back as the same value.

use serde_json::Value;

/// Words that some YAML readers do not take for text.
const KEYWORDS: [&str; 11] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n", "nan", "inf"];

pub(crate) fn write(value: &Value) -> String {
    let mut text = String::new();
    block(&mut text, value, 0);
    text
}

/// Writes a value whose first line is already indented.
fn block(out: &mut String, value: &Value, indent: usize) {
    let margin = |index: usize| " ".repeat(if index == 0 { 0 } else { indent });
    match value {
        Value::Object(members) if !members.is_empty() => {
            for (index, (key, member)) in members.iter().enumerate() {
                let is_nested = member.as_object().is_some_and(|members| !members.is_empty())
                    || member.as_array().is_some_and(|items| !items.is_empty());
                let gap = if is_nested { format!("\n{}", " ".repeat(indent + 2)) } else { " ".to_owned() };
                out.push_str(&format!("{}{}:{gap}", margin(index), scalar(key)));
                block(out, member, indent + 2);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, item) in items.iter().enumerate() {
                out.push_str(&format!("{}- ", margin(index)));
                block(out, item, indent + 2);
            }
        }
        Value::String(text) if indent > 0 && fits_lines(text) => {
            out.push_str(if text.ends_with('\n') { "|\n" } else { "|-\n" });
            for line in text.lines() {
                out.push_str(&format!("{}{line}\n", " ".repeat(if line.is_empty() { 0 } else { indent })));
            }
        }
        Value::String(text) => out.push_str(&format!("{}\n", scalar(text))),
        other => out.push_str(&format!("{other}\n")),
    }
}

/// Whether a text can be written as a literal block without further indicators.
fn fits_lines(text: &str) -> bool {
    text.contains('\n')
        && !text.starts_with([' ', '\n'])
        && !text.ends_with("\n\n")
        && text.lines().all(|line| !line.ends_with(' '))
        && text.chars().all(|character| character == '\n' || is_visible(character))
}

fn is_visible(character: char) -> bool {
    character == ' ' || character.is_ascii_graphic() || character.is_alphanumeric()
}

fn scalar(text: &str) -> String {
    let is_plain = (text.starts_with(char::is_alphabetic) || text.starts_with('$'))
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !text.contains(" #")
        && !KEYWORDS.contains(&text.to_ascii_lowercase().as_str());
    match text.chars().all(is_visible) {
        true if is_plain => text.to_owned(),
        true => format!("'{}'", text.replace('\'', "''")),
        false => format!("\"{}\"", text.chars().map(escaped).collect::<String>()),
    }
}

fn escaped(character: char) -> String {
    match character {
        '"' | '\\' => format!("\\{character}"),
        '\n' => "\\n".to_owned(),
        '\t' => "\\t".to_owned(),
        _ if is_visible(character) => character.to_string(),
        '\0'..='\u{ffff}' => format!("\\u{:04x}", u32::from(character)),
        _ => format!("\\U{:08x}", u32::from(character)),
    }
}
