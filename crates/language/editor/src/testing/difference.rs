//! The differences between an expected and an actual value, one line for each.

use fleet_core::text::cut;
use serde_json::{Number, Value};

/// Further differences are only counted.
const LINES_MAX: usize = 20;
/// Longest value in a line, bytes.
const VALUE_BYTES_MAX: usize = 200;

/// The differences between two values that are called `name`. The order of keys does not matter.
pub(super) fn differences(name: &str, expected: &Value, actual: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    compare(name, Some(expected), Some(actual), &mut lines);
    if let more @ 1.. = lines.len().saturating_sub(LINES_MAX) {
        lines.truncate(LINES_MAX);
        lines.push(format!("{name}: {more} more differences"));
    }
    lines
}

fn compare(path: &str, expected: Option<&Value>, actual: Option<&Value>, lines: &mut Vec<String>) {
    match (expected, actual) {
        (Some(Value::Object(expected)), Some(Value::Object(actual))) => {
            for key in expected.keys().chain(actual.keys().filter(|key| !expected.contains_key(*key))) {
                let is_plain = key.chars().all(|character| character.is_alphanumeric() || character == '_');
                let path = if is_plain { format!("{path}.{key}") } else { format!("{path}[{}]", Value::from(&**key)) };
                compare(&path, expected.get(key), actual.get(key), lines);
            }
        }
        (Some(Value::Array(expected)), Some(Value::Array(actual))) => {
            for index in 0..expected.len().max(actual.len()) {
                compare(&format!("{path}[{index}]"), expected.get(index), actual.get(index), lines);
            }
        }
        (Some(Value::Number(expected)), Some(Value::Number(actual))) if is_same(expected, actual) => {}
        _ if expected == actual => {}
        _ => {
            let [expected, actual] = [expected, actual].map(|value| value.map_or_else(|| "nothing".to_owned(), short));
            lines.push(format!("{path}: expected {expected}, got {actual}"));
        }
    }
}

/// Whether an integer and a float are equal, such as `2` and `2.0`. Two large integers may differ and have the same float.
fn is_same(left: &Number, right: &Number) -> bool {
    (left.is_f64() || right.is_f64()) && left.as_f64() == right.as_f64()
}

/// A value as JSON, shortened if it is long.
pub(super) fn short(value: &Value) -> String {
    let text = value.to_string();
    if text.len() > VALUE_BYTES_MAX { format!("{}…", cut(&text, VALUE_BYTES_MAX)) } else { text }
}
