//! The subset of PromQL that rules use. Pure.

mod error;
mod evaluate;
mod parse;
mod tokens;

use std::collections::BTreeMap;
use std::time::Duration;

use crate::labels::{Labels, Matcher};
use crate::series::History;

pub use self::error::QueryError;
pub(crate) use self::tokens::parse_duration;

/// Series with their values.
pub type Vector = Vec<(Labels, f64)>;

/// An expression whose result is a list of series.
#[derive(Clone, Debug, PartialEq)]
pub struct Query(Expression);

#[derive(Clone, Debug, PartialEq)]
enum Expression {
    Number(f64),
    Select(Selector),
    /// `rate` or `increase`.
    Growth {
        selector: Selector,
        range: Duration,
        is_per_second: bool,
    },
    Call(Function, Box<Expression>),
    Aggregate(Aggregation, Grouping, Box<Expression>),
    Binary(Operator, Grouping, Box<[Expression; 2]>),
}

#[derive(Clone, Debug, PartialEq)]
struct Selector {
    metric: String,
    matchers: Vec<Matcher>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Function {
    Abs,
    Absent,
    Vector,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Aggregation {
    Sum,
    Avg,
    Min,
    Max,
    Count,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Operator {
    Or,
    And,
    Unless,
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// The labels that identify a group or a pair: `by` and `on`, or `without` and `ignoring`.
#[derive(Clone, Debug, PartialEq)]
enum Grouping {
    Only(Vec<String>),
    Except(Vec<String>),
}

impl Query {
    /// Reads an expression.
    ///
    /// # Errors
    /// The first mistake or unsupported feature.
    pub fn parse(text: &str) -> Result<Self, QueryError> {
        let expression = parse::parse(tokens::split(text)?)?;
        if expression.is_number() {
            return Err(QueryError::NoMetric);
        }
        Ok(Self(expression))
    }

    /// The series for which the expression holds at the last time in `history`.
    pub fn evaluate(&self, history: &History) -> Vector {
        evaluate::vector(&self.0, history)
    }

    /// Adds its metrics to `ranges`, each with the longest time that is needed of it.
    pub fn add_ranges(&self, ranges: &mut BTreeMap<String, Duration>) {
        self.0.add_ranges(ranges);
    }
}

impl Expression {
    fn is_number(&self) -> bool {
        matches!(self, Self::Number(_))
    }

    fn add_ranges(&self, ranges: &mut BTreeMap<String, Duration>) {
        let (selector, range) = match self {
            Self::Number(_) => return,
            Self::Select(selector) => (selector, Duration::ZERO),
            Self::Growth { selector, range, .. } => (selector, *range),
            Self::Call(_, inner) | Self::Aggregate(_, _, inner) => return inner.add_ranges(ranges),
            Self::Binary(_, _, sides) => return sides.iter().for_each(|side| side.add_ranges(ranges)),
        };
        let longest = ranges.entry(selector.metric.clone()).or_default();
        *longest = range.max(*longest);
    }
}
