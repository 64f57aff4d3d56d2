//! Text for the person who started the process. A terminal that is gone is no failure.

use std::io::{self, Write};
use std::sync::mpsc::sync_channel;
use std::time::Duration;

/// Time limit for a message at the end of the process.
const WRITE_TIMEOUT: Duration = Duration::from_secs(1);

/// Prints `text` and a line feed to standard output.
pub(crate) fn say(text: impl std::fmt::Display) {
    // `println!` would panic where standard output was closed or its disk is full.
    let _written = writeln!(io::stdout(), "{text}");
}

/// Prints `text` and a line feed to standard error. Returns after a second if the reader is stuck, because the process must
/// be able to end.
pub(crate) fn complain(text: impl std::fmt::Display) {
    let (text, (done, written)) = (format!("{text}\n"), sync_channel(1));
    let writing = std::thread::Builder::new().spawn(move || {
        let _written = io::stderr().write_all(text.as_bytes());
        let _waiting = done.send(());
    });
    if writing.is_ok() {
        let _written = written.recv_timeout(WRITE_TIMEOUT);
    }
}
