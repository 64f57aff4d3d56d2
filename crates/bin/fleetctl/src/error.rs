//! Prints the error of a failed command and returns its exit code.

use std::fmt::Write as _;
use std::io::{self, Write};
use std::process::ExitCode;

use fleet_core::error::chain;
use fleet_core::{Error, ErrorKind};

use crate::render;

/// A command's failure.
#[derive(Debug)]
pub(crate) enum Failure {
    /// An error with its kind.
    Error(Error),
    /// The error was printed already; only the exit code is missing.
    Printed(ErrorKind),
}

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self::Error(error)
    }
}

/// The input is wrong and stays wrong.
pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// A fault of this process or its machine.
pub(crate) fn internal(operation: &str, source: io::Error) -> Error {
    Error::new(ErrorKind::Internal, operation).with_source(source)
}

/// Prints `failure` and returns its exit code.
pub(crate) fn report(failure: &Failure) -> ExitCode {
    let kind = match failure {
        Failure::Printed(kind) => *kind,
        Failure::Error(error) => {
            // If standard error cannot be written, nothing else can report it.
            let _ = io::stderr().write_all(render::escaped(&text(error)).as_bytes());
            error.kind
        }
    };
    ExitCode::from(kind.exit_code())
}

/// The error on one line, and its next step on another.
fn text(error: &Error) -> String {
    let mut text = format!("error: {}\n", chain(error));
    if let Some(next_step) = next_step(error) {
        // Writing to a string does not fail.
        let _ = writeln!(text, "next:  {next_step}");
    }
    text
}

/// The next step of the error, else a general one for its kind.
fn next_step(error: &Error) -> Option<String> {
    if let Some(next_step) = &error.next_step {
        return Some(next_step.clone());
    }
    let text = match error.kind {
        ErrorKind::Unavailable => {
            "Check that a node runs at this address, or select another one with `--endpoint HOST:PORT`. \
             If `fleetd` runs there, its log and `/health` name what stops the node, such as a full disk."
        }
        ErrorKind::DeadlineExceeded => "Check the load of the node, or select another one with `--endpoint HOST:PORT`.",
        ErrorKind::ResourceExhausted => "Try again later.",
        ErrorKind::Unauthenticated if error.is_revoked => {
            "Use the credential that has replaced it, or ask an administrator for a new one."
        }
        ErrorKind::Unauthenticated => {
            "Copy `admin.json` from the data directory of the fleet's first node, and select it with `--credential FILE`. \
             If it is lost or has expired, run `fleetd issue-credential` there."
        }
        _ => return None,
    };
    Some(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_step_is_on_its_own_line() {
        let error = Error::new(ErrorKind::NotFound, "no job `0190`").with_source(io::Error::other("gone"));
        assert_eq!(text(&error), "error: no job `0190`: gone\n");
        let stepped = invalid("x").with_next_step("Do y.");
        assert_eq!(text(&stepped), "error: x\nnext:  Do y.\n");
        assert!(text(&Error::new(ErrorKind::Unavailable, "x")).contains("--endpoint"));
    }
}
