//! The result of checking workflow files.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;

/// The result of checking several files.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Validation {
    /// Whether every file is valid.
    pub valid: bool,
    /// The result of each file.
    pub files: Vec<FileReport>,
}

impl Validation {
    /// The result is valid if every file is.
    pub fn new(files: Vec<FileReport>) -> Self {
        Self { valid: files.iter().all(|file| file.valid), files }
    }
}

/// The result of checking one file.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct FileReport {
    /// Name of the file.
    pub file: String,
    /// Whether none of its problems is an error.
    pub valid: bool,
    /// Its errors, warnings and notes.
    pub problems: Vec<Problem>,
}

impl FileReport {
    /// The file is valid if it has no problem beyond warnings.
    pub fn new(file: &str, problems: Vec<Problem>) -> Self {
        let valid = problems.iter().all(|problem| problem.severity != Severity::Error);
        Self { file: file.to_owned(), valid, problems }
    }
}

impl FileReport {
    /// The report about a file that a node has checked.
    pub fn of(file: &str, checked: &v1::FileProblems) -> Self {
        Self::new(file, checked.problems.iter().map(Problem::from).collect())
    }
}

impl From<&v1::FileProblem> for Problem {
    fn from(problem: &v1::FileProblem) -> Self {
        let severity = match problem.severity.as_str() {
            "warning" => Severity::Warning,
            "note" => Severity::Note,
            _ => Severity::Error,
        };
        let (pointer, message) = (problem.pointer.clone(), problem.message.clone());
        Self { pointer, line: problem.line, column: problem.column, severity, message }
    }
}

/// A problem of a file, with its place.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(rename = "FileProblem")]
#[schemars(transform = described_by::<v1::FileProblem>)]
pub struct Problem {
    pub pointer: String,
    pub line: u32,
    pub column: u32,
    /// Whether the problem makes the file invalid.
    pub severity: Severity,
    pub message: String,
}

/// How serious a problem is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, JsonSchema, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// The file is invalid.
    Error,
    /// The file is valid, but this version cannot run it, or it may not do what its author expects.
    Warning,
    /// An explanation of a valid part.
    Note,
}
