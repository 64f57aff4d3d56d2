//! The key of a queue: an expression that groups jobs by their input. Pure.

use fleet_core::Timestamp;
use fleet_core::limits::REFERENCE_BYTES_MAX;
use fleet_workflow::expr::template::to_text;
use fleet_workflow::expr::{Names, Program, Val, begin_event, expression_body};
use serde_json::Value;

/// Why a job has no key.
#[derive(Debug, thiserror::Error)]
pub enum KeyError {
    /// The expression is wrong, or has failed.
    #[error("the key of the queue, `{text}`: {problem}")]
    Expression {
        /// The expression.
        text: String,
        /// What is wrong.
        problem: String,
    },
    /// The input cannot be read.
    #[error("the input is not JSON: {0}")]
    Input(serde_json::Error),
    /// The value has this many bytes.
    #[error("the value of the queue's key has {0} bytes, at most {REFERENCE_BYTES_MAX} are allowed")]
    TooLong(usize),
}

/// A compiled key. All its values share the budget of one event, so that no expression can occupy the leader for long.
pub struct QueueKey(Program);

impl QueueKey {
    /// Compiles `text`, with or without `${ }`.
    ///
    /// # Errors
    /// If it is no expression.
    pub fn new(text: &str) -> Result<Self, KeyError> {
        let names = Names::from(&[]);
        let program = Program::compile(expression_body(text).unwrap_or(text), names);
        begin_event();
        program
            .map(Self)
            .map_err(|problem| KeyError::Expression { text: text.to_owned(), problem: problem.to_string() })
    }

    /// The value for `input`, as text. `None` for `null`.
    ///
    /// # Errors
    /// If the expression fails, or its value is too long.
    pub fn of(&self, input: &[u8], now: Timestamp) -> Result<Option<String>, KeyError> {
        let input: Value = serde_json::from_slice(input).map_err(KeyError::Input)?;
        let value = self
            .0
            .evaluate(&Val::from(input), &|_| Val::Null, now.0)
            .map_err(|problem| KeyError::Expression { text: self.0.text().to_owned(), problem: problem.to_string() })?;
        if matches!(value, Val::Null) {
            return Ok(None);
        }
        let key = to_text(&value);
        if key.len() > REFERENCE_BYTES_MAX { Err(KeyError::TooLong(key.len())) } else { Ok(Some(key)) }
    }
}

/// The form in which stored keys are compared: `5.0` counts as `5`, also within a list or text.
///
/// A stored key keeps its spelling, so it still matches those from earlier releases, whichever node leads.
pub(crate) fn comparable(key: &str) -> String {
    let ends_number = |character: char| !character.is_ascii_digit() && character != '.';
    let mut plain = String::with_capacity(key.len());
    for part in key.split_inclusive(ends_number) {
        let (number, rest) = part.split_at(part.trim_end_matches(ends_number).len());
        let whole = number.strip_suffix(".0").filter(|digits| !digits.is_empty() && !digits.contains('.'));
        plain.push_str(whole.unwrap_or(number));
        plain.push_str(rest);
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_of_a_number_does_not_separate_keys() {
        for expression in [".id", "[.id, 0.5]", r#""shop-" + (.id | tostring)"#] {
            let key = QueueKey::new(expression).unwrap();
            let of = |input: &str| key.of(input.as_bytes(), Timestamp(0)).unwrap().unwrap();
            assert_eq!(comparable(&of(r#"{"id": 5.0}"#)), of(r#"{"id": 5}"#));
        }
        for key in ["", "50", "5.01", "10.0.0.0", "Köln.0"] {
            assert_eq!(comparable(key), key);
        }
    }
}
