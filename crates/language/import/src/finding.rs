//! Creates problems with positions in the original file.

use fleet_workflow::source::Position;
use fleet_workflow::{Problem, Severity};

/// A reason to refuse the file.
pub(crate) fn error(pointer: &str, position: Position, message: impl Into<String>) -> Problem {
    let Position { line, column } = position;
    Problem {
        pointer: pointer.to_owned(),
        line,
        column,
        message: message.into(),
        severity: Severity::Error,
        missing_argument: None,
    }
}

/// A part of the file that is ignored or behaves differently.
pub(crate) fn warning(pointer: &str, position: Position, message: impl Into<String>) -> Problem {
    Problem { severity: Severity::Warning, ..error(pointer, position, message) }
}

/// A JSON pointer with one more segment.
pub(crate) fn join(pointer: &str, segment: &str) -> String {
    format!("{pointer}/{}", segment.replace('~', "~0").replace('/', "~1"))
}
