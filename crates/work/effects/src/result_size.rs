//! The limits of a result: its bytes as JSON, and the number of its values, which determines the memory that it needs.

use std::io;

use fleet_core::limits::{EARLY_RESULT_BYTES_MAX, EFFECT_RESULT_BYTES_MAX, EFFECT_RESULT_VALUES_MAX};
use fleet_semantics::Semantics;
use fleet_workflow::machine::event::ErrorObject;
use serde_json::Value;

/// Measures JSON text without parsing it.
#[derive(Default)]
struct Meter {
    bytes: usize,
    /// Commas and opening brackets outside of strings: one for each value inside the outermost, and one for each empty container.
    values: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl Meter {
    fn add(&mut self, json: &[u8]) {
        self.bytes += json.len();
        for byte in json {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' => self.is_escaped = true,
                b'"' => self.is_in_string = !self.is_in_string,
                b',' | b'[' | b'{' if !self.is_in_string => self.values += 1,
                _ => {}
            }
        }
    }

    fn check_values(&self) -> Result<(), ErrorObject> {
        if self.values <= EFFECT_RESULT_VALUES_MAX {
            return Ok(());
        }
        Err(too_large(format!("the result has {} values; the limit is {EFFECT_RESULT_VALUES_MAX}", self.values)))
    }
}

impl io::Write for Meter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.add(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The largest result of a job with this `interpreter` version.
pub(crate) fn bytes_max(interpreter: u32) -> usize {
    if Semantics::of(interpreter).large_data { EFFECT_RESULT_BYTES_MAX } else { EARLY_RESULT_BYTES_MAX }
}

/// Refuses `json` before it is parsed, if it has too many values.
pub(crate) fn check_text(json: &str) -> Result<(), ErrorObject> {
    let mut meter = Meter::default();
    if json.len() > EFFECT_RESULT_VALUES_MAX {
        meter.add(json.as_bytes());
    }
    meter.check_values()
}

/// Refuses a `result` that is too large for a job with this `interpreter` version.
pub(crate) fn check(result: &Value, interpreter: u32) -> Result<(), ErrorObject> {
    let mut meter = Meter::default();
    serde_json::to_writer(&mut meter, result).map_err(|error| too_large(error.to_string()))?;
    let bytes_max = bytes_max(interpreter);
    if meter.bytes > bytes_max {
        return Err(too_large(format!("the result has {} bytes as JSON; the limit is {bytes_max}", meter.bytes)));
    }
    meter.check_values()
}

fn too_large(detail: String) -> ErrorObject {
    ErrorObject::standard("runtime", 500, "result too large", detail)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_are_counted_outside_of_strings() {
        let numbers = |count: usize| format!("[{}0]", "0,".repeat(count - 1));
        assert_eq!(check_text(&numbers(EFFECT_RESULT_VALUES_MAX)), Ok(()));
        let refusal = check_text(&numbers(EFFECT_RESULT_VALUES_MAX + 1)).unwrap_err();
        assert_eq!(refusal.detail.as_deref(), Some("the result has 2000001 values; the limit is 2000000"));
        assert_eq!(check_text(&json!(["\\", format!("\"{}", ",".repeat(3_000_000))]).to_string()), Ok(()));
    }

    #[test]
    fn jobs_of_early_versions_keep_their_limit() {
        let result = json!("x".repeat(EARLY_RESULT_BYTES_MAX));
        assert!(check(&result, 8).is_err() && check(&result, 9).is_ok());
    }
}
