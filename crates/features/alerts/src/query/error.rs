//! The mistakes in an expression, and the parts of PromQL that rules cannot use.

use crate::labels::MatcherError;
use crate::limits::TOKENS_MAX;

const FUNCTIONS: &str = "rate, increase, abs, absent, vector, sum, avg, min, max and count";

/// Why a text is no [`Query`](super::Query).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// A text runs to the end of the expression.
    #[error("a text has no closing quote")]
    UnclosedText {
        /// The position of its opening quote, bytes.
        offset: usize,
    },
    /// A character belongs to no token.
    #[error("`{sign}` is not supported")]
    UnsupportedSign {
        /// The character.
        sign: char,
        /// Its position, bytes.
        offset: usize,
    },
    /// It is above the limit.
    #[error("the expression has more than {TOKENS_MAX} words and signs")]
    TooLong,
    /// It has this keyword of PromQL.
    #[error("`{0}` is not supported")]
    UnsupportedWord(&'static str),
    /// It calls this function.
    #[error("the function `{0}` is not supported; there are {FUNCTIONS}")]
    UnsupportedFunction(String),
    /// A token stands in the wrong place.
    #[error("expected {expected}, found {found}")]
    Unexpected {
        /// What may stand there.
        expected: String,
        /// What does, as people read it.
        found: String,
    },
    /// This word begins as a number.
    #[error("`{0}` is not a number")]
    NotNumber(String),
    /// This word stands where a duration belongs.
    #[error("`{0}` is not a duration such as 30s, 5m or 1h30m")]
    NotDuration(String),
    /// An operator or a function has the wrong kind of operand.
    #[error("`{name}` needs {needs}")]
    Operand {
        /// The operator or function.
        name: String,
        /// What it takes.
        needs: &'static str,
    },
    /// Another expression has a range.
    #[error("only `rate` and `increase` take a range")]
    MisplacedRange,
    /// A range is empty, or longer than the history.
    #[error("a range is longer than 0 and at most 1h")]
    RangeOutOfBounds,
    /// This label has no condition.
    #[error("expected =, !=, =~ or !~ and a text in quotes after `{0}`")]
    IncompleteMatcher(String),
    /// A condition on a label is not valid.
    #[error(transparent)]
    Matcher(#[from] MatcherError),
    /// It is only a number.
    #[error("the expression names no metric; `vector(1)` is always true")]
    NoMetric,
}
