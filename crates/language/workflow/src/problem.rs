//! A problem of a workflow file: its message and position.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::source::Position;

/// The severity of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Severity {
    /// The file is refused.
    Error,
    /// The file is accepted, but the author should see the message.
    Warning,
    /// Explains how a valid part is read.
    Note,
}

/// One problem of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// JSON pointer of the invalid value, or of the object with a missing key.
    pub pointer: String,
    /// Line, from 1.
    pub line: u32,
    /// Column, from 1, in characters.
    pub column: u32,
    /// The problem and, where possible, how to fix it.
    pub message: String,
    /// Error or warning.
    pub severity: Severity,
    /// The argument that a call lacks, if that is the problem. Only the process that has checked the file knows it.
    #[serde(skip)]
    pub missing_argument: Option<Box<MissingArgument>>,
}

/// A required argument that a call of a tool lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MissingArgument {
    /// The name of the tool, as `call` has it.
    pub call: String,
    /// The name of the argument.
    pub name: String,
}

impl Problem {
    pub(crate) fn new(pointer: String, position: Position, severity: Severity, message: String) -> Self {
        Self { pointer, line: position.line, column: position.column, message, severity, missing_argument: None }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let severity = match self.severity {
            Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Note => "note",
        };
        let place = if self.pointer.is_empty() { "/" } else { &self.pointer };
        write!(formatter, "{}:{}: {severity}: {} (at {place})", self.line, self.column, self.message)
    }
}
