//! The last step before a child's program runs: this binary applies settings that a process can only set for itself,
//! and then executes the program.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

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

/// Precedes the names of the program's variables during the launch step. That step may have privileges, which a variable such
/// as `LD_PRELOAD` would give to the job.
const VARIABLE_PREFIX: &str = "FLEET_LAUNCH_";

/// What the launch step does before the program runs.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Setup {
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
            user: user.cloned(),
            groups: Vec::new(),
            is_limited: false,
            is_background: true,
            work_dir: None,
            confinement: None,
        }
    }
}

/// The command that runs `program` through the launch step.
pub(super) fn command(program: &Path, environment: &[(String, String)], setup: &Setup) -> io::Result<Command> {
    let mut command = Command::new(THIS_EXECUTABLE);
    command.arg(LAUNCH_WORD).arg(getpid().to_string()).arg(serde_json::to_string(setup)?).arg(program);
    command.env_clear().envs(environment.iter().map(|(name, value)| (format!("{VARIABLE_PREFIX}{name}"), value)));
    Ok(command)
}

/// Executes a program. The arguments are those of [`command`], followed by the program's own. Returns only if this fails.
pub(crate) fn exec_program(mut arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let mut next = || arguments.next();
    let (Some(guard), Some(setup), Some(program)) = (next(), next(), next()) else {
        return ExitCode::from(CANNOT_RUN);
    };
    let error = match prepare(&guard, &setup) {
        Ok(()) => {
            let own = |(name, value): (OsString, OsString)| {
                Some((name.to_str()?.strip_prefix(VARIABLE_PREFIX)?.to_owned(), value))
            };
            Command::new(&program).args(arguments).env_clear().envs(std::env::vars_os().filter_map(own)).exec()
        }
        Err(error) => error,
    };
    let _ = writeln!(io::stderr(), "cannot run {}: {error}", program.display());
    ExitCode::from(CANNOT_RUN)
}

fn prepare(guard: &OsStr, setup: &OsStr) -> io::Result<()> {
    let Setup { user, groups, is_limited, is_background, work_dir, confinement } =
        serde_json::from_slice(setup.as_encoded_bytes())?;
    // These may be denied; safety does not depend on them.
    if is_background {
        let _ = nice(NICENESS);
        super::share::limit_this_process();
    }
    let _ = fs::write("/proc/self/oom_score_adj", OUT_OF_MEMORY_SCORE);
    let joined = groups.iter().try_for_each(|group| fs::write(group, "0"));
    if is_limited {
        joined
            .map_err(|error| io::Error::other(format!("it cannot join the control group with its limits: {error}")))?;
    }
    match user {
        Some(user) => user.assume_for_good()?,
        None => account::drop_right_to_switch()?,
    }
    if let Some(work_dir) = work_dir {
        std::env::set_current_dir(&work_dir)
            .map_err(|error| io::Error::other(format!("{}: {error}", work_dir.display())))?;
    }
    if let Some(confinement) = &confinement {
        confine_process(confinement)
            .map_err(|error| io::Error::other(format!("it cannot enter its sandbox: {error}")))?;
    }
    // A change of the user clears this signal.
    set_parent_process_death_signal(Some(Signal::KILL))?;
    let is_guarded = getppid().is_some_and(|parent| OsStr::new(&parent.to_string()) == guard);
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
