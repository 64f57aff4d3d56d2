//! A child process and all its descendants, in a Job Object.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use fleet_windows::job::{BELOW_NORMAL_PRIORITY_CLASS, Job};
use fleet_workflow::machine::event::ProcessWarning;
use tokio::sync::oneshot;

use super::console_text::ConsoleText;
use super::pipe::{Receiver, Sender};
use crate::guard::protocol::Stream;
use crate::platform::{ExitStatus, Limits, Streams, Terms};

/// First and longest pause between two looks for remaining processes.
const KILL_PAUSE: (Duration, Duration) = (Duration::from_millis(2), Duration::from_millis(500));
/// How often and at which interval to look whether descendants exit together with the child.
const EXIT_CHECKS_MAX: usize = 50;
const EXIT_CHECK_PAUSE: Duration = Duration::from_millis(10);

/// The child and its descendants.
#[derive(Debug)]
pub(crate) struct Tree {
    job: Arc<Job>,
    process_id: u32,
    /// The result of the thread that waits for the child.
    exit: oneshot::Receiver<io::Result<Exit>>,
    has_left_descendants: bool,
    is_stdout_guessed: Arc<AtomicBool>,
    is_stderr_guessed: Arc<AtomicBool>,
}

/// The end of the child itself.
#[derive(Debug)]
struct Exit {
    code: Option<i32>,
    has_left_descendants: bool,
}

impl Drop for Tree {
    /// A killed tool server cannot take its text off the clipboard.
    fn drop(&mut self) {
        // That fails while the desktop is locked. The next guard tries again, before it starts its child.
        let _ = fleet_windows::desktop::clipboard::clear_abandoned();
    }
}

impl Tree {
    /// Starts `program`.
    pub(crate) fn start(
        program: &Path,
        arguments: &[OsString],
        environment: &[(String, String)],
        Terms { user, limits, is_background, confinement }: Terms<'_>,
        work_dir: Option<&Path>,
        captures: bool,
    ) -> io::Result<(Self, Streams)> {
        if user.is_some() || confinement.is_some() {
            return Err(io::Error::other("on Windows, jobs run under the account of the node"));
        }
        let output = || if captures { Stdio::piped() } else { Stdio::null() };
        let mut command = Command::new(program);
        command.args(arguments).env_clear().envs(environment.iter().cloned());
        command.stdin(Stdio::piped()).stdout(output()).stderr(output());
        if let Some(work_dir) = work_dir {
            command.current_dir(work_dir);
        }

        let job = Arc::new(job_with(limits)?);
        let mut child = job.start(&mut command, if is_background { BELOW_NORMAL_PRIORITY_CLASS } else { 0 })?;
        let is_stdout_guessed = Arc::default();
        let is_stderr_guessed = Arc::default();
        let stdout = child.stdout.take().map(|pipe| ConsoleText::new(pipe, Arc::clone(&is_stdout_guessed)));
        let stderr = child.stderr.take().map(|pipe| ConsoleText::new(pipe, Arc::clone(&is_stderr_guessed)));
        let streams = Streams {
            stdin: child.stdin.take().map(Sender::of).transpose()?,
            stdout: stdout.map(Receiver::of).transpose()?,
            stderr: stderr.map(Receiver::of).transpose()?,
        };

        let process_id = child.id();
        let (exited, exit) = oneshot::channel();
        // Dropping the tree must still close the job, which kills its processes.
        let watched_job = Arc::downgrade(&job);
        std::thread::Builder::new()
            .name("child".to_owned())
            .spawn(move || exited.send(wait(child, &watched_job)).is_ok())?;
        Ok((Self { job, process_id, exit, has_left_descendants: false, is_stdout_guessed, is_stderr_guessed }, streams))
    }

    /// The id of the child.
    pub(crate) fn process_id(&self) -> i32 {
        self.process_id.cast_signed()
    }

    /// The doubts about the result of a child that has ended, and whose `results` were read.
    pub(crate) fn warnings(&self, results: &[Stream]) -> Vec<ProcessWarning> {
        let is_guessed = results.iter().any(|stream| self.is_encoding_guessed(*stream));
        let is_any_guessed = self.is_encoding_guessed(Stream::Stdout) || self.is_encoding_guessed(Stream::Stderr);
        let warnings = [
            is_any_guessed.then_some(ProcessWarning::UncheckedOutput),
            is_guessed.then_some(ProcessWarning::GuessedEncoding),
            self.has_left_descendants.then_some(ProcessWarning::KilledDescendants),
        ];
        warnings.into_iter().flatten().collect()
    }

    fn is_encoding_guessed(&self, stream: Stream) -> bool {
        match stream {
            Stream::Stdout => self.is_stdout_guessed.load(Ordering::Acquire),
            Stream::Stderr => self.is_stderr_guessed.load(Ordering::Acquire),
        }
    }

    /// Kills all processes, because Windows has no signals.
    pub(crate) fn ask_to_stop(&mut self, _signal: &str) {
        // `end` tries again, and reports a failure.
        let _ = self.job.kill();
    }

    /// Completes once, when the child itself has exited.
    pub(crate) async fn exited(&mut self) -> io::Result<ExitStatus> {
        let exit = (&mut self.exit).await.map_err(io::Error::other)??;
        self.has_left_descendants = exit.has_left_descendants;
        exit.code.map(ExitStatus::Exited).ok_or_else(|| io::Error::other("the process has no exit code"))
    }

    /// Kills all remaining processes and completes when they have exited.
    pub(crate) async fn end(&mut self) -> io::Result<()> {
        let (mut pause, pause_max) = KILL_PAUSE;
        while !self.job.is_empty()? {
            self.job.kill()?;
            tokio::time::sleep(pause).await;
            pause = (pause * 2).min(pause_max);
        }
        Ok(())
    }
}

/// Blocks until `child` has exited, and briefly for the rest of its `job`.
fn wait(mut child: Child, job: &Weak<Job>) -> io::Result<Exit> {
    let code = child.wait()?.code();
    for _ in 0..EXIT_CHECKS_MAX {
        if job.upgrade().map_or(Ok(true), |job| job.is_empty())? {
            return Ok(Exit { code, has_left_descendants: false });
        }
        std::thread::sleep(EXIT_CHECK_PAUSE);
    }
    Ok(Exit { code, has_left_descendants: true })
}

fn job_with(Limits { millicores, memory_bytes }: Limits) -> io::Result<Job> {
    let job = Job::new()?;
    job.limit_memory(memory_bytes)?;
    if millicores > 0 {
        let processors = std::thread::available_parallelism()?.get() as u64;
        let share = millicores.saturating_mul(10) / processors;
        job.limit_processors(u32::try_from(share).unwrap_or(u32::MAX))?;
    }
    Ok(job)
}
