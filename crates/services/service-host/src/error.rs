//! The errors that reach the node. Those of images, volumes, checks and starts stay in their modules, because the host only
//! reports their text.
//!
//! A report has one line for each problem, so every message contains its cause.

use std::io;
use std::path::PathBuf;

use fleet_core::ErrorKind;
use fleet_effects::supervised::{NoEngine, explain_engine_failure};

/// Why the node cannot use the container engine for its host.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// This system has no host.
    #[error("nodes on Windows run no services; add a node on Linux")]
    Unsupported,
    /// The directory of the host cannot be created.
    #[error(transparent)]
    Directory(io::Error),
    /// The client of the engine has failed.
    #[error(transparent)]
    Program(#[from] ProgramError),
    /// The record of the volumes cannot be read or written.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The engine describes a container in an unknown form.
    #[error("cannot read the description of {container}: {cause}")]
    Description {
        /// The name of the container.
        container: String,
        /// The error of the parser.
        cause: serde_json::Error,
    },
    /// These engines do not list their containers, and one of them may have a replica.
    #[error("{}", listed(.0))]
    Engines(Vec<(&'static str, ProgramError)>),
}

impl Error {
    /// Its category, which tells whether the same call may succeed later.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unsupported => ErrorKind::Unsupported,
            Self::Directory(_) | Self::Storage(_) | Self::Description { .. } => ErrorKind::Internal,
            Self::Program(error) => error.kind(),
            Self::Engines(_) => ErrorKind::Unavailable,
        }
    }
}

fn listed(failures: &[(&str, ProgramError)]) -> String {
    Vec::from_iter(failures.iter().map(|(engine, error)| format!("{engine}: {error}"))).join("; ")
}

/// Why a program has not run successfully.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// It is the client of an engine, and there is none.
    #[error(transparent)]
    NoEngine(#[from] NoEngine),
    /// Its guard cannot be started.
    #[error(transparent)]
    Start(io::Error),
    /// It has ended without success.
    #[error("{end}{}{output}", if .output.is_empty() { "" } else { ": " })]
    Failed {
        /// Its exit code, or the reason why it has none.
        end: String,
        /// Its standard error and output. It may be empty.
        output: String,
    },
    /// It is the client of an engine. The message has advice if the client lacks the rights for its engine.
    #[error("{}", explain_engine_failure(&.cause.to_string()))]
    Client {
        /// How the client has failed.
        cause: Box<ProgramError>,
    },
}

impl ProgramError {
    /// Its category.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::NoEngine(error) => error.kind(),
            Self::Start(_) => ErrorKind::Internal,
            Self::Failed { .. } => ErrorKind::FailedPrecondition,
            Self::Client { cause } => cause.kind(),
        }
    }
}

/// A failure of the file in which a node remembers its volumes.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// It cannot be read, or is damaged.
    #[error("cannot read {}: {cause}", .path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The error of the disk, or of the parser.
        cause: io::Error,
    },
    /// It cannot be replaced.
    #[error("cannot write {file} in {}: {cause}", .directory.display())]
    Write {
        /// Its name.
        file: &'static str,
        /// Its directory.
        directory: PathBuf,
        /// The error of the disk.
        cause: io::Error,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed(output: &str) -> ProgramError {
        ProgramError::Failed { end: "exit code 1".to_owned(), output: output.to_owned() }
    }

    #[test]
    fn message_has_the_end_and_the_output_of_each_engine() {
        let error = Error::Engines(vec![("docker", failed("")), ("podman", failed("no space"))]);
        assert_eq!(error.to_string(), "docker: exit code 1; podman: exit code 1: no space");
    }

    #[test]
    fn only_a_silent_engine_is_worth_a_retry() {
        let kind = |cause| Error::Program(ProgramError::NoEngine(cause)).kind();
        assert!(kind(NoEngine::NoneResponds).is_retryable());
        assert!(!kind(NoEngine::NoneInstalled).is_retryable());
    }
}
