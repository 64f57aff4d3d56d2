//! The operating system interfaces on Linux.

mod account;
mod alarm;
mod cgroup;
mod confinement;
mod launch;
mod share;
mod tree;

use std::ffi::OsString;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::{ExitCode, Stdio};

use rustix::process::{Pid, Signal, kill_process_group};
use tokio::signal::unix::{SignalKind, signal};

pub use account::Account;
pub(crate) use account::as_user;
pub(crate) use alarm::Alarm;
pub use cgroup::{enter_subgroup, limits_leave_unit};
pub use confinement::confinement_gaps;
pub(crate) use confinement::{confine_thread, system_folders};
pub(crate) use launch::find_program;
pub(crate) use tokio::net::unix::pipe;
pub(crate) use tree::Tree;

use crate::kernel::{Kernel, Usage};

/// The name of the program that runs Python.
pub(crate) const PYTHON: &str = "python3";
/// This executable, even if its file was replaced.
const THIS_EXECUTABLE: &str = "/proc/self/exe";

pub(crate) fn this_executable() -> PathBuf {
    THIS_EXECUTABLE.into()
}

/// The variables without which the programs of this system do not work.
pub(crate) fn system_variables() -> Vec<(String, String)> {
    Vec::new()
}

/// None, because the guard passes output on without decoding it.
pub(crate) fn misreadings(_: &str) -> Vec<String> {
    Vec::new()
}

pub(crate) fn usage() -> Usage {
    let kernel = Kernel::of_machine();
    Usage {
        memory: kernel.memory(),
        memory_limit: kernel.memory_limit(),
        process_limit: kernel.process_limit(),
        cpu_time: kernel.cpu_time(),
        resident_bytes: kernel.resident_bytes(),
    }
}

/// Runs the last step before a child's program, if `word` is the first argument of that step.
pub(crate) fn launch_step(word: &str, arguments: impl Iterator<Item = OsString>) -> Option<ExitCode> {
    (word == launch::LAUNCH_WORD).then(|| launch::exec_program(arguments))
}

/// Gives this process the name of a guard in `ps`, instead of that of the link to its executable.
pub(crate) fn prepare_guard() -> io::Result<()> {
    // The name is only for people.
    let _ = rustix::thread::set_name(c"fleet-guard");
    Ok(())
}

/// Starts a guard with `arguments`, in its own process group and with an empty environment.
pub(crate) fn start_guard(arguments: &[OsString]) -> io::Result<tokio::process::Child> {
    tokio::process::Command::new(THIS_EXECUTABLE)
        .arg0("fleet-guard")
        .args(arguments)
        .env_clear()
        .envs(cgroup::is_delegated().then_some((cgroup::DELEGATED_VARIABLE, "1")))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .process_group(0)
        .spawn()
}

/// Runs a program to its end, with this environment and without input and output. Dropping the future kills it.
pub(crate) async fn run(
    program: &str,
    arguments: &[String],
    environment: &[(String, String)],
    user: Option<&Account>,
) -> io::Result<bool> {
    let mut command = tokio::process::Command::new(program);
    match user {
        Some(_) => command = launch::command(Path::new(program), environment, &launch::Setup::of(user))?.into(),
        None => {
            command.env_clear().envs(environment.iter().cloned());
        }
    }
    command.args(arguments).kill_on_drop(true);
    let status = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).status().await?;
    Ok(status.success())
}

/// The non-blocking pipes between this guard and its starter: input, then output.
pub(crate) fn guard_pipes() -> io::Result<(pipe::Receiver, pipe::Sender)> {
    let from_starter = io::stdin().as_fd().try_clone_to_owned()?;
    let to_starter = io::stdout().as_fd().try_clone_to_owned()?;
    Ok((pipe::Receiver::from_owned_fd(from_starter)?, pipe::Sender::from_owned_fd(to_starter)?))
}

/// Reads without waiting. The error is `WouldBlock` if `pipe` is empty.
pub(crate) fn read_now(pipe: &pipe::Receiver, bytes: &mut [u8]) -> io::Result<usize> {
    Ok(rustix::io::read(pipe, bytes)?)
}

/// Completes when this process may exit without losing what it has written to `pipe`.
pub(crate) async fn delivered(_: &pipe::Sender) {}

/// A stream of SIGTERM signals to this process, which then do not kill it.
pub(crate) fn termination_requests() -> io::Result<tokio::signal::unix::Signal> {
    signal(SignalKind::terminate())
}

/// Kills the process group of a child whose guard has died.
pub(crate) fn kill_group(process_id: i32) {
    if let Some(group) = Pid::from_raw(process_id) {
        // The group may have exited already.
        let _ = kill_process_group(group, Signal::KILL);
    }
}
