//! A child process and all its descendants, in a Job Object.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, PipeReader};
use std::os::windows::io::{AsHandle, OwnedHandle};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Weak};
use std::time::Duration;

use fleet_windows::job::{BELOW_NORMAL_PRIORITY_CLASS, Job};
use fleet_windows::sandbox::{self, Launch};
use fleet_workflow::machine::event::ProcessWarning;
use tokio::sync::oneshot;

use super::confinement::token_for_program;
use super::pipe::{Receiver, Sender};
use super::this_executable;
use crate::platform::{ExitStatus, Limits, Streams, Terms};
use crate::sandbox::Confinement;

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
        if user.is_some() {
            return Err(io::Error::other("on Windows, jobs run under the account of the node"));
        }
        let (input, stdin) = io::pipe()?;
        let (stdout, output) = output_pipe(captures)?;
        let (stderr, errors) = output_pipe(captures)?;
        let launch = Launch {
            program,
            arguments,
            environment,
            work_dir,
            streams: [input.as_handle(), output.as_handle(), errors.as_handle()],
            flags: if is_background { BELOW_NORMAL_PRIORITY_CLASS } else { 0 },
        };
        let job = Arc::new(job_with(limits)?);
        let child = Child::start(launch, confinement, &job)?;

        let streams = Streams {
            stdin: Some(Sender::of(stdin)?),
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
        Ok((Self { job, process_id, exit, has_left_descendants: false }, streams))
    }

    /// The id of the child.
    pub(crate) fn process_id(&self) -> i32 {
        self.process_id.cast_signed()
    }

    /// The doubt about the result of a child that has ended.
    pub(crate) fn warning(&self) -> Option<ProcessWarning> {
        self.has_left_descendants.then_some(ProcessWarning::KilledDescendants)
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

/// The child itself.
enum Child {
    Unconfined(std::process::Child),
    Confined(sandbox::Process),
}

impl Child {
    fn start(launch: Launch<'_>, confinement: Option<&Confinement>, job: &Job) -> io::Result<Self> {
        // `confinement_gaps` names the programs that keep the token.
        if let Some(Confinement { walls, keeps_token: false, .. }) = confinement {
            return sandbox::start(&this_executable(), &token_for_program(walls)?, job, launch).map(Self::Confined);
        }

        let [input, output, errors] = launch.streams.map(|stream| stream.try_clone_to_owned());
        let mut command = Command::new(launch.program);
        command.args(launch.arguments).env_clear().envs(launch.environment.iter().cloned());
        command.stdin(input?).stdout(output?).stderr(errors?);
        if let Some(work_dir) = launch.work_dir {
            command.current_dir(work_dir);
        }
        job.start(&mut command, launch.flags).map(Self::Unconfined)
    }

    fn id(&self) -> u32 {
        match self {
            Self::Unconfined(child) => child.id(),
            Self::Confined(child) => child.id(),
        }
    }

    /// Blocks until it has exited, and returns its exit code.
    fn wait(&mut self) -> io::Result<Option<i32>> {
        match self {
            Self::Unconfined(child) => child.wait().map(|status| status.code()),
            Self::Confined(child) => child.wait().map(Some),
        }
    }
}

/// This process's end of an output stream, if it `captures` that, and the child's end.
fn output_pipe(captures: bool) -> io::Result<(Option<PipeReader>, OwnedHandle)> {
    if !captures {
        return Ok((None, File::options().write(true).open(r"\\.\NUL")?.into()));
    }
    io::pipe().map(|(reader, writer)| (Some(reader), writer.into()))
}

/// Blocks until `child` has exited, and briefly for the rest of its `job`.
fn wait(mut child: Child, job: &Weak<Job>) -> io::Result<Exit> {
    let code = child.wait()?;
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
