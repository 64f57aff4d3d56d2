//! The reason why a file cannot be read, and the setting that would help.

use std::fmt;

use crate::Setting;

/// The class of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The file is damaged, ambiguous or too large, or an option is wrong.
    Invalid,
    /// The file has no such sheet.
    NotFound,
}

/// Displays the cause as a clause about the file, such as "it is encrypted; save it without a password".
///
/// The cause names no option, because each caller spells options in its own way: see [`Error::explain`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    kind: ErrorKind,
    cause: String,
    /// Settings, each with the value to give it, such as "the number of the header row". The likeliest comes first.
    remedies: Vec<(Setting, String)>,
}

impl Error {
    pub(crate) fn new(kind: ErrorKind, cause: impl Into<String>) -> Self {
        Self { kind, cause: cause.into(), remedies: Vec::new() }
    }

    pub(crate) fn invalid(cause: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, cause)
    }

    /// The error of a parser.
    pub(crate) fn damaged(cause: impl fmt::Display) -> Self {
        Self::invalid(crate::book::damaged(cause))
    }

    pub(crate) fn resolved_by(mut self, setting: Setting, value: impl Into<String>) -> Self {
        self.remedies.push((setting, value.into()));
        self
    }

    /// Puts a `subject` before the cause.
    pub(crate) fn about(self, subject: &str) -> Self {
        Self { cause: format!("{subject} {}", self.cause), ..self }
    }

    /// Its class.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// The option that is most likely to resolve it.
    pub fn setting(&self) -> Option<Setting> {
        self.remedies.first().map(|(setting, _)| *setting)
    }

    /// The next step, such as "set `--first-row` to 3". `spelling` names an option, if the caller offers it.
    pub fn advice(&self, spelling: impl Fn(Setting) -> Option<&'static str>) -> Option<String> {
        let offered = |(setting, value): &(Setting, String)| Some(format!("`{}` to {value}", spelling(*setting)?));
        let choices: Vec<String> = self.remedies.iter().filter_map(offered).collect();
        (!choices.is_empty()).then(|| format!("set {}", choices.join(", or ")))
    }

    /// The cause, followed by the [`Error::advice`].
    pub fn explain(&self, spelling: impl Fn(Setting) -> Option<&'static str>) -> String {
        match self.advice(spelling) {
            Some(advice) if self.cause.contains("; ") => format!("{self}, or {advice}"),
            Some(advice) => format!("{self}; {advice}"),
            None => self.to_string(),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.cause)
    }
}

impl std::error::Error for Error {}
