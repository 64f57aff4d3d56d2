//! Runs a guard: starts the child, watches it, kills all its processes and reports. [`GuardState`] makes the decisions.

use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::{Clock, SystemClock};
use tempfile::TempPath;

use super::link::{self, Orders, Reports};
use super::protocol::{Ending, FromGuard, Launch, ScriptStart, Stream, ToGuard};
use super::removal;
use super::scratch::Scratch;
use super::state::GuardState;
use super::text::OutputText;
use crate::platform::{self, Alarm, ExitStatus, Terms, Tree, pipe};

/// Timeout for sending the last report. The guard still holds its lock then, although nothing runs any more.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of the signal, and the exit code of a shell whose command has died from it.
const SIGTERM: i32 = 15;
const SIGTERM_CODE: i32 = 128 + SIGTERM;
/// How much later than its child a guard may get the signal of a shutdown.
const SIGNAL_DELAY: Duration = Duration::from_millis(100);
/// Largest single read from the child, bytes.
const READ_BYTES: usize = 64 * 1024;
/// Most reads from a pipe whose writers have exited: the capacity of a pipe without privileges, see `pipe(7)`.
const LAST_READS_MAX: usize = 1024 * 1024 / READ_BYTES;

/// Runs a guard, for one child after the other, until its starter closes the pipe.
pub(crate) async fn guard(lock_path: Option<PathBuf>) -> io::Result<()> {
    let (mut orders, mut reports) = link::open()?;
    // All other orders are late ones for the previous child.
    while let Some(order) = orders.next().await {
        if order == ToGuard::Prepare {
            guard_child(lock_path.as_deref(), &mut orders, &mut reports).await?;
        }
    }
    Ok(())
}

/// Guards one child, from `Ready` to `Ended`.
async fn guard_child(lock_path: Option<&Path>, orders: &mut Orders, reports: &mut Reports) -> io::Result<()> {
    let _lock = lock_path.map(super::lock::share).transpose()?;
    // Once they are watched, the signals of a shutdown do not end this process. Only its starter decides about the child.
    let mut terminations = platform::termination_requests()?;

    reports.queue(&FromGuard::Ready);
    reports.write_all().await;
    let Some(ToGuard::Start(mut launch)) = orders.next().await else { return Ok(()) };
    let ending = match prepare(&mut launch, lock_path.and_then(Path::parent)) {
        Ok(prepared) => watch(*launch, prepared, orders, reports).await?,
        Err(message) => Ending::NotStarted(message),
    };

    // The signal reaches the guard and its child at about the same time.
    let is_terminated = matches!(ending, Ending::Signalled(SIGTERM) | Ending::Exited(SIGTERM_CODE));
    let is_shut_down = is_terminated && tokio::time::timeout(SIGNAL_DELAY, terminations.recv()).await.is_ok();
    let ending = if is_shut_down { Ending::ShutDown } else { ending };

    reports.queue(&FromGuard::Ended(ending));
    // A starter that has stopped reading would wait for this report for ever, unless the guard exits.
    Ok(tokio::time::timeout(LAST_REPORT_TIMEOUT, reports.write_all()).await?)
}

/// The preparations for starting the child.
struct Prepared {
    program: PathBuf,
    arguments: Vec<OsString>,
    /// Directory with the script's file, or the child's temporary files; deleted when dropped.
    _scratch: Option<Scratch>,
    /// File for the pending removal, in case this guard is killed; deleted when dropped.
    _pending: Option<TempPath>,
    /// Directory for the files of removals.
    guard_dir: Option<PathBuf>,
}

