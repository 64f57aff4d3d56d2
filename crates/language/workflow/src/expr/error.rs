//! Why an expression does not compile, or has no result.
//!
//! A job can catch the error of an evaluation and send its text. So a replay needs the same messages as the first run.

use super::instrument::NESTING_MAX;
use super::program::EXPRESSION_BYTES_MAX;

/// Why an expression, or a text with expressions, does not compile.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ExpressionError {
    /// The parser cannot read it.
    #[error("the expression is {0}")]
    Malformed(Malformation),
    /// An expression in a text has no end.
    #[error("`${{` without `}}` in `{excerpt}`")]
    Unclosed {
        /// The position of the `${` in the text, bytes.
        offset: usize,
        /// The beginning of the text.
        excerpt: String,
    },
    /// A URI template has a single brace.
    #[error("`{template}` has a brace without its other one")]
    UnpairedBrace {
        /// The position of the brace, bytes.
        offset: usize,
        /// The whole template.
        template: String,
    },
    /// A URI template has this text in braces, which is no name.
    #[error("`{{{0}}}` is not simple expansion: a name of letters, digits, _ and .")]
    NotSimpleExpansion(String),
    /// No function has this name.
    #[error("there is no function `{0}`")]
    UnknownFunction(String),
    /// This function of jq is left out on purpose.
    #[error("there is no function `{0}`, because expressions cannot access the machine")]
    MachineFunction(String),
    /// A call has too many or too few arguments.
    #[error("the function `{function}` takes {} arguments, not {given}", alternatives(.expected))]
    ArgumentCount {
        /// The name of the function.
        function: String,
        /// The numbers that it takes.
        expected: Vec<usize>,
        /// The number in the call.
        given: usize,
    },
    /// A function of the author takes another function.
    #[error("the parameters of the function `{function}` must be values: `${parameter}` instead of `{parameter}`")]
    FilterParameter {
        /// The name of the function.
        function: String,
        /// The name of the parameter.
        parameter: String,
    },
    /// This function of the author calls itself.
    #[error("the function `{0}` calls itself; recursion is not allowed here")]
    Recursion(String),
    /// A variable does not exist at this place.
    #[error("there is no variable `{name}` here{}", available(.known))]
    UnknownVariable {
        /// Its name, with `$`.
        name: String,
        /// The variables at this place, with `$`.
        known: Vec<String>,
    },
    /// Another name is not defined.
    #[error("there is no {what} `{name}`")]
    Undefined {
        /// The kind of the name, such as a label.
        what: &'static str,
        /// The name.
        name: String,
    },
    /// The engine refuses the expression that begins with this text.
    #[error("cannot load the expression `{0}`")]
    NotLoaded(String),
    /// The engine refuses it without a reason.
    #[error("the expression does not compile")]
    NotCompiled,
    /// The engine itself has failed.
    #[error(transparent)]
    Engine(#[from] EngineFailure),
}

/// The message, for callers that only show it.
impl From<ExpressionError> for String {
    fn from(error: ExpressionError) -> Self {
        error.to_string()
    }
}

impl ExpressionError {
    /// Whether it is about the name or the definition of a function.
    pub(crate) fn concerns_function(&self) -> bool {
        matches!(
            self,
            Self::UnknownFunction(_)
                | Self::MachineFunction(_)
                | Self::ArgumentCount { .. }
                | Self::FilterParameter { .. }
                | Self::Recursion(_)
        )
    }
}

fn alternatives(counts: &[usize]) -> String {
    Vec::from_iter(counts.iter().map(usize::to_string)).join(" or ")
}

fn available(variables: &[String]) -> String {
    if variables.is_empty() { String::new() } else { format!("; there are {}", variables.join(", ")) }
}

/// Why the parser cannot read an expression. The message follows "the expression is".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Malformation {
    /// It is above the limit of length.
    #[error("longer than {EXPRESSION_BYTES_MAX} bytes")]
    TooLong,
    /// It is above the limit of depth.
    #[error("nested deeper than {NESTING_MAX} levels")]
    TooDeep,
    /// It has a mistake at a known position.
    #[error("not jq: expected {expected} {}{correction}", place(.excerpt))]
    Syntax {
        /// The position of the mistake in the expression, bytes.
        offset: usize,
        /// What the parser expects there.
        expected: String,
        /// The text from there on, shortened. It is empty at the end.
        excerpt: String,
        /// The end of the message, if the mistake is a habit from another language.
        correction: String,
    },
    /// It has a mistake for which the parser gives no position.
    #[error("not jq")]
    Unreadable,
}

fn place(excerpt: &str) -> String {
    if excerpt.is_empty() { "at its end".to_owned() } else { format!("at `{excerpt}`") }
}

/// Why an evaluation has no result. Each cause has its whole message, because that quotes values and limits of the moment.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EvaluationError {
    /// The expression raises an error, as `error("…")` and `1 + "a"` do. In jq, an error is only a value.
    #[error("{0}")]
    Raised(String),
    /// The evaluation or its result is above a limit, or was interrupted.
    #[error("{0}")]
    Limit(String),
    /// Strict evaluation refuses what jq would accept.
    #[error("{0}")]
    Mistake(String),
    /// The place of a value, such as a part of an address, cannot hold it.
    #[error("{0}")]
    Misplaced(String),
    /// A secret is not available.
    #[error("{0}")]
    Secret(String),
    /// The engine itself has failed.
    #[error(transparent)]
    Engine(#[from] EngineFailure),
}

/// The message, for callers that only show it.
impl From<EvaluationError> for String {
    fn from(error: EvaluationError) -> Self {
        error.to_string()
    }
}

/// A failure of the engine for expressions.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EngineFailure {
    /// The system gives no thread for a deep expression, for this reason.
    #[error("cannot start a thread for the expression: {0}")]
    NoThread(String),
    /// The engine has a bug.
    #[error("the expression engine failed on this expression")]
    Panic,
}
