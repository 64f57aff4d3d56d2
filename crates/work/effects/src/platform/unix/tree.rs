//! A child process and all its descendants, in any session or process group.
//!
//! This process is a subreaper: orphaned descendants become its children (`prctl(2)`), not children of init. So `/proc`
//! shows all of them below this process. To kill them all, it first stops them repeatedly until no new one appears,
//! because a stopped process cannot fork, and then kills them.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use fleet_workflow::machine::event::ProcessWarning;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, set_child_subreaper, wait};
use tokio::signal::unix::{SignalKind, signal};

use super::cgroup::Cgroups;
use super::share::Share;
use super::{launch, pipe};
use crate::kernel::Process;
use crate::platform::{ExitStatus, Limits, Streams, Terms};

/// The number of the signal, and the exit code of a shell whose command has died from it.
const SIGKILL: i32 = 9;
const SIGKILL_CODE: i32 = 128 + SIGKILL;
/// Most rounds of stopping processes before killing them.
const STOP_ROUNDS_MAX: usize = 64;
/// First and longest pause between two attempts to kill the remaining processes.
const KILL_PAUSE: (Duration, Duration) = (Duration::from_millis(5), Duration::from_millis(500));

/// The child and its descendants.
#[derive(Debug)]
pub(crate) struct Tree {
    child: Pid,
    /// Set when the child was reaped. After that, another process may have its id.
    status: Option<ExitStatus>,
    /// Whether it was asked to stop.
    is_stopping: bool,
    /// The result of [`kills_for_memory`] before the child has started.
    earlier_kills: Option<u64>,
    exits: tokio::signal::unix::Signal,
    cgroups: Cgroups,
}

impl Tree {
    /// Starts `program` in its own process group. This process must have no other child.
    pub(crate) fn start(
        program: &Path,
        arguments: &[OsString],
        environment: &[(String, String)],
        Terms { user, limits, is_background, confinement }: Terms<'_>,
        work_dir: Option<&Path>,
        captures: bool,
    ) -> io::Result<(Self, Streams)> {
        set_child_subreaper(Some(getpid()))?;
        let exits = signal(SignalKind::child())?;
        let cgroups = Cgroups::create(limits, is_background.then(Share::of_group).flatten())?;
        let output = || if captures { Stdio::piped() } else { Stdio::null() };
        let (groups, is_limited) = (cgroups.join_files(), limits != Limits::default());
        let setup = launch::Setup {
            user: user.cloned(),
            groups,
            is_limited,
            is_background,
            work_dir: work_dir.filter(|_| user.is_some()).map(Path::to_owned),
            confinement: confinement.cloned(),
        };
        let mut command = launch::command(program, environment, &setup)?;
        command.args(arguments).stdin(Stdio::piped()).stdout(output()).stderr(output()).process_group(0);
        if let Some(work_dir) = work_dir.filter(|_| user.is_none()) {
            command.current_dir(work_dir);
        }
        let earlier_kills = kills_for_memory();
        let mut child = command.spawn()?;
        let streams = Streams {
            stdin: child.stdin.take().map(OwnedFd::from).map(pipe::Sender::from_owned_fd).transpose()?,
            stdout: child.stdout.take().map(OwnedFd::from).map(pipe::Receiver::from_owned_fd).transpose()?,
            stderr: child.stderr.take().map(OwnedFd::from).map(pipe::Receiver::from_owned_fd).transpose()?,
        };
        Ok((
            Self { child: Pid::from_child(&child), status: None, is_stopping: false, earlier_kills, exits, cgroups },
            streams,
        ))
    }

    /// The id of the child and of its process group.
    pub(crate) fn process_id(&self) -> i32 {
        self.child.as_raw_nonzero().get()
    }

    /// Only Windows has a doubt to report.
    pub(crate) fn warning(&self) -> Option<ProcessWarning> {
        None
    }

