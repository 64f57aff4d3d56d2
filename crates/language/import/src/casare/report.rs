//! Collects the problems of a file. Each message begins with its validation code.

use std::fmt::Display;

use fleet_workflow::source::{Node, Position};
use fleet_workflow::{Problem, Severity};

use crate::finding;

/// A place in the file.
#[derive(Clone, Debug)]
pub(super) struct Place {
    pub(super) pointer: String,
    pub(super) position: Position,
}

impl Place {
    pub(super) fn root(root: &Node) -> Self {
        Self { pointer: String::new(), position: root.position }
    }

    /// The place of `value`, which is the member or item `key` of the value at this place.
    pub(super) fn child(&self, key: &str, value: &Node) -> Self {
        Self { pointer: finding::join(&self.pointer, key), position: value.position }
    }
}

#[derive(Debug, Default)]
pub(super) struct Report {
    problems: Vec<Problem>,
}

impl Report {
    pub(super) fn error(&mut self, place: &Place, code: &str, message: impl Display) {
        self.problems.push(finding::error(&place.pointer, place.position, format!("{code}: {message}")));
    }

    pub(super) fn warn(&mut self, place: &Place, code: &str, message: impl Display) {
        self.problems.push(finding::warning(&place.pointer, place.position, format!("{code}: {message}")));
    }

    pub(super) fn has_errors(&self) -> bool {
        self.problems.iter().any(|problem| problem.severity == Severity::Error)
    }

    /// The errors and the warnings, in the order of the file.
    pub(super) fn finish(mut self) -> (Vec<Problem>, Vec<Problem>) {
        self.problems.sort_by_key(|problem| (problem.line, problem.column));
        self.problems.dedup();
        self.problems.into_iter().partition(|problem| problem.severity == Severity::Error)
    }
}
