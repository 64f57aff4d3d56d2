//! The value of a parameter: a constant, or a jq term that computes it when the node runs.

use std::fmt;

use serde_json::Value;

use super::prelude;
use crate::jq;

/// A value. It is displayed as one jq term that does not depend on `.`, so it fits anywhere in a program.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Expr {
    Constant(Value),
    Term(String),
}

impl Expr {
    /// The result of any jq program.
    pub(crate) fn jq(program: impl fmt::Display) -> Self {
        Self::Term(format!("({program})"))
    }

    /// The value, if it is known before the job runs.
    pub(crate) fn constant(&self) -> Option<&Value> {
        match self {
            Self::Constant(value) => Some(value),
            Self::Term(_) => None,
        }
    }

    /// The length of the term.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Constant(value) => jq::literal(value).len(),
            Self::Term(term) => term.len(),
        }
    }

    /// The result of a jq filter for this value.
    pub(crate) fn pipe(&self, filter: impl fmt::Display) -> Self {
        Self::jq(format!("{} | {filter}", self.program()))
    }

    /// This value for a place that must not encode its parts, because the converter does that as the original program did.
    pub(crate) fn raw(self) -> Self {
        if self.constant().is_some() { self } else { self.pipe("raw") }
    }

    /// The value as text.
    pub(crate) fn text(self) -> Self {
        match &self {
            Self::Constant(Value::String(_)) => self,
            Self::Constant(Value::Number(number)) => number.to_string().into(),
            Self::Constant(Value::Bool(is_true)) => if *is_true { "True" } else { "False" }.into(),
            Self::Term(term) if term.starts_with('"') || term.ends_with("| as_text)") => self,
            _ => self.pipe("as_text"),
        }
    }

    /// The value as a number. Other text than a number fails the node.
    pub(crate) fn number(self) -> Self {
        match &self {
            Self::Constant(Value::Number(_)) => self,
            Self::Constant(Value::String(text)) => match text.trim().parse() {
                Ok(number) => Self::Constant(Value::Number(number)),
                Err(_) => self.pipe("as_number"),
            },
            _ => self.pipe("as_number"),
        }
    }

    /// The value as a number without its fraction.
    pub(crate) fn integer(self) -> Self {
        match self.clone().number() {
            Self::Constant(value) if value.is_i64() => Self::Constant(value),
            _ => self.pipe("as_integer"),
        }
    }

    /// The value as a boolean. The texts `false`, `no`, `off` and `0` are false.
    pub(crate) fn flag(self) -> Self {
        match &self {
            Self::Constant(Value::Bool(_)) => self,
            Self::Constant(Value::String(text)) => {
                (!["", "false", "no", "off", "0", "none"].contains(&text.trim().to_lowercase().as_str())).into()
            }
            Self::Term(term)
                if [" < 0)", " <= 0)", " > 0)", " >= 0)", " | not)"].iter().any(|end| term.ends_with(end)) =>
            {
                self
            }
            _ => self.pipe("as_flag"),
        }
    }

    /// The value as an array. Text is read as JSON; other values fail the node.
    pub(crate) fn list(self) -> Self {
        self.structured(Value::is_array, "as_list")
    }

    /// The value as an object. Text is read as JSON; other values fail the node.
    pub(crate) fn dict(self) -> Self {
        self.structured(Value::is_object, "as_dict")
    }

    fn structured(self, fits: fn(&Value) -> bool, conversion: &str) -> Self {
        match &self {
            Self::Constant(value) if fits(value) => self,
            Self::Constant(Value::String(text)) => match serde_json::from_str(text).ok().filter(fits) {
                Some(value) => Self::Constant(value),
                None => self.pipe(conversion),
            },
            _ => self.pipe(conversion),
        }
    }

    /// The value for a field of a task: the constant, or `${ }` with the functions that it needs.
    pub(crate) fn field(&self) -> Value {
        match self {
            Self::Constant(value) => jq::constant(value),
            Self::Term(_) => prelude::expression(&self.program()).into(),
        }
    }

    /// The term without parentheses around all of it.
    pub(crate) fn program(&self) -> String {
        let term = self.to_string();
        match term.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')) {
            Some(inner) => inner.to_owned(),
            None => term,
        }
    }
}

impl fmt::Display for Expr {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Constant(value) => formatter.write_str(&jq::literal(value)),
            Self::Term(term) => formatter.write_str(term),
        }
    }
}

impl<T: Into<Value>> From<T> for Expr {
    fn from(value: T) -> Self {
        Self::Constant(value.into())
    }
}
