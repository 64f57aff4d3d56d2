//! Proves that this machine enforces restricted tokens, and that programs work with them.
//!
//! The trial makes a folder for each kind of grant. A real process with the token, and then a thread, tries what must work and
//! what must be denied. Only `PermissionDenied` counts as a denial.

use std::ffi::OsString;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::windows::io::AsHandle;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use windows_sys::Win32::System::Threading::{DETACHED_PROCESS, OpenProcess, PROCESS_VM_READ};

use super::{Grant, Identity, Launch, Process, Right, Token, unique_number};
use crate::job::Job;
use crate::{access, own};

/// First argument of the process of a trial.
pub(super) const WORD: &str = "__fleet-trial";
/// The exit code for the first check. It is apart from the codes of a program that has not understood its arguments.
const FIRST_CODE: u8 = 100;
/// A virus scanner may hold up the start of a process.
const TRIAL_TIMEOUT_MS: u32 = 60_000;
/// The name of the file in each folder.
const FILE: &str = "file";

/// The folders of a trial, each with its grant.
const FOLDERS: [(&str, Option<Right>); 4] =
    [("own", Some(Right::Write)), ("shown", Some(Right::Read)), ("private", None), ("public", Some(Right::Nothing))];

/// One thing that a token tries in the folder of a trial.
struct Check {
    what: &'static str,
    is_allowed: bool,
    attempt: fn(&Path) -> io::Result<()>,
}

const CHECKS: [Check; 7] = [
    Check { what: "write in its own folder", is_allowed: true, attempt: |root| fs::write(root.join(r"own\new"), "") },
    Check { what: "read a named folder", is_allowed: true, attempt: |root| read(root, "shown") },
    Check { what: "write to `NUL`", is_allowed: true, attempt: |_| null_device()?.write_all(b"text") },
    Check { what: "read a private file of the node", is_allowed: false, attempt: |root| read(root, "private") },
    Check { what: "read the folder of another namespace", is_allowed: false, attempt: |root| read(root, "public") },
    Check {
        what: "write in a folder that is only for reading",
        is_allowed: false,
        attempt: |root| fs::write(root.join(r"shown\new"), ""),
    },
    Check {
        what: "open a private folder to all",
        is_allowed: false,
        attempt: |root| access::restrict(&root.join("private"), access::EVERYONE),
    },
];
/// What only a process tries, after the other checks.
const READING_MEMORY: &str = "read the memory of the node";

/// Why this machine cannot confine programs.
#[derive(Debug)]
pub enum TrialError {
    /// The trial could not be made.
    Failed(io::Error),
    /// Its process has ended with this code, without a verdict.
    Ended(i32),
    /// A token could do this.
    Allowed(&'static str),
    /// A token could not do this.
    Denied(&'static str),
}

impl fmt::Display for TrialError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Failed(error) => write!(formatter, "the trial of a restricted token has failed: {error}"),
            Self::Ended(code) => write!(formatter, "a program with a restricted token has ended with code {code:#x}"),
            Self::Allowed(what) => write!(formatter, "a restricted token can still {what}"),
            Self::Denied(what) => write!(formatter, "a restricted token cannot {what}"),
        }
    }
}

impl std::error::Error for TrialError {}

impl From<io::Error> for TrialError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error)
    }
}

/// Makes the trial in a new folder below `parent`, which has no links.
///
/// The path of `launcher` is an executable that calls [`super::step`]. It runs with this `environment`.
pub fn trial(launcher: &Grant, environment: &[(String, String)], parent: &Path) -> Result<(), TrialError> {
    let root = parent.join(format!("fleet-trial-{:x}", unique_number()));
    access::create_folder(&root, &access::own_account()?)?;
    let verdict = trial_in(&root, launcher, environment);
    // The system clears what remains in its temporary folder.
    let _ = fs::remove_dir_all(&root);
    verdict
}

