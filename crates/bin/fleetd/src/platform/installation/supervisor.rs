//! Runs the installed node as a child, with the rules that the unit for systemd has on Linux.
//!
//! The node stops in order when its input closes, and its Job Object ends it if the supervisor is killed. It writes its own
//! logs once it runs. Its last lines before a failure are saved here, because they may come before those logs are open.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::{Child, ChildStderr, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_maintenance::{HAS_PARENT_VARIABLE, RESTART_CODE};
use fleet_windows::job::{CREATE_NO_WINDOW, Job};

use super::folders::Folders;
use super::record::Record;
use super::{POLL_EVERY, failed, own_program};

/// The variables of `install` that must not reach the node.
pub(super) const INSTALL_VARIABLES: [&str; 5] =
    ["FLEET_SEED", "FLEET_SEEDS", "FLEET_TOKEN", "FLEET_TOKEN_FILE", "FLEET_PASSWORD"];
/// The time that a node gets to stop, in addition to its `stop.grace-ms`.
pub(super) const STOP_MARGIN: Duration = Duration::from_secs(60);
const RESTART_PAUSE: Duration = Duration::from_secs(1);
/// The exit code that needs an operator: the token is not valid, or the node was removed from the fleet.
const REFUSED_CODE: i32 = ErrorKind::Unauthenticated.exit_code() as i32;
const LAST_LINES: usize = 12;

/// Runs the node until `must_stop`, or until it stops by itself. The error is one that a restart would not repair.
pub(super) fn keep_running(folders: &Folders, must_stop: impl Fn() -> bool) -> Result<(), Error> {
    // After an upgrade, the file of this process may have another name.
    let program = own_program()?;

    while !must_stop() {
        let (code, failure) = match run_once(&program, folders, &must_stop) {
            Ok((status, _)) if status.success() => break,
            Ok((status, _)) if status.code() == Some(RESTART_CODE) => continue,
            Ok((status, lines)) => (status.code(), format!("{lines}{} fleetd ended with {status}", SystemClock.now())),
            Err(error) => (None, format!("{} {}", SystemClock.now(), describe(&error))),
        };

        // A full disk must not end the restarts.
        let _nowhere_to_report = folders.write_failure(&failure);
        if code == Some(REFUSED_CODE) {
            let message = format!("the node was refused; see {}", folders.failure().display());
            return Err(Error::new(ErrorKind::Unauthenticated, message));
        }
        std::thread::sleep(RESTART_PAUSE);
    }
    Ok(())
}

/// An error with its causes and its next step.
pub(super) fn describe(error: &Error) -> String {
    format!("{}\n{}", chain(error), error.next_step.as_deref().unwrap_or_default())
}

/// Returns how the node has ended, and its last lines.
fn run_once(program: &Path, folders: &Folders, must_stop: impl Fn() -> bool) -> Result<(ExitStatus, String), Error> {
    let record = Record::load(folders)?.ok_or_else(|| {
        Error::new(ErrorKind::NotFound, format!("{} has no record of an installation", folders.settings.display()))
            .with_next_step("Run `fleetd install`.")
    })?;
    let settings = record.settings(folders)?;

    let mut command = Command::new(program);
    command.args(["start", "--stop-on-stdin-close"]).args(record.arguments(folders, &settings));
    command.current_dir(&folders.home).env(HAS_PARENT_VARIABLE, "1");
    for variable in INSTALL_VARIABLES {
        command.env_remove(variable);
    }
    // A founder prints a join token to its output.
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());

    let mut run = || {
        let job = Job::new()?;
        let mut node = job.start(&mut command, CREATE_NO_WINDOW)?;
        let errors = node.stderr.take();
        let reader = std::thread::Builder::new().spawn(|| errors.map(last_lines).unwrap_or_default())?;
        let status = wait(&mut node, &must_stop, settings.grace + STOP_MARGIN)?;

        // A process that the node has left behind would keep the pipe open.
        drop(job);
        Ok::<_, io::Error>((status, reader.join().unwrap_or_default()))
    };
    run().map_err(failed(format!("run {}", program.display())))
}

fn wait(node: &mut Child, must_stop: impl Fn() -> bool, stop_timeout: Duration) -> io::Result<ExitStatus> {
    let mut stopping_since: Option<Instant> = None;
    loop {
        if let Some(status) = node.try_wait()? {
            return Ok(status);
        }
        match stopping_since {
            None if must_stop() => {
                drop(node.stdin.take());
                stopping_since = Some(Instant::now());
            }
            Some(since) if since.elapsed() > stop_timeout => node.kill()?,
            _ => {}
        }
        std::thread::sleep(POLL_EVERY);
    }
}

fn last_lines(stream: ChildStderr) -> String {
    let mut lines = VecDeque::with_capacity(LAST_LINES);
    for line in BufReader::new(stream).split(b'\n').map_while(Result::ok) {
        if lines.len() == LAST_LINES {
            lines.pop_front();
        }
        lines.push_back(line);
    }
    lines.iter().map(|line| String::from_utf8_lossy(line).into_owned() + "\n").collect()
}