fn prepare(launch: &mut Launch, guard_dir: Option<&Path>) -> Result<Prepared, String> {
    let search_path = launch.environment.iter().rev().find(|(name, _)| name == "PATH");
    // A relative path begins in the child's working directory.
    let in_folder =
        launch.work_dir.as_ref().filter(|_| launch.program.contains('/')).map(|folder| folder.join(&launch.program));
    let wanted = in_folder.as_deref().and_then(Path::to_str).unwrap_or(&launch.program);
    let mut program = platform::find_program(wanted, search_path.map_or("", |(_, value)| value.as_str()))
        .ok_or_else(|| format!("there is no program `{}` in PATH", launch.program))?;

    let mut arguments = Vec::with_capacity(launch.arguments.len() + 1);
    let scratch = Scratch::for_launch(launch).map_err(|error| format!("cannot create a temporary folder: {error}"))?;
    if let (Some(script), Some(scratch)) = (&launch.script, &scratch) {
        let file = scratch.write(script).map_err(|error| format!("cannot write the script to a file: {error}"))?;
        match &script.start {
            ScriptStart::AfterOptions(options) => {
                arguments.extend(options.iter().map(OsString::from));
                arguments.push(file.into_os_string());
            }
            ScriptStart::AsProgram => program = file,
        }
    }
    arguments.extend(launch.arguments.iter().map(OsString::from));
    let pending =
        guard_dir.zip(launch.removal.as_ref()).map(|(guard_dir, removal)| removal::record(guard_dir, removal));
    let pending =
        pending.transpose().map_err(|error| format!("cannot record the removal of the container: {error}"))?;
    let guard_dir = guard_dir.map(Path::to_path_buf);
    Ok(Prepared { program, arguments, _scratch: scratch, _pending: pending, guard_dir })
}

async fn watch(launch: Launch, prepared: Prepared, orders: &mut Orders, reports: &mut Reports) -> io::Result<Ending> {
    let mut state = GuardState::new(launch.lease_end, &launch.results, launch.output_bytes_max);
    state.check_lease(SystemClock.boot_now());
    if let Some(ending) = state.ending() {
        return Ok(ending.clone());
    }
    let alarm = Alarm::at(state.lease_end())?;
    let (program, work_dir) = (&prepared.program, launch.work_dir.as_deref());
    let terms = Terms {
        user: launch.user.as_ref(),
        limits: launch.limits,
        is_background: launch.is_background,
        confinement: launch.confinement.as_ref(),
    };
    let started = Tree::start(program, &prepared.arguments, &launch.environment, terms, work_dir, launch.captures);
    let (mut tree, streams) = match started {
        Ok(started) => started,
        Err(error) => return Ok(Ending::NotStarted(format!("cannot start `{}`: {error}", program.display()))),
    };
    reports.queue(&FromGuard::Started { process_id: tree.process_id() });
    let mut input = Input::open(streams.stdin, launch.stdin.into_bytes(), launch.keeps_stdin);
    let output = |pipe, stream| Output {
        pipe,
        stream,
        text: OutputText::new(&launch.encoding, launch.results.contains(&stream)),
    };
    let mut stdout = output(streams.stdout, Stream::Stdout);
    let mut stderr = output(streams.stderr, Stream::Stderr);
    while state.ending().is_none() {
        tokio::select! {
            order = orders.next() => match order {
                Some(ToGuard::Renew(end)) => {
                    state.renew(end, SystemClock.boot_now());
                    alarm.set(state.lease_end())?;
                }
                Some(ToGuard::Input(text)) => input.add(text.as_bytes()),
                Some(ToGuard::CloseInput) => input.close(),
                Some(ToGuard::Signal(name)) => tree.ask_to_stop(&name),
                Some(ToGuard::End) => state.end(Ending::Asked),
                Some(ToGuard::Prepare | ToGuard::Start(_)) | None => state.end(Ending::StarterGone),
            },
            () = alarm.fired() => state.check_lease(SystemClock.boot_now()),
            status = tree.exited() => state.end(ending_of(status?)),
            () = input.write_some(), if input.is_pending() => {}
            () = stdout.ready(), if stdout.is_open() && reports.has_room() => stdout.take(&mut state, reports),
            () = stderr.ready(), if stderr.is_open() && reports.has_room() => stderr.take(&mut state, reports),
            () = reports.write_some(), if reports.is_pending() => {}
        }
    }
    tree.end().await?;
    // All writers have exited, so the pipes contain the rest of the output. A process outside of this tree may have
    // received a pipe and keep it open, so do not wait for its end.
    stdout.drain(&mut state, reports);
    stderr.drain(&mut state, reports);
    if let Some(warning) = tree.warning() {
        reports.queue(&FromGuard::Warning(warning));
    }

    let exited_by_itself = matches!(state.ending(), Some(Ending::Exited(_)));
    if let Some(removal) = launch.removal {
        let due = SystemClock.now().saturating_add(Duration::from_millis(removal.after_ms.unwrap_or_default()));
        let record = |guard_dir: &PathBuf| removal::record_delayed(guard_dir, &removal, due).is_ok();
        let is_immediate = removal.is_always || !exited_by_itself;
        // A delayed removal that cannot be recorded would be forgotten, so it runs immediately.
        if is_immediate || removal.after_ms.is_some() && !prepared.guard_dir.as_ref().is_some_and(record) {
            removal::remove_or_delay(prepared.guard_dir.as_deref(), &removal, &launch.environment).await;
        }
    }
    Ok(state.ending().cloned().unwrap_or(Ending::Asked))
}

