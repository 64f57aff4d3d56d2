//! Expressions: jq, evaluated by `jaq` with limits, so that a robot can run them safely and replay them with the same
//! result.
//!
//! Where the DSL leaves it open: an expression returns its first output, or `null` if it has none. In a string with `${
//! }` among other text, each is replaced by its output. Every evaluation has a budget of steps and bytes, which is
//! counted the same way on every machine, so a replay gives the same result or the same error.
//!
//! Expressions have no access to the environment, the clock (`now` is the recorded time of the event), the local time
//! zone, input or output. Functions defined in an expression cannot be recursive or take functions as parameters.
//!
//! The functions are those of jq 1.6. Jobs without [`jq_functions`](fleet_semantics::Semantics::jq_functions) have fewer, and
//! some return other results. Operators, updates and further functions follow jq with
//! [`exact_jq`](fleet_semantics::Semantics::exact_jq).
//!
//! [`ValueRules`] says whether evaluation is `strict`, and whether a value is encoded for its [`place`].

pub(crate) mod advice;
mod arithmetic;
mod deletion;
mod error;
mod exact;
mod for_rows;
mod instrument;
mod interrupt;
mod jaq;
mod library;
mod long_integers;
mod markup;
mod meter;
mod natives;
mod occurrences;
mod order;
pub mod paths;
mod pattern;
pub mod place;
pub mod program;
mod results;
mod rewrite;
mod strict;
pub(crate) mod syntax;
mod table;
pub mod template;
mod update;
pub mod uri;
pub mod val;

pub use error::{EngineFailure, EvaluationError, ExpressionError, Malformation};
pub use interrupt::{Interrupt, InterruptOnDrop};
pub use long_integers::rounds_integer;
pub(crate) use long_integers::{contains_rounded, may_be_rounded};
pub use meter::{LARGE_VALUE_BYTES_MAX, RESULT_BYTES_MAX, VALUE_BYTES_MAX, VALUE_DEPTH_MAX, begin_event};
pub(crate) use meter::{add_work, take_rounding, take_usage};
pub use program::Program;
pub(crate) use strict::DATA_SOURCE;
pub use strict::{Demand, member_path};
pub use template::Template;
pub use val::Val;

use crate::machine::INTERPRETER_VERSION;

/// How a job treats the values of its expressions. Each rule is stricter than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ValueRules {
    /// Evaluation is jq's, and a value is pasted into its text. Jobs of earlier interpreters have these rules.
    Pasted,
    /// As [`Self::Encoded`], but a value fails if pasting it would have had another meaning. The author wrote for an earlier release.
    Checked,
    /// Evaluation is jq's, and a value is encoded for its place: `strict: false`.
    Encoded,
    /// The default. Evaluation also refuses what is a mistake.
    Strict,
}

/// The names that an expression may use.
#[derive(Clone, Copy, Debug)]
pub struct Names<'a> {
    /// The variables, without `$`.
    pub variables: &'a [&'a str],
    /// The interpreter version, which determines the functions.
    pub interpreter: u32,
    /// The rules for its values.
    pub rules: ValueRules,
}

/// These variables, with the functions of the newest interpreter and the results of jq.
impl<'a> From<&'a [&'a str]> for Names<'a> {
    fn from(variables: &'a [&'a str]) -> Self {
        Self { variables, interpreter: INTERPRETER_VERSION, rules: ValueRules::Pasted }
    }
}

/// As for a slice.
impl<'a, const N: usize> From<&'a [&'a str; N]> for Names<'a> {
    fn from(variables: &'a [&'a str; N]) -> Self {
        Self::from(variables.as_slice())
    }
}

/// The data available to an evaluation besides its input.
pub struct Scope<'a> {
    /// The value of a variable, by its name without `$`.
    pub variable: &'a dyn Fn(&str) -> Val,
    /// The placeholder for the secret at these keys. It is used in values that are sent.
    pub secret: &'a dyn Fn(&[String]) -> Result<Val, String>,
    /// The recorded time, milliseconds since the epoch.
    pub now_ms: u64,
    /// Whether the job has received an integer that lost digits. Only then does a strict evaluation search its whole result for one.
    pub has_rounded: bool,
}

/// The text inside `${ … }` if the string contains nothing else.
pub fn expression_body(text: &str) -> Option<&str> {
    let inner = text.trim().strip_prefix("${")?;
    match template::split(text.trim(), &|_| true).ok()?.as_slice() {
        [template::Part::Expression(body)] if inner.ends_with('}') => Some(*body),
        _ => None,
    }
}

/// Checks an expression, bare or in `${ }`.
pub fn check<'a>(text: &str, names: impl Into<Names<'a>>) -> Result<(), ExpressionError> {
    Template::compile_expression(text, names.into()).map(|_| ())
}
