//! Formats the value of a parameter as the document describes it.

use serde_json::Value;

use super::{Notation, Parameter};
use crate::expr::uri::encode;

/// Encodes one part of a value.
pub(super) type Encode = fn(&str) -> String;

/// Converts a scalar to text and any other value to JSON.
pub(super) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Percent-encodes everything except unreserved characters.
pub(super) fn encoded(text: &str) -> String {
    let mut encoded = String::new();
    encode(text, &mut encoded);
    encoded
}

/// As [`encoded`], but keeps the reserved characters without a meaning in a query, and characters that are already
/// encoded.
fn reserved(text: &str) -> String {
    let is_kept = |part: char| "!$'()*,/:;=?@".contains(part);
    let mut result = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(|part: char| part == '%' || is_kept(part)) {
        let (before, kept) = rest.split_at(at);
        result.push_str(&encoded(before));
        let is_encoded = kept.get(1..3).is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_hexdigit()));
        let length = if kept.starts_with('%') && is_encoded { 3 } else { 1 };
        match &kept[..length] {
            "%" => result.push_str("%25"),
            kept => result.push_str(kept),
        }
        rest = &kept[length..];
    }
    result + &encoded(rest)
}

/// Joins the parts of an array or object. `between` separates the key and value of a member.
fn join(value: &Value, separator: &str, between: &str, encode: Encode) -> String {
    let parts: Vec<String> = match value {
        Value::Array(items) => items.iter().map(|item| encode(&plain(item))).collect(),
        Value::Object(members) => {
            let member = |(key, value): (&String, &Value)| format!("{}{between}{}", encode(key), encode(&plain(value)));
            members.iter().map(member).collect()
        }
        other => return encode(&plain(other)),
    };
    parts.join(separator)
}

impl Parameter {
    /// How its values are encoded in a query or form.
    pub(super) fn encoding(&self) -> Encode {
        if self.allows_reserved { reserved } else { encoded }
    }

    /// Formats the parameter as names and values for a query or form.
    pub(super) fn pairs(&self, value: &Value, encode: Encode) -> Vec<(String, String)> {
        let pair = |name: &str, value: &Value| (encoded(name), encode(&plain(value)));
        match (self.notation, value) {
            (Notation::Repeated, Value::Array(items)) => items.iter().map(|item| pair(&self.name, item)).collect(),
            (Notation::Repeated, Value::Object(members)) => {
                members.iter().map(|(key, value)| pair(key, value)).collect()
            }
            (Notation::Deep, Value::Object(_) | Value::Array(_)) if self.is_nested => {
                let mut pairs = Vec::new();
                nest(encoded(&self.name), value, encode, &mut pairs);
                pairs
            }
            (Notation::Deep, Value::Object(members)) => {
                let name = encoded(&self.name);
                let deep =
                    |(key, value): (&String, &Value)| (format!("{name}[{}]", encoded(key)), encode(&plain(value)));
                members.iter().map(deep).collect()
            }
            _ => vec![(encoded(&self.name), self.in_one(value, encode))],
        }
    }

    /// Formats the value as one text. Commas between its parts are not encoded; other separators are.
    pub(super) fn in_one(&self, value: &Value, encode: Encode) -> String {
        let name = &self.name;
        match self.notation {
            Notation::Json => encode(&value.to_string()),
            Notation::Joined(separator) if separator != ',' => {
                let separator = encode(&separator.to_string());
                join(value, &separator, &separator, encode)
            }
            Notation::Pairs => join(value, ",", "=", encode),
            Notation::Label { explode: true } => format!(".{}", join(value, ".", "=", encode)),
            Notation::Label { explode: false } => format!(".{}", join(value, ",", ",", encode)),
            Notation::Matrix { explode: true } => match value {
                Value::Array(_) => format!(";{name}={}", join(value, &format!(";{name}="), "", encode)),
                Value::Object(_) => format!(";{}", join(value, ";", "=", encode)),
                _ => format!(";{name}={}", encode(&plain(value))),
            },
            Notation::Matrix { explode: false } => format!(";{name}={}", join(value, ",", ",", encode)),
            Notation::Repeated | Notation::Joined(_) | Notation::Deep => join(value, ",", ",", encode),
        }
    }
}

/// Adds `name[key]=value` for each value in an array or object, at any depth. Members that are `null` are omitted.
fn nest(name: String, value: &Value, encode: Encode, pairs: &mut Vec<(String, String)>) {
    match value {
        Value::Null => {}
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                nest(format!("{name}[{index}]"), item, encode, pairs);
            }
        }
        Value::Object(members) => {
            for (key, value) in members {
                nest(format!("{name}[{}]", encoded(key)), value, encode, pairs);
            }
        }
        other => pairs.push((name, encode(&plain(other)))),
    }
}