    /// Sends the signal called `name` to the child's process group. An unknown name means `SIGTERM`.
    pub(crate) fn ask_to_stop(&mut self, name: &str) {
        let signal = match name {
            "SIGHUP" => Signal::HUP,
            "SIGINT" => Signal::INT,
            "SIGQUIT" => Signal::QUIT,
            "SIGKILL" => Signal::KILL,
            "SIGUSR1" => Signal::USR1,
            "SIGUSR2" => Signal::USR2,
            "SIGWINCH" => Signal::WINCH,
            _ => Signal::TERM,
        };
        self.is_stopping = true;
        if self.status.is_none() {
            let _ = kill_process_group(self.child, signal);
        }
    }

    /// Completes when the child itself has exited, and after [`Self::ask_to_stop`] its descendants too. Also reaps orphans.
    pub(crate) async fn exited(&mut self) -> io::Result<ExitStatus> {
        loop {
            let is_any_left = self.reap()?;
            if let Some(status) = self.status.filter(|_| !(self.is_stopping && is_any_left)) {
                return Ok(if self.has_run_out_of_memory(status) { ExitStatus::OutOfMemory } else { status });
            }
            self.exits.recv().await;
        }
    }

    /// Whether the child has ended with `status` for lack of memory. Without a group of its own, the only evidence is that it was
    /// killed while the kernel killed some process for that reason.
    fn has_run_out_of_memory(&self, status: ExitStatus) -> bool {
        let is_killed = matches!(status, ExitStatus::Signalled(SIGKILL) | ExitStatus::Exited(SIGKILL_CODE));
        let exceeded_limit = status != ExitStatus::Exited(0) && self.cgroups.has_run_out_of_memory();
        exceeded_limit || is_killed && kills_for_memory() > self.earlier_kills
    }

    /// Kills all remaining processes and completes when they have exited.
    pub(crate) async fn end(&mut self) -> io::Result<()> {
        let (mut pause, pause_max) = KILL_PAUSE;
        // Orphans become children of this process, so without a child there is no descendant.
        while self.reap()? {
            self.kill();
            // A killed process takes a moment to exit. Processes of other users cannot be killed, so the pause grows.
            tokio::select! {
                _ = self.exits.recv() => {}
                () = tokio::time::sleep(pause) => pause = (pause * 2).min(pause_max),
            }
        }

        self.cgroups = Cgroups::default();
        Ok(())
    }

    /// Reaps every child that has exited. Returns whether any child is left.
    fn reap(&mut self) -> io::Result<bool> {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(None) => return Ok(true),
                Ok(Some((process, status))) if process == self.child => {
                    self.status = Some(match (status.exit_status(), status.terminating_signal()) {
                        (Some(code), _) => ExitStatus::Exited(code),
                        (None, number) => ExitStatus::Signalled(number.unwrap_or_default()),
                    });
                }
                Ok(Some(_)) | Err(Errno::INTR) => {}
                Err(Errno::CHILD) => return Ok(false),
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn kill(&self) {
        self.cgroups.kill();
        if self.status.is_none() {
            let _ = kill_process_group(self.child, Signal::KILL);
        }
        let mut stopped = BTreeSet::new();
        for _ in 0..STOP_ROUNDS_MAX {
            let known = stopped.len();
            for process in descendants(getpid()) {
                if stopped.insert(process) {
                    send(process, Signal::STOP);
                }
            }
            if stopped.len() == known {
                break;
            }
        }
        for process in stopped {
            send(process, Signal::KILL);
        }
    }
}

/// How many processes the kernel has killed for lack of memory since its start, if it tells.
fn kills_for_memory() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/vmstat").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("oom_kill ")?.parse().ok())
}

/// Sends `signal`. This fails if the process has exited or belongs to another user.
fn send(process: i32, signal: Signal) {
    if let Some(process) = Pid::from_raw(process) {
        let _ = kill_process(process, signal);
    }
}

/// All descendants of `root` except zombies.
fn descendants(root: Pid) -> Vec<i32> {
    Process::descendants(root.as_raw_nonzero().get()).iter().map(|process| process.id).collect()
}
