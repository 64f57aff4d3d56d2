//! Runs a function in a copy of this process, before that copy executes a program. This is all `unsafe` code for Linux.
//!
//! Some settings, such as a sandbox, can only be made by the process that gets them. Starting this large binary again for that
//! takes several times as long as most commands, and a copy (`fork(2)`) takes almost no time.
//!
//! A copy has only the thread that made it, so a lock that another thread held would never be released there. For that reason,
//! only a process with one thread makes copies.

#![cfg(unix)]

use std::os::fd::RawFd;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command};
use std::{fs, io};

/// Starts a copy of this process with the streams, folder and process group of `command`. The copy runs `work` in place of the
/// program of `command`, and exits with its result. This does not wait for `work`, so the caller can kill a copy that hangs.
///
/// Like a new program, `work` has no descriptor that closes on `exec`, and dies from `SIGTERM`. So it must capture no file.
///
/// `None` if this process has, or may have, several threads. Nothing has started then.
pub fn spawn_copy(mut command: Command, work: impl Fn() -> u8 + Send + Sync + 'static) -> Option<io::Result<Child>> {
    let threads = fs::read_dir("/proc/self/task").ok()?.count();
    if threads != 1 {
        return None;
    }

    let in_copy = move || {
        close_like_exec()?;
        // SAFETY: The default action is valid for this signal, and no code that expects its handler runs in the copy.
        unsafe { libc::signal(libc::SIGTERM, libc::SIG_DFL) };
        let code = work();
        // SAFETY: This only ends the process. Unlike `exit`, it runs no destructor, which might use a closed descriptor.
        unsafe { libc::_exit(code.into()) }
    };

    // SAFETY: This is the only thread, and it starts no other one before `spawn`. So no other thread holds a lock or is changing
    // memory when the copy is made, and the copy may call any function.
    unsafe { command.pre_exec(in_copy) };
    Some(command.spawn())
}

/// Closes the descriptors that `exec` would close. One of them is the pipe on which `spawn` waits.
fn close_like_exec() -> io::Result<()> {
    let entries = fs::read_dir("/proc/self/fd")?.flatten();
    let descriptors: Vec<RawFd> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();

    for descriptor in descriptors {
        // SAFETY: This only reads flags. It gives -1 for the descriptor of the listing, which is closed already.
        let flags = unsafe { libc::fcntl(descriptor, libc::F_GETFD) };
        if flags != -1 && flags & libc::FD_CLOEXEC != 0 {
            // SAFETY: The copy never returns to the code that owns the descriptor.
            unsafe { libc::close(descriptor) };
        }
    }
    Ok(())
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
