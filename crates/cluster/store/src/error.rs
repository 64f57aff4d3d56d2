//! Errors of the store and their kinds.

use std::sync::Arc;

use fleet_core::ErrorKind;

/// A failed operation of the store.
///
/// It is `Clone` because one failed commit fails all of its operations.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Another process has the file open.
    #[error("open the store: another process holds it")]
    AlreadyOpen,
    /// The database failed. This handle can no longer be used.
    #[error("{operation}")]
    Database {
        /// The operation and its object.
        operation: &'static str,
        /// The error of the database.
        source: Arc<redb::Error>,
    },
    /// An earlier failure closed this handle. Reopen the store.
    #[error("{operation}: the store failed earlier and must be reopened")]
    Poisoned {
        /// The operation.
        operation: &'static str,
    },
    /// The store was closed.
    #[error("{operation}: the store is closed")]
    Closed {
        /// The operation.
        operation: &'static str,
    },
    /// The writer's queue is full.
    #[error("{operation}: the queue of the store's writer is full")]
    QueueFull {
        /// The operation.
        operation: &'static str,
    },
    /// This version cannot read some bytes in the file.
    #[error("decode {what}: {problem}")]
    Corrupt {
        /// Name of the record.
        what: &'static str,
        /// The problem.
        problem: String,
    },
    /// A newer version wrote the file.
    #[error("open the store: a newer release wrote it: its schema is {found}, this version knows up to {known}")]
    NewerSchema {
        /// Schema of the file.
        found: u32,
        /// Newest schema that this version knows.
        known: u32,
    },
    /// The store was not closed, and its write-ahead file has this problem.
    #[error("open the store: acknowledged log entries may be lost, because its write-ahead file {0}")]
    EntriesLost(&'static str),
    /// An operation outside the database file failed.
    #[error("{operation}")]
    Io {
        /// The operation.
        operation: &'static str,
        /// The error of the operating system.
        source: Arc<std::io::Error>,
    },
    /// An operation panicked on the writer's thread.
    #[error("write to the store: an operation panicked")]
    Panicked,
    /// The node keeps only an excerpt of the state, which lacks the requested rows.
    #[error("this node has no copy of the site's jobs")]
    NoCopy,
    /// The request is impossible.
    #[error("{0}")]
    Refused(&'static str),
}

impl Error {
    /// The kind of the error, for callers.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::AlreadyOpen | Self::Refused(_) => ErrorKind::FailedPrecondition,
            Self::Poisoned { .. } | Self::Closed { .. } | Self::NoCopy => ErrorKind::Unavailable,
            Self::QueueFull { .. } => ErrorKind::ResourceExhausted,
            Self::NewerSchema { .. } => ErrorKind::Unsupported,
            Self::Database { .. } | Self::Io { .. } | Self::Corrupt { .. } | Self::EntriesLost(_) | Self::Panicked => {
                ErrorKind::Internal
            }
        }
    }

    /// The error of the operating system that caused this one.
    pub fn io_cause(&self) -> Option<&std::io::Error> {
        match self {
            Self::Io { source, .. } => Some(source.as_ref()),
            Self::Database { source, .. } => match source.as_ref() {
                redb::Error::Io(source) => Some(source),
                _ => None,
            },
            _ => None,
        }
    }

    /// Wraps an error of the database during `operation`.
    pub(crate) fn database(operation: &'static str, source: impl Into<redb::Error>) -> Self {
        match source.into() {
            redb::Error::DatabaseAlreadyOpen => Self::AlreadyOpen,
            source => Self::Database { operation, source: Arc::new(source) },
        }
    }

    /// Wraps an error of the operating system during `operation`.
    pub(crate) fn io(operation: &'static str, source: impl Into<std::io::Error>) -> Self {
        Self::Io { operation, source: Arc::new(source.into()) }
    }

    /// An error for a record that cannot be decoded.
    pub fn corrupt(what: &'static str, problem: impl Into<String>) -> Self {
        Self::Corrupt { what, problem: problem.into() }
    }
}