fn ending_of(status: ExitStatus) -> Ending {
    match status {
        ExitStatus::Exited(code) => Ending::Exited(code),
        ExitStatus::Signalled(signal) => Ending::Signalled(signal),
        ExitStatus::OutOfMemory => Ending::OutOfMemory,
    }
}

/// The child's standard input and the data that it has not read yet.
struct Input {
    pipe: Option<pipe::Sender>,
    rest: Vec<u8>,
    written: usize,
    /// Whether more data may follow.
    stays_open: bool,
}

impl Input {
    fn open(pipe: Option<pipe::Sender>, text: Vec<u8>, stays_open: bool) -> Self {
        let mut input = Self { pipe, rest: text, written: 0, stays_open };
        input.close_if_done();
        input
    }

    fn is_pending(&self) -> bool {
        self.pipe.is_some() && self.written < self.rest.len()
    }

    fn add(&mut self, text: &[u8]) {
        self.rest.drain(..self.written);
        self.written = 0;
        self.rest.extend_from_slice(text);
    }

    /// Closes the pipe after the remaining data.
    fn close(&mut self) {
        self.stays_open = false;
        self.close_if_done();
    }

    fn close_if_done(&mut self) {
        if !self.stays_open && self.written == self.rest.len() {
            self.pipe = None;
        }
    }

    /// Writes some data. Closes the pipe after the last byte, or if the child has closed its end.
    async fn write_some(&mut self) {
        let Some(pipe) = &self.pipe else { return };
        let written = match pipe.writable().await {
            Ok(()) => pipe.try_write(&self.rest[self.written..]),
            Err(error) => Err(error),
        };
        match written {
            Ok(count) => self.written += count,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
            Err(_) => self.pipe = None,
        }
        self.close_if_done();
    }
}

/// One of the child's output streams.
struct Output {
    pipe: Option<pipe::Receiver>,
    stream: Stream,
    text: OutputText,
}

impl Output {
    fn is_open(&self) -> bool {
        self.pipe.is_some()
    }

    /// Completes when there is data or the end of the stream.
    async fn ready(&self) {
        if let Some(pipe) = &self.pipe {
            // The next read returns an error again.
            let _ = pipe.readable().await;
        }
    }

    /// Reads once, if there is data.
    fn take(&mut self, state: &mut GuardState, reports: &mut Reports) {
        let Some(pipe) = &self.pipe else { return };
        let mut bytes = [0; READ_BYTES];
        let read = pipe.try_read(&mut bytes);
        self.pass_on(read, &bytes, state, reports);
    }

    /// Reads all available data. A process outside of the child's tree may go on writing, so this is bounded.
    fn drain(&mut self, state: &mut GuardState, reports: &mut Reports) {
        let mut bytes = [0; READ_BYTES];
        for _ in 0..LAST_READS_MAX {
            let Some(pipe) = &self.pipe else { break };
            // Reads from the kernel directly, because the runtime may not know of the latest data yet.
            let read = platform::read_now(pipe, &mut bytes);
            if !self.pass_on(read, &bytes, state, reports) {
                break;
            }
        }
        self.report(&[], true, state, reports);
    }

    /// Reports the text that `bytes` complete. Returns whether the stream is within its limit.
    fn report(&mut self, bytes: &[u8], is_last: bool, state: &mut GuardState, reports: &mut Reports) -> bool {
        let text = self.text.push(bytes, is_last);
        let count = text.len();
        if count > 0 {
            reports.queue(&FromGuard::Output(self.stream, text));
        }
        state.output(self.stream, count)
    }

    /// Reports the data. Returns whether more may follow.
    fn pass_on(
        &mut self,
        read: io::Result<usize>,
        bytes: &[u8],
        state: &mut GuardState,
        reports: &mut Reports,
    ) -> bool {
        match read {
            Ok(count) if count > 0 => self.report(&bytes[..count], false, state, reports),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => true,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
            _ => {
                self.pipe = None;
                false
            }
        }
    }
}
