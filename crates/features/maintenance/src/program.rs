//! The program file of this process. A restart executes it again with the same arguments and process id. So it loads an
//! upgraded file and changed settings, and needs no service manager.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use tokio::sync::watch;

use crate::platform;

/// Longest time for the check of the file.
const CHECK_TIMEOUT: Duration = Duration::from_secs(4);
/// Bytes of the check's error output that a refusal includes.
const COMPLAINT_BYTES_MAX: usize = 1_000;

/// What the process does when its node has stopped on request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Departure {
    Restart,
    Stop,
}

impl Departure {
    pub(crate) const fn verb(self) -> &'static str {
        match self {
            Self::Restart => "restart",
            Self::Stop => "stop",
        }
    }
}

/// The program file, and whether a restart or a stop is requested. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Program {
    path: PathBuf,
    departure: watch::Sender<Option<Departure>>,
}

impl Program {
    /// The program of this process. Call it at the start: the system forgets the path of a replaced file.
    pub fn current() -> Self {
        let named = PathBuf::from(std::env::args_os().next().unwrap_or_default());
        // The path on the command line may be a link that an upgrade changes.
        let path = if named.components().count() > 1 { named } else { std::env::current_exe().unwrap_or(named) };
        Self { path, departure: watch::Sender::new(None) }
    }

    /// Whether the process must execute the file when its node has stopped.
    pub fn is_restarting(&self) -> bool {
        *self.departure.borrow() == Some(Departure::Restart)
    }

    /// Whether a restart or a stop is requested.
    pub fn is_leaving(&self) -> bool {
        self.departure.borrow().is_some()
    }

    /// Executes the file in place of this program. Returns only if that fails.
    pub fn execute(&self) -> Error {
        let source = platform::execute(self.command());
        Error::new(ErrorKind::Internal, format!("execute {}", self.path.display()))
            .with_next_step("Start fleetd again.")
            .with_source(source)
    }

    /// A stop overrides a restart.
    pub(crate) fn request(&self, departure: Departure) {
        self.departure
            .send_modify(|known| *known = known.filter(|known| *known == Departure::Stop).or(Some(departure)));
    }

    pub(crate) async fn requested(&self) {
        // The sender is part of `self`, so the wait cannot fail.
        let _ = self.departure.subscribe().wait_for(Option::is_some).await;
    }

    /// Checks that the file runs and accepts the current settings. The error is the reason why it does not.
    pub(crate) async fn check(&self) -> Result<(), String> {
        let mut command = tokio::process::Command::from(self.command());
        command.arg("--check").stdin(Stdio::null()).kill_on_drop(true);
        let path = self.path.display();
        match tokio::time::timeout(CHECK_TIMEOUT, command.output()).await {
            Ok(Ok(output)) if output.status.success() => Ok(()),
            Ok(Ok(output)) => {
                let complaint = String::from_utf8_lossy(&output.stderr);
                Err(format!(
                    "{path} would not start ({}): {}",
                    output.status,
                    cut(complaint.trim(), COMPLAINT_BYTES_MAX)
                ))
            }
            Ok(Err(error)) => Err(format!("{path} cannot be executed: {error}")),
            Err(_) => Err(format!("{path} did not check its settings within {CHECK_TIMEOUT:?}")),
        }
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.path);
        command.args(std::env::args_os().skip(1));
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stop_overrides_a_restart_in_any_order() {
        for (requests, is_leaving, is_restarting) in [
            (&[][..], false, false),
            (&[Departure::Restart], true, true),
            (&[Departure::Restart, Departure::Stop], true, false),
            (&[Departure::Stop, Departure::Restart], true, false),
        ] {
            let program = Program::current();
            requests.iter().for_each(|departure| program.request(*departure));
            assert_eq!((program.is_leaving(), program.is_restarting()), (is_leaving, is_restarting), "{requests:?}");
        }
    }
}
