//! Runs a function in a copy of this process, before that copy executes a program. This is all `unsafe` code for Linux.
//!
//! Some settings, such as a sandbox, can only be made by the process that gets them. Starting this large binary again for that
//! takes several times as long as most commands, and a copy (`fork(2)`) takes almost no time.
//!
//! A copy has only the thread that made it, so a lock that another thread held would never be released there. For that reason,
//! only a process with one thread makes copies.

#![cfg(unix)]

use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::{fs, io};

/// Starts a copy of this process with the streams, folder and process group of `command`. The copy runs `work` in place of the
/// program of `command`, and exits with its result. This returns when `work` has ended, or has executed a program.
///
/// `None` if this process has, or may have, several threads. Nothing has started then.
pub fn spawn_copy(mut command: Command, work: impl Fn() -> u8 + Send + Sync + 'static) -> Option<io::Result<Child>> {
    let threads = fs::read_dir("/proc/self/task").ok()?.count();
    if threads != 1 {
        return None;
    }

    // SAFETY: This is the only thread, and it starts no other one before `spawn`. So no other thread holds a lock or is changing
    // memory when the copy is made, and the copy may call any function.
    unsafe {
        command.pre_exec(move || std::process::exit(work().into()));
    }
    Some(command.spawn())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tests of guards make real copies.
    #[test]
    fn process_with_several_threads_is_not_copied() {
        let from_second_thread = std::thread::spawn(|| spawn_copy(Command::new("true"), || 0).is_none());
        assert!(from_second_thread.join().unwrap());
    }
}
