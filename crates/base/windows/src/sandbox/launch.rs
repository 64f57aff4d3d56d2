//! Starts any program with a restricted token.
//!
//! The token goes to a second process of Fleet, which starts the program in the usual way and passes on its exit code. So the
//! standard library still quotes the arguments, also for batch files, and the program's file is opened with the token's rights.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::windows::io::BorrowedHandle;
use std::path::Path;
use std::process::{Command, ExitCode};

use super::{Process, Token};
use crate::job::Job;

/// First argument of the second process.
pub(super) const WORD: &str = "__fleet-launch";
/// Exit code of a shell for a command that it cannot run.
const CANNOT_RUN: u8 = 127;

/// A program, and what it starts with.
#[derive(Clone, Copy, Debug)]
pub struct Launch<'a> {
    /// Its path.
    pub program: &'a Path,
    /// Its arguments.
    pub arguments: &'a [OsString],
    /// All its variables. A later one replaces an earlier one.
    pub environment: &'a [(String, String)],
    /// Its working directory.
    pub work_dir: Option<&'a Path>,
    /// Its standard input, output and error.
    pub streams: [BorrowedHandle<'a>; 3],
    /// The flags of its creation, such as a priority.
    pub flags: u32,
}

/// Starts `launch` with `token` in `job`. The `launcher` is an executable that calls [`super::step`], and that the token may run.
pub fn start(launcher: &Path, token: &Token, job: &Job, launch: Launch<'_>) -> io::Result<Process> {
    let arguments = [&[WORD.into(), launch.program.into()], launch.arguments].concat();
    Process::start(token, job, &Launch { program: launcher, arguments: &arguments, ..launch })
}

/// Runs the program in `arguments` with all that this process has. Returns only if it cannot start.
pub(super) fn run_program(mut arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let program = arguments.next().unwrap_or_default();
    match Command::new(&program).args(arguments).status() {
        // An `ExitCode` has only 8 of the 32 bits.
        Ok(status) => std::process::exit(status.code().unwrap_or(CANNOT_RUN.into())),
        Err(error) => drop(writeln!(io::stderr(), "cannot run {}: {error}", program.display())),
    }
    ExitCode::from(CANNOT_RUN)
}
