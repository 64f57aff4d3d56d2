//! The operating system interfaces on Windows.

mod confinement;
pub(crate) mod pipe;
mod programs;
mod tree;

use std::cell::Cell;
use std::ffi::OsString;
use std::io;
use std::os::windows::io::AsHandle;
use std::path::PathBuf;
use std::process::{ExitCode, Stdio};
use std::sync::LazyLock;
use std::time::Duration;

pub(crate) use confinement::confine_thread;
pub use confinement::confinement_gaps;
use fleet_core::{BootInstant, Clock, SystemClock};
use fleet_os::disk::Space;
use fleet_windows::job::{CREATE_NO_WINDOW, Job};
use fleet_windows::{console, machine};
pub(crate) use pipe::{delivered, read_now};
pub(crate) use programs::{PYTHON, find_program, system_variables};
use serde::{Deserialize, Serialize};
pub(crate) use tree::Tree;

use crate::error::Error;
use crate::kernel::{CpuTime, Usage};

/// The longest wait of an [`Alarm`] before it reads the clock again. Timers stop while the machine sleeps.
const ALARM_STEP: Duration = Duration::from_millis(100);

/// Another user for jobs, which Windows nodes do not have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub(crate) home: String,
}

impl Account {
    /// Refuses the user `name`.
    ///
    /// # Errors
    /// Always.
    pub fn find(name: &str) -> Result<Self, Error> {
        let reason = "on Windows, jobs run under the account of the node; remove `robot.user`".to_owned();
        Err(Error::User { name: name.to_owned(), reason })
    }
}

/// What `text` may become if a program writes it in one encoding of this machine, and it is read in another.
pub(crate) fn misreadings(text: &str) -> Vec<String> {
    let [oem, ansi] = console::encode_in_both(text);
    [oem.as_slice(), ansi.as_slice(), text.as_bytes()]
        .into_iter()
        .flat_map(|bytes| {
            [
                console::decode(bytes),
                console::decode_ansi(bytes),
                crate::output_text::decode(bytes),
                String::from_utf8_lossy(bytes).into_owned(),
            ]
        })
        .collect()
}

pub(crate) fn as_user<T: Send>(_: Option<&Account>, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    work()
}

/// Does nothing, because limits need no preparation.
///
/// # Errors
/// Never.
pub fn enter_subgroup() -> io::Result<()> {
    Ok(())
}

/// False, because Windows has no units.
pub fn limits_leave_unit() -> bool {
    false
}

/// Fires when the lease clock reaches a given time.
#[derive(Debug)]
pub(crate) struct Alarm(Cell<BootInstant>);

impl Alarm {
    pub(crate) fn at(due: BootInstant) -> io::Result<Self> {
        Ok(Self(Cell::new(due)))
    }

    pub(crate) fn set(&self, due: BootInstant) -> io::Result<()> {
        self.0.set(due);
        Ok(())
    }

    pub(crate) async fn fired(&self) {
        while let Some(rest) = self.0.get().0.checked_sub(SystemClock.boot_now().0) {
            tokio::time::sleep(rest.min(ALARM_STEP)).await;
        }
    }
}

/// The folders of the operating system and of installed programs.
pub(crate) fn system_folders() -> Vec<PathBuf> {
    ["SystemRoot", "ProgramFiles", "ProgramFiles(x86)"]
        .into_iter()
        .filter_map(std::env::var_os)
        .map(PathBuf::from)
        .collect()
}

/// The file from which this process was started. An upgrade stops the node before it replaces that file.
pub(crate) fn this_executable() -> PathBuf {
    static PATH: LazyLock<PathBuf> = LazyLock::new(|| {
        std::env::current_exe().unwrap_or_else(|_| std::env::args_os().next().unwrap_or_default().into())
    });
    PATH.clone()
}

pub(crate) fn usage() -> Usage {
    let memory = machine::total_and_free_memory().ok();
    let memory = memory.map(|(total, free)| Space { used: total.saturating_sub(free), free });
    let processors = machine::busy_time().ok().zip(std::thread::available_parallelism().ok());
    Usage {
        memory,
        memory_limit: memory.map(Space::total),
        process_limit: None,
        cpu_time: processors.map(|(busy, count)| CpuTime { busy, count: count.get() as f64 }),
        resident_bytes: machine::resident_bytes().ok(),
    }
}

/// Runs this process as the launcher of a confined program, or as the trial of the sandbox, if `word` asks for that.
pub(crate) fn launch_step(word: &str, arguments: impl Iterator<Item = OsString>) -> Option<ExitCode> {
    fleet_windows::sandbox::step(word, arguments)
}

/// Prepares this process for its child, which shares its console.
pub(crate) fn prepare_guard() -> io::Result<()> {
    console::keep_streams_from_children()?;
    // Without a console, programs write in the code page of the machine, which is decoded too.
    let _ = console::use_utf8();
    // If this process cannot open the clipboard, its child cannot either.
    let _ = fleet_windows::desktop::clipboard::clear_abandoned();
    // This covers the moment between the creation of the child and its entry into its own job.
    Job::new()?.enter()
}

/// Starts a guard with `arguments` and a hidden console of its own, so that Ctrl-C for the node does not reach it.
pub(crate) fn start_guard(arguments: &[OsString]) -> io::Result<tokio::process::Child> {
    hidden(this_executable())
        .args(arguments)
        .envs(system_variables())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
}

/// Runs a program to its end, with this environment and without input and output. Dropping the future kills it.
pub(crate) async fn run(
    program: &str,
    arguments: &[String],
    environment: &[(String, String)],
    _: Option<&Account>,
) -> io::Result<bool> {
    let mut command = hidden(program.into());
    command.args(arguments).envs(environment.iter().cloned()).kill_on_drop(true);
    Ok(command.stdin(Stdio::null()).stdout(Stdio::null()).status().await?.success())
}

/// A command without a window, variables and standard error.
fn hidden(program: PathBuf) -> tokio::process::Command {
    let mut command = tokio::process::Command::new(program);
    command.env_clear().stderr(Stdio::null()).creation_flags(CREATE_NO_WINDOW);
    command
}

/// The pipes between this guard and its starter: input, then output.
pub(crate) fn guard_pipes() -> io::Result<(pipe::Receiver, pipe::Sender)> {
    let from_starter = std::fs::File::from(io::stdin().as_handle().try_clone_to_owned()?);
    let to_starter = std::fs::File::from(io::stdout().as_handle().try_clone_to_owned()?);
    Ok((pipe::Receiver::of(from_starter)?, pipe::Sender::of(to_starter)?))
}

/// A stream of the requests to end this process at a shutdown.
pub(crate) fn termination_requests() -> io::Result<tokio::signal::windows::CtrlShutdown> {
    tokio::signal::windows::ctrl_shutdown()
}

/// Does nothing, because Windows kills the processes of a guard that has died.
pub(crate) fn kill_group(_: i32) {}
