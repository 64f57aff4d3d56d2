//! The key of a queue: an expression that groups jobs by their input. Pure.

use fleet_core::Timestamp;
use fleet_core::limits::REFERENCE_BYTES_MAX;
use fleet_workflow::expr::template::to_text;
use fleet_workflow::expr::{Names, Program, Val, begin_event, expression_body};
use fleet_workflow::machine::INTERPRETER_VERSION;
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
        let names = Names { variables: &[], interpreter: INTERPRETER_VERSION };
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