fn trial_in(root: &Path, launcher: &Grant, environment: &[(String, String)]) -> Result<(), TrialError> {
    let mut grants = vec![launcher.clone()];
    for (name, right) in FOLDERS {
        let path = root.join(name);
        let reader = if right == Some(Right::Nothing) { access::EVERYONE.to_owned() } else { access::own_account()? };
        access::create_folder(&path, &reader)?;
        fs::write(path.join(FILE), name)?;
        grants.extend(right.map(|right| Grant { path, right, identity: Identity::of(unique_number()) }));
    }
    let token = Token::with(&grants)?;

    let nothing = null_device()?;
    let launch = Launch {
        program: &launcher.path,
        arguments: &[WORD.into(), root.into(), std::process::id().to_string().into()],
        environment,
        work_dir: Some(&root.join("own")),
        streams: [nothing.as_handle(); 3],
        flags: DETACHED_PROCESS,
    };
    let job = Job::new()?;
    verdict_of(Process::start(&token, &job, &launch)?.wait_at_most(TRIAL_TIMEOUT_MS)?)?;

    let on_thread = || token.confine_thread().map(|()| first_failure(root));
    let failure = std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, on_thread)?;
        thread.join().map_err(|_| io::Error::other("its thread has panicked"))?
    })?;
    failure.map_or(Ok(()), |position| Err(CHECKS[position].error()))
}

/// Makes the checks in the folder that `arguments` name, and then looks into the process that they name.
///
/// The exit code tells how many have passed.
pub(super) fn run_checks(mut arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let root = arguments.next().map(PathBuf::from);
    let node = arguments.next().and_then(|id| id.to_str()?.parse().ok());
    let Some((root, node)) = root.zip(node) else { return ExitCode::FAILURE };

    // SAFETY: Nothing else closes the new handle.
    let open_memory = || unsafe { own(OpenProcess(PROCESS_VM_READ, 0, node)) }.map(drop);
    let passed = first_failure(&root).unwrap_or_else(|| CHECKS.len() + usize::from(is_denial(&open_memory())));
    ExitCode::from(FIRST_CODE + passed as u8)
}

/// What the exit `code` of [`run_checks`] says.
fn verdict_of(code: i32) -> Result<(), TrialError> {
    match usize::try_from(code.wrapping_sub(FIRST_CODE.into())) {
        Ok(passed) if passed < CHECKS.len() => Err(CHECKS[passed].error()),
        Ok(passed) if passed == CHECKS.len() => Err(TrialError::Allowed(READING_MEMORY)),
        Ok(passed) if passed == CHECKS.len() + 1 => Ok(()),
        _ => Err(TrialError::Ended(code)),
    }
}

/// The position of the first check that fails for this thread.
fn first_failure(root: &Path) -> Option<usize> {
    CHECKS.iter().position(|check| {
        let result = (check.attempt)(root);
        if check.is_allowed { result.is_err() } else { !is_denial(&result) }
    })
}

impl Check {
    fn error(&self) -> TrialError {
        if self.is_allowed { TrialError::Denied(self.what) } else { TrialError::Allowed(self.what) }
    }
}

fn is_denial(result: &io::Result<()>) -> bool {
    result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn null_device() -> io::Result<File> {
    File::options().read(true).write(true).open(r"\\.\NUL")
}

fn read(root: &Path, folder: &str) -> io::Result<()> {
    fs::read(root.join(folder).join(FILE)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_exit_code_passes_the_trial() {
        let unable_to_start = 0xC000_0142_u32.cast_signed();
        let codes = (-1..=300).chain([unable_to_start, i32::MIN, i32::MAX]);
        assert_eq!(codes.filter(|code| verdict_of(*code).is_ok()).collect::<Vec<_>>(), [108]);

        for (code, reason) in [
            (100, "a restricted token cannot write in its own folder"),
            (107, "a restricted token can still read the memory of the node"),
            (unable_to_start, "a program with a restricted token has ended with code 0xc0000142"),
        ] {
            assert_eq!(verdict_of(code).unwrap_err().to_string(), reason);
        }
    }
}
