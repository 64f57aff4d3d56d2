//! The result of a tool: a value or a failure, each with optional files.

use std::fmt;

use serde_json::Value;

/// Most bytes of all files in one result.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// A file in a result. A robot stores it with the job.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Its name, without a folder.
    pub name: String,
    /// Its media type, such as `image/png`.
    pub media_type: String,
    /// Its content.
    pub bytes: Vec<u8>,
}

/// The result of a tool that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The output of the task: a JSON object.
    pub value: Value,
    /// Files for the job.
    pub files: Vec<File>,
}

impl From<Value> for Reply {
    fn from(value: Value) -> Self {
        Self { value, files: Vec::new() }
    }
}

/// Why a tool failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Failure {
    /// The class of the failure, which a workflow can catch.
    pub kind: FailureKind,
    /// The cause and, where possible, the next step.
    pub message: String,
    /// Files that explain the failure, such as a screenshot.
    pub files: Vec<File>,
}

/// The class of a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The arguments or the content of a file are wrong.
    Invalid,
    /// A server rejected the credentials, or the system refused access.
    Denied,
    /// A file, sheet, element or message does not exist.
    NotFound,
    /// The time limit has passed.
    Timeout,
    /// A server cannot be reached. Another attempt may succeed.
    Unreachable,
    /// The state of the session is gone, for example because the browser has exited.
    Lost,
    /// Any other failure.
    Failed,
}

impl FailureKind {
    /// The standard error type of the workflow language, and its status.
    pub fn error(self) -> (&'static str, u16) {
        match self {
            Self::Invalid => ("validation", 400),
            Self::Denied => ("authorization", 403),
            Self::NotFound => ("runtime", 404),
            Self::Timeout => ("timeout", 408),
            Self::Unreachable => ("communication", 503),
            Self::Lost => ("lost", 500),
            Self::Failed => ("runtime", 500),
        }
    }
}

impl Failure {
    /// A failure without files.
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), files: Vec::new() }
    }

    /// A failure because of wrong arguments or content.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(FailureKind::Invalid, message)
    }

    /// The failure of `action`, such as "read `a.txt`", with the class of `error`.
    pub fn io(action: impl fmt::Display, error: &std::io::Error) -> Self {
        use std::io::ErrorKind;
        let kind = match error.kind() {
            ErrorKind::NotFound => FailureKind::NotFound,
            ErrorKind::PermissionDenied => FailureKind::Denied,
            ErrorKind::TimedOut => FailureKind::Timeout,
            ErrorKind::ConnectionRefused | ErrorKind::ConnectionReset => FailureKind::Unreachable,
            _ => FailureKind::Failed,
        };
        Self::new(kind, format!("cannot {action}: {error}"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.message)
    }
}

impl std::error::Error for Failure {}
