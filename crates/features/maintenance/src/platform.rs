//! How a process continues with a new program.

use std::io;
use std::process::Command;

/// On Windows, a process with this variable leaves each restart to its parent.
pub const HAS_PARENT_VARIABLE: &str = "FLEETD_PARENT_RESTARTS";
/// The exit code with which it asks for one.
pub const RESTART_CODE: i32 = 75;

/// Replaces the program of this process with `command`. Returns only if that fails.
#[cfg(unix)]
pub(crate) fn execute(mut command: Command) -> io::Error {
    std::os::unix::process::CommandExt::exec(&mut command)
}

/// Continues with `command`. Returns only if that fails.
///
/// Windows cannot replace a program. So the first process stays as the parent of the new one, and whoever watches it sees no
/// end. A child asks it for each further restart with its exit code, so that there is never more than one parent.
#[cfg(windows)]
pub(crate) fn execute(mut command: Command) -> io::Error {
    use fleet_windows::job::Job;

    if std::env::var_os(HAS_PARENT_VARIABLE).is_some() {
        std::process::exit(RESTART_CODE);
    }
    command.env(HAS_PARENT_VARIABLE, "1");

    let mut run_children = || {
        fleet_windows::console::survive_interruptions()?;
        // If this process is killed, its child ends too.
        let job = Job::new()?;
        loop {
            match job.start(&mut command, 0)?.wait()?.code() {
                Some(RESTART_CODE) => {}
                code => return Ok(code.unwrap_or(1)),
            }
        }
    };
    run_children().map_or_else(|error: io::Error| error, |code| std::process::exit(code))
}
