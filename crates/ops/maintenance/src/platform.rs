//! Functions that depend on the operating system (Unix).

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Replaces the program of this process with `command`. Returns only if that fails.
pub(crate) fn execute(mut command: Command) -> io::Error {
    command.exec()
}
