//! The stream of the process that receives log lines. A reload can change it.

use std::io::{self, IsTerminal, Write};

use fleet_logs::settings::{Console, Setup};
use tokio::sync::watch;

/// Writes to the stream that the current settings name.
pub(super) struct Stream(pub(super) watch::Receiver<Setup>);

impl Stream {
    pub(super) fn is_terminal(&self) -> bool {
        match self.console() {
            Console::Stdout => io::stdout().is_terminal(),
            Console::Stderr | Console::Off => io::stderr().is_terminal(),
        }
    }

    fn console(&self) -> Console {
        self.0.borrow().outputs.console
    }
}

impl Write for Stream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match self.console() {
            Console::Stderr => io::stderr().write(bytes),
            Console::Stdout => io::stdout().write(bytes),
            Console::Off => Ok(bytes.len()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
