//! The guard: a second process of this binary that owns one child process and all its descendants. On Linux, it then waits
//! for the next child, without its lock.
//!
//! A guard has its own process group, a lock that the next start of its node can wait for, and two pipes to the process
//! that started it. It kills the child and all descendants when the lease ends, when its starter requests this or
//! exits, when the child's output exceeds the limit, and when the child has exited. So no work outlives the lease, even
//! if the starter gets SIGKILL or SIGSTOP. If the guard itself is killed, the kernel kills the child (parent-death
//! signal), and the starter kills the child's process group. The starter, or the next start of the node, then also
//! removes what the guard had to remove, such as a container.
//!
//! `SIGTERM` does not end a guard, because a shutdown sends it to all processes while their starters still let them finish.
//!
//! On Windows, a Job Object has these processes, and the system kills them if the guard is killed.
//!
//! Invariants: nothing starts before the guard holds the lock; the last frame is sent after all processes have exited;
//! reading and writing pipes never delays the check of the lease.
//!
//! Limits: a guard without `CAP_KILL` cannot kill a process of another user (a set-user-id program), and no guard can kill
//! a process in uninterruptible sleep. It keeps trying and keeps the lock.

mod link;
mod lock;
pub(crate) mod protocol;
pub(crate) mod removal;
pub(crate) mod scratch;
mod state;
mod text;
mod watch;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use crate::error::Error;
use crate::platform;

/// First argument of a guard.
const GUARD_WORD: &str = "__fleet-guard";
/// Name of the lock in the directory of guards.
const LOCK_NAME: &str = "guards.lock";
/// Interval between attempts to take the lock.
const LOCK_POLL: Duration = Duration::from_millis(20);

/// Runs this process as a guard if `args` (with the program's name first) request it, and returns its exit code. Every
/// binary that runs effects must call this at the beginning of `main`, before it starts a thread or reads its arguments.
pub fn main(args: impl IntoIterator<Item = OsString>) -> Option<ExitCode> {
    let mut args = args.into_iter().skip(1);
    match args.next()?.to_str()? {
        GUARD_WORD => Some(run_guard(args.next().map(PathBuf::from))),
        word => platform::launch_step(word, args),
    }
}

/// Waits until all guards of an earlier run have released the lock in `guard_dir`.
///
/// # Errors
/// [`Error::GuardsRemain`] after `bound`; [`Error::GuardLock`] if the lock cannot be checked.
pub async fn wait_until_gone(guard_dir: &Path, bound: Duration) -> Result<(), Error> {
    let path = lock_path(guard_dir);
    let start = Instant::now();
    loop {
        match lock::is_free(&path) {
            Ok(true) => return Ok(()),
            Ok(false) if start.elapsed() >= bound => return Err(Error::GuardsRemain { path }),
            Ok(false) => tokio::time::sleep(LOCK_POLL).await,
            Err(source) => return Err(Error::GuardLock { path, source }),
        }
    }
}

/// The arguments that start this binary as a guard.
pub(crate) fn arguments(guard_dir: Option<&Path>) -> Vec<OsString> {
    let mut arguments = vec![OsString::from(GUARD_WORD)];
    arguments.extend(guard_dir.map(|guard_dir| lock_path(guard_dir).into_os_string()));
    arguments
}

fn lock_path(guard_dir: &Path) -> PathBuf {
    guard_dir.join(LOCK_NAME)
}

fn run_guard(lock_path: Option<PathBuf>) -> ExitCode {
    let runtime =
        platform::prepare_guard().and_then(|()| tokio::runtime::Builder::new_current_thread().enable_all().build());
    let Ok(runtime) = runtime else { return ExitCode::FAILURE };
    // The starter notices a failure because the pipes close.
    match runtime.block_on(watch::guard(lock_path)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}
