//! Functions that depend on the operating system (Unix).

use std::io;
use std::os::unix::process::CommandExt;
use std::process::Command;

use tokio::signal::unix::{SignalKind, signal};

/// A signal to stop this process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Stop {
    /// The name without `SIG`.
    pub(crate) name: &'static str,
    kind: SignalKind,
}

/// Resolves at the first signal to stop this process. From this call on, such signals no longer end the process.
pub(crate) fn stop_signal() -> io::Result<impl Future<Output = Stop> + Send> {
    let interrupt = Stop { name: "INT", kind: SignalKind::interrupt() };
    let terminate = Stop { name: "TERM", kind: SignalKind::terminate() };
    let (mut interrupts, mut terminations) = (signal(interrupt.kind)?, signal(terminate.kind)?);
    Ok(async move {
        tokio::select! {
            _ = interrupts.recv() => interrupt,
            _ = terminations.recv() => terminate,
        }
    })
}

impl Stop {
    /// Ends this process by the signal. After a normal exit, a shell would continue with the next command of its script.
    pub(crate) fn end_process(self) -> ! {
        // Executing another program is the only way to remove a signal handler without unsafe code.
        let _no_shell = Command::new("/bin/sh").args(["-c", &format!("kill -s {} $$", self.name)]).exec();
        std::process::exit(128 + self.kind.as_raw_value())
    }
}
