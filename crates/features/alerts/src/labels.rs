//! Labels of series and alerts, and conditions on them. Pure.

use std::collections::BTreeMap;

use regex::{Regex, RegexBuilder};

/// Labels by name.
pub type Labels = BTreeMap<String, String>;

/// The label with the name of an alert's rule.
pub const ALERT_NAME: &str = "alertname";
/// The label with the name of a node.
pub const NODE: &str = "node";
/// The label with the severity.
pub const SEVERITY: &str = "severity";

/// The operators of matchers, the longer ones first.
pub(crate) const OPERATORS: [&str; 4] = ["=~", "!~", "!=", "="];
/// Most memory of a compiled regular expression, bytes.
const REGEX_BYTES_MAX: usize = 1 << 20;

/// The value of a label. A missing label is empty.
pub fn value_of<'a>(labels: &'a Labels, name: &str) -> &'a str {
    labels.get(name).map_or("", String::as_str)
}

/// Why a text is no [`Matcher`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MatcherError {
    /// This text has another form.
    #[error("`{0}` is not a matcher; use the name of an alert or LABEL=VALUE")]
    Malformed(String),
    /// This pattern has a mistake, or is too large.
    #[error("`{0}` is not a valid regular expression")]
    InvalidPattern(String),
}

/// A condition on one label.
#[derive(Clone, Debug)]
pub struct Matcher {
    label: String,
    value: String,
    pattern: Option<Regex>,
    is_negated: bool,
}

impl PartialEq for Matcher {
    fn eq(&self, other: &Self) -> bool {
        (&self.label, &self.value, self.pattern.is_some(), self.is_negated)
            == (&other.label, &other.value, other.pattern.is_some(), other.is_negated)
    }
}

impl Matcher {
    /// `operator` is one of [`OPERATORS`]. A regular expression must match the whole value.
    pub(crate) fn new(label: &str, operator: &str, value: &str) -> Result<Self, MatcherError> {
        let compile = || RegexBuilder::new(&format!("^(?:{value})$")).size_limit(REGEX_BYTES_MAX).build();
        let pattern = operator.ends_with('~').then(compile).transpose();
        let pattern = pattern.map_err(|_| MatcherError::InvalidPattern(value.to_owned()))?;
        Ok(Self { label: label.to_owned(), value: value.to_owned(), pattern, is_negated: operator.starts_with('!') })
    }

    /// Reads the name of an alert, or a condition such as `node=a` or `node=~"a.*"`.
    ///
    /// # Errors
    /// If it is neither, or its regular expression is not valid.
    pub fn parse(text: &str) -> Result<Self, MatcherError> {
        let wrong = || MatcherError::Malformed(text.to_owned());
        let Some(start) = text.find(['=', '!']) else {
            return if text.trim().is_empty() { Err(wrong()) } else { Self::new(ALERT_NAME, "=", text.trim()) };
        };
        let (label, rest) = text.split_at(start);
        let split = |operator: &'static str| Some((operator, rest.strip_prefix(operator)?));
        match OPERATORS.into_iter().find_map(split) {
            Some((operator, value)) if is_name(label.trim()) && !value.starts_with('=') => {
                Self::new(label.trim(), operator, value.trim().trim_matches(['"', '\'']))
            }
            _ => Err(wrong()),
        }
    }

    /// The name of its label.
    pub(crate) fn label(&self) -> &str {
        &self.label
    }

    /// The only value that it accepts, if its operator is `=`.
    pub(crate) fn exact_value(&self) -> Option<&str> {
        (self.pattern.is_none() && !self.is_negated).then_some(&self.value)
    }

    /// Whether `labels` meet the condition.
    pub fn matches(&self, labels: &Labels) -> bool {
        let found = value_of(labels, &self.label);
        self.pattern.as_ref().map_or(found == self.value, |pattern| pattern.is_match(found)) != self.is_negated
    }
}

/// Whether `text` is a valid name of a label.
pub(crate) fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
