//! Writes jq. Text from a file enters a program only through these functions, so it is always data.

use serde_json::Value;

/// A value as a jq term.
pub(crate) fn literal(value: &Value) -> String {
    match value {
        Value::Number(number) if number.to_string().starts_with('-') => format!("({number})"),
        _ => value.to_string(),
    }
}

/// A text as a jq string.
pub(crate) fn string(text: &str) -> String {
    Value::from(text).to_string()
}

/// The path of a member: `.name` or `["other name"]`. It must follow a term.
pub(crate) fn member(key: &str) -> String {
    if is_identifier(key) { format!(".{key}") } else { format!("[{}]", string(key)) }
}

/// A key in an object: `name` or `"other name"`.
pub(crate) fn key(key: &str) -> String {
    if is_identifier(key) { key.to_owned() } else { string(key) }
}

/// Whether a text consists of ASCII letters, digits and `_`, and does not begin with a digit.
pub(crate) fn is_identifier(text: &str) -> bool {
    text.starts_with(|first: char| !first.is_ascii_digit())
        && text.chars().all(|character| character.is_ascii_alphanumeric() || character == '_')
}

/// A value for a field of a workflow, in which no text is taken for an expression.
pub(crate) fn constant(value: &Value) -> Value {
    match value.to_string().contains("${") {
        true => format!("${{ {} }}", literal(value)).into(),
        false => value.clone(),
    }
}
