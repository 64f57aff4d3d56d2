//! Operating system interfaces: trees of processes, their pipes, and the timer of the lease.
//!
//! All code that uses signals or process ids is here. The modules of both systems have the same items.

#[cfg(unix)]
mod unix;
#[cfg(windows)]
mod windows;

#[cfg(unix)]
use unix as system;
#[cfg(windows)]
use windows as system;

use serde::{Deserialize, Serialize};
pub use system::{Account, confinement_gaps, enter_subgroup, limits_leave_unit};
pub(crate) use system::{
    Alarm, PYTHON, Tree, as_user, confine_thread, delivered, find_program, guard_pipes, kill_group, launch_step,
    misreadings, pipe, prepare_guard, read_now, run, start_guard, system_folders, system_variables,
    termination_requests, this_executable, usage,
};

/// Whether a process can be asked to stop. On Windows, every signal kills it.
pub(crate) const HAS_STOP_SIGNAL: bool = cfg!(unix);
/// Whether a guard may serve another child after its first one. On Windows, its end also cleans up the desktop.
pub(crate) const REUSES_GUARDS: bool = cfg!(unix);

impl Account {
    /// Its home folder, unless it has none of its own.
    pub fn home(&self) -> Option<&std::path::Path> {
        Some(std::path::Path::new(&self.home)).filter(|home| home.parent().is_some())
    }
}

/// The most that a child and its descendants may use together. 0 means no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// Thousandths of a processor.
    pub millicores: u64,
    /// Bytes of memory, including swap.
    pub memory_bytes: u64,
}

impl Limits {
    /// The options that set them for a container of Docker or podman.
    pub fn options(self) -> Vec<String> {
        let Self { millicores, memory_bytes } = self;
        let options = [
            (millicores > 0).then(|| format!("--cpus={}.{:03}", millicores / 1_000, millicores % 1_000)),
            (memory_bytes > 0).then(|| format!("--memory={memory_bytes}")),
            (memory_bytes > 0).then(|| format!("--memory-swap={memory_bytes}")),
        ];
        options.into_iter().flatten().collect()
    }
}

/// How the child itself exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExitStatus {
    /// With this exit code.
    Exited(i32),
    /// Killed by this signal.
    #[cfg_attr(windows, expect(dead_code))]
    Signalled(i32),
    /// It failed after the kernel had killed it or a descendant for lack of memory.
    #[cfg_attr(windows, expect(dead_code))]
    OutOfMemory,
}

/// The terms on which a child runs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Terms<'a> {
    /// Its user.
    pub(crate) user: Option<&'a Account>,
    /// Its limits.
    pub(crate) limits: Limits,
    /// Whether it has a lower priority than the node.
    pub(crate) is_background: bool,
    /// Its sandbox.
    pub(crate) confinement: Option<&'a crate::sandbox::Confinement>,
}

/// This process's ends of the child's three streams.
#[derive(Debug)]
pub(crate) struct Streams {
    /// Writes to its standard input.
    pub(crate) stdin: Option<pipe::Sender>,
    /// Reads its standard output.
    pub(crate) stdout: Option<pipe::Receiver>,
    /// Reads its standard error.
    pub(crate) stderr: Option<pipe::Receiver>,
}
