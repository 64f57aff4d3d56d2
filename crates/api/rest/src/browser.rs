//! Opens an address in the browser of the person who runs this program.

use std::process::Stdio;

use tokio::process::Command;

/// The program that knows the user's browser.
const OPENER: &str = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };

/// Asks the system to open `url`, and does not wait. The machine may have no browser, so the caller also prints `url`.
pub fn open_in_browser(url: &str) {
    let _started =
        Command::new(OPENER).arg(url).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn();
}
