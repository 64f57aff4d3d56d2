//! Finds integers beyond 64 bits, which become floats when JSON is parsed. Pure.

use serde_json::Value;

use super::val::Val;

/// Every integer with at most this many characters fits into 64 bits.
const SHORT_INTEGER_BYTES_MAX: usize = 19;
/// The length of twelve digits with a point and an exponent.
const SHORT_FLOAT_BYTES_MAX: usize = 16;
/// 2 to the power of 63.
const SIGNED_LIMIT: f64 = 9_223_372_036_854_775_808.0;

/// Whether `value` has a float beyond the integers of 64 bits. Only its text could tell whether it has lost digits.
pub(crate) fn may_be_rounded(value: &Value) -> bool {
    let is_beyond = |float: f64| float <= -SIGNED_LIMIT || float >= 2.0 * SIGNED_LIMIT;
    match value {
        Value::Number(number) => number.is_f64() && number.as_f64().is_some_and(is_beyond),
        Value::Array(items) => items.iter().any(may_be_rounded),
        Value::Object(members) => members.values().any(may_be_rounded),
        _ => false,
    }
}

/// Whether `float` is so large that it stands for an integer which arithmetic or parsing has rounded.
pub(super) fn is_beyond_integers(float: f64) -> bool {
    float.is_finite() && float.abs() >= SIGNED_LIMIT
}

/// Whether `value` is such a float, or contains one. A float with few digits, such as `6.02e23`, was written so.
pub(crate) fn contains_rounded(value: &Val) -> bool {
    let members = value.as_members().into_iter().flatten().map(|(_, member)| member);
    let mut parts = value.as_items().into_iter().flatten().chain(members);
    matches!(value, Val::Float(number) if is_beyond_integers(*number) && format!("{number:e}").len() > SHORT_FLOAT_BYTES_MAX)
        || parts.any(contains_rounded)
}

/// Whether parsing changes digits of an integer in `json`.
#[must_use]
pub fn rounds_integer(json: &str) -> bool {
    let mut is_in_string = false;
    let mut is_escaped = false;
    let ends_number = |byte: &u8| {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            _ => {}
        }
        is_in_string || !matches!(byte, b'0'..=b'9' | b'-' | b'+' | b'.' | b'e' | b'E')
    };
    json.as_bytes().split(ends_number).any(|number| {
        number.len() > SHORT_INTEGER_BYTES_MAX && std::str::from_utf8(number).is_ok_and(is_rounded_integer)
    })
}

fn is_rounded_integer(number: &str) -> bool {
    let fits = number.parse::<i64>().is_ok() || number.parse::<u64>().is_ok();
    !fits && !number.contains(['.', 'e', 'E']) && number.parse::<f64>().is_ok_and(|float| float.to_string() != number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_integers_that_lose_digits_count_as_rounded() {
        for json in ["18446744073709551617", "[-9223372036854775809]", r#"{"a\\":12345678901234567890123}"#] {
            assert!(rounds_integer(json), "{json}");
        }
        for json in [
            "[18446744073709551615, -9223372036854775808, 100000000000000000000]",
            "[0.12345678901234567890123, 1.2345678901234568e+22]",
            r#""\" 12345678901234567890123""#,
        ] {
            assert!(!rounds_integer(json), "{json}");
        }
    }
}
