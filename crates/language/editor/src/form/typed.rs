//! Turns the text that somebody has typed into a field into YAML.
//!
//! Many expressions and sentences are also valid YAML with another meaning: `. + {id: .id}` and `Team: ops` are maps. So
//! the field decides, and a text is read as YAML only if it has a form that the field accepts.

use fleet_workflow::expr;
use serde_json::Value;

use super::{Control, Field, numbers};
use crate::{Error, fragment};

/// The values that a field accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Meaning {
    /// Any value that its control can hold.
    Yaml,
    /// A number, however it is written.
    Number,
    /// An expression, or an object with `${ }` in its texts.
    Transform,
    /// A text, and perhaps a number, a boolean or a list, but no object.
    Text { may_be_list: bool },
}

/// The YAML for the text `entered` in `field`.
pub(super) fn yaml(field: &Field, entered: &str) -> Result<String, Error> {
    let trimmed = entered.trim_end();
    let is_yaml = match (field.meaning, &field.control) {
        (Meaning::Transform, control) => is_object(trimmed, matches!(control, Control::Yaml(_))),
        (
            _,
            Control::Text
            | Control::Expression
            | Control::Next(_)
            | Control::Cron
            | Control::Zone
            | Control::Connection(_),
        ) => {
            return Ok(fragment::string(entered));
        }
        (_, Control::Choice(_)) => true,
        (_, Control::Yaml(_)) if entered.starts_with("${") => false,
        (Meaning::Text { may_be_list }, Control::Yaml(_)) => is_written_value(trimmed, may_be_list),
        (Meaning::Number, Control::Yaml(_)) => return Ok(trimmed.to_owned()),
        (Meaning::Yaml, Control::Yaml(_)) => true,
    };
    if is_yaml { numbers::check(trimmed).map(|()| trimmed.to_owned()) } else { Ok(fragment::string(trimmed)) }
}

/// Whether the text of a transformation is an object in YAML. `was_object` says whether it replaces one.
fn is_object(text: &str, was_object: bool) -> bool {
    let Ok(Value::Object(members)) = fragment::parse(text) else { return false };
    let is_name = |key: &String| key.chars().all(|letter| letter.is_alphanumeric() || "_-".contains(letter));
    if !text.trim_start().starts_with('{') {
        return members.keys().all(is_name) || was_object && !text.trim_start().starts_with(['.', '$', '[', '(']);
    }

    // Both languages write objects in braces. In `{state: paid}`, jq would call a function that does not exist.
    let reads_data = |value: &Value| value.as_str().is_some_and(|text| text.starts_with(['.', '$']));
    text.contains("${") || was_object && !members.values().any(reads_data) && expr::check(text, &[]).is_err()
}

/// Whether a text is a list, a number, a boolean or a text in quotes, as the field itself would show them.
fn is_written_value(text: &str, may_be_list: bool) -> bool {
    match fragment::parse(text) {
        Ok(Value::Array(_)) => may_be_list,
        Ok(Value::String(_)) => text.starts_with(['\'', '"', '|', '>']),
        Ok(Value::Number(number)) => numbers::is_exact(&number, text),
        Ok(Value::Bool(value)) => value.to_string() == text,
        Ok(Value::Null | Value::Object(_)) | Err(_) => false,
    }
}
