//! The reason why an edit, an evaluation or a dry run is impossible.

use std::fmt;

use fleet_core::ErrorKind;

/// A message for the author of the workflow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(String);

impl Error {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }

    pub(crate) fn missing(pointer: &str) -> Self {
        Self(format!("the file has nothing at {pointer}; select the task again"))
    }

    /// The kind of the error. Only the input can cause one.
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::InvalidInput
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Error {}
