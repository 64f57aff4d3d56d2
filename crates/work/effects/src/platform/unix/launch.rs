//! The last step before a child's program runs: a process applies the settings that it can only set for itself, and then
//! executes the program.
//!
//! That process is a copy of the guard, which is cheap. A process with several threads cannot be copied safely, such as the node
//! itself or a guard under an emulator. It starts this binary again, as the *launch step*.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode};

use rustix::process::{Signal, getpid, getppid, nice, set_parent_process_death_signal};
use serde::{Deserialize, Serialize};

use super::THIS_EXECUTABLE;
use super::account::{self, Account};
use super::confinement::confine_process;
use crate::sandbox::Confinement;

/// First argument of the launch step.
pub(crate) const LAUNCH_WORD: &str = "__fleet-launch";
/// Added to the niceness of this process.
const NICENESS: i32 = 10;
/// Makes the kernel kill children before the node when memory runs out; at most 1,000.
const OUT_OF_MEMORY_SCORE: &str = "500";
/// Exit code of a shell for a command that it cannot run.
const CANNOT_RUN: u8 = 127;

/// The kernel refuses a program whose arguments and variables are too long, from 128 KiB on. A copy could report that only with an
/// exit code, which looks as if the program had run. So larger ones go through the launch step, whose own start then fails.
const COPIED_BYTES_MAX: usize = 32 * 1024;

/// Precedes the names of the program's variables during the launch step. That step may have privileges, which a variable such
/// as `LD_PRELOAD` would give to the job.
const VARIABLE_PREFIX: &str = "FLEET_LAUNCH_";

/// What happens before the program runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Setup {
    /// The process id of the guard, or of another parent.
    pub(super) parent: i32,
    /// The user of the program.
    pub(super) user: Option<Account>,
    /// The files for joining control groups.
    pub(super) groups: Vec<PathBuf>,
    /// Whether these groups have limits, so that the program must not run outside of them.
    pub(super) is_limited: bool,
    /// Whether the program gets a lower priority than the node, and only a share of the machine.
    pub(super) is_background: bool,
    /// Its working directory, if only its user can enter that.
    pub(super) work_dir: Option<PathBuf>,
    /// Its sandbox.
    pub(super) confinement: Option<Confinement>,
}

impl Setup {
    /// The setup that only changes the user and the priority.
    pub(super) fn of(user: Option<&Account>) -> Self {
        Self {
            parent: getpid().as_raw_pid(),
            user: user.cloned(),
            groups: Vec::new(),
            is_limited: false,
            is_background: true,
            work_dir: None,
            confinement: None,
        }
    }
}

/// Starts `program` with `setup`. `connect` gives the new process its streams, its folder and its process group.
pub(super) fn spawn(
    program: &Path,
    arguments: &[OsString],
    environment: &[(String, String)],
    setup: &Setup,
    connect: impl Fn(&mut Command),
) -> io::Result<Child> {
    let mut copy = Command::new(program);
    connect(&mut copy);

    let owned = (program.to_owned(), arguments.to_vec(), environment.to_vec(), setup.clone());
    let work = move || {
        let (program, arguments, environment, setup) = &owned;
        execute(Command::new(program).args(arguments).env_clear().envs(environment.iter().cloned()), setup)
    };
    let argument_bytes: usize = arguments.iter().map(|argument| argument.len() + 1).sum();
    let variable_bytes: usize = environment.iter().map(|(name, value)| name.len() + value.len() + 2).sum();
    let is_short = argument_bytes + variable_bytes <= COPIED_BYTES_MAX;
    let copied = if is_short { fleet_fork::spawn_copy(copy, work) } else { None };

    copied.unwrap_or_else(|| {
        let mut step = command(program, environment, setup)?;
        connect(&mut step);
        step.args(arguments).spawn()
    })
}

/// The command that runs `program` through the launch step.
pub(super) fn command(program: &Path, environment: &[(String, String)], setup: &Setup) -> io::Result<Command> {
    let mut command = Command::new(THIS_EXECUTABLE);
    command.arg(LAUNCH_WORD).arg(serde_json::to_string(setup)?).arg(program);
    command.env_clear().envs(environment.iter().map(|(name, value)| (format!("{VARIABLE_PREFIX}{name}"), value)));
    Ok(command)
}

/// The launch step. The arguments are those of [`command`], followed by the program's own. Returns only if it fails.
pub(crate) fn exec_program(mut arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let setup = arguments.next().and_then(|setup| serde_json::from_slice(setup.as_encoded_bytes()).ok());
    let (Some(setup), Some(program)) = (setup, arguments.next()) else { return ExitCode::from(CANNOT_RUN) };

    let own =
        |(name, value): (OsString, OsString)| Some((name.to_str()?.strip_prefix(VARIABLE_PREFIX)?.to_owned(), value));
    let environment = std::env::vars_os().filter_map(own);
    ExitCode::from(execute(Command::new(program).args(arguments).env_clear().envs(environment), &setup))
}

/// Turns this process into `program`. If that fails, it prints the reason and returns the exit code.
fn execute(program: &mut Command, setup: &Setup) -> u8 {
    let error = match prepare(setup) {
        Ok(()) => program.exec(),
        Err(error) => error,
    };
    let _ = writeln!(io::stderr(), "cannot run {}: {error}", program.get_program().display());
    CANNOT_RUN
}

fn prepare(setup: &Setup) -> io::Result<()> {
    let Setup { parent, user, groups, is_limited, is_background, work_dir, confinement } = setup;
    // These may be denied; safety does not depend on them.
    if *is_background {
        let _ = nice(NICENESS);
        super::share::limit_this_process();
    }
    let _ = fs::write("/proc/self/oom_score_adj", OUT_OF_MEMORY_SCORE);
    let joined = groups.iter().try_for_each(|group| fs::write(group, "0"));
    if *is_limited {
        joined
            .map_err(|error| io::Error::other(format!("it cannot join the control group with its limits: {error}")))?;
    }
    match user {
        Some(user) => user.assume_for_good()?,
        None => account::drop_right_to_switch()?,
    }
    if let Some(work_dir) = work_dir {
        std::env::set_current_dir(work_dir)
            .map_err(|error| io::Error::other(format!("{}: {error}", work_dir.display())))?;
    }
    if let Some(confinement) = confinement {
        confine_process(confinement)
            .map_err(|error| io::Error::other(format!("it cannot enter its sandbox: {error}")))?;
    }
    // A change of the user clears this signal.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let is_guarded = getppid().is_some_and(|present| present.as_raw_pid() == *parent);
    if is_guarded { Ok(()) } else { Err(io::Error::other("its guard has exited")) }
}

/// The path of `program`, searched in `search_path` unless it contains a directory.
pub(crate) fn find_program(program: &str, search_path: &str) -> Option<PathBuf> {
    if program.contains('/') {
        return Some(PathBuf::from(program)).filter(|path| is_executable(path));
    }
    std::env::split_paths(search_path).map(|directory| directory.join(program)).find(|path| is_executable(path))
}

fn is_executable(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn program_is_searched_in_the_given_path() {
        assert_eq!(find_program("sh", "/nowhere:/bin"), Some(PathBuf::from("/bin/sh")));
        assert_eq!(find_program("/bin/sh", ""), Some(PathBuf::from("/bin/sh")));
        assert_eq!(find_program("sh", "/nowhere"), None);
        assert_eq!(find_program("/etc/passwd", "/bin"), None);
    }
}
