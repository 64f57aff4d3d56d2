//! Stop requests for a node: SIGTERM, Ctrl-C, or closed standard input if the parent process selected that. SIGHUP, which a
//! closed terminal also sends, reloads the configuration and never stops a node. A second signal to stop interrupts running steps.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use tokio::io::AsyncReadExt;
use tokio::sync::watch;

use crate::daemon::Process;
use crate::platform::ReloadRequests;

/// Signals within this time count as one, because a parent process may pass on a signal that the node has also received.
const SAME_SIGNAL_WITHIN: Duration = Duration::from_secs(1);

/// The requests to stop this process. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct StopRequests {
    /// Turns true when the process must stop.
    pub(crate) stop: watch::Sender<bool>,
    /// Turns true when it must not wait for running steps any longer.
    pub(crate) hurry: watch::Sender<bool>,
}

/// The requests to stop, and those to reload.
///
/// # Errors
/// If the signals cannot be watched.
pub fn watch_signals() -> Result<(StopRequests, ReloadRequests), Error> {
    let failed = |source: std::io::Error| Error::new(ErrorKind::Internal, "watch for signals").with_source(source);
    let termination = crate::platform::termination().map_err(failed)?;
    let reloads = crate::platform::reload_requests().map_err(failed)?;
    let requests = StopRequests::default();
    let StopRequests { stop, hurry } = requests.clone();

    // The task ends with the process.
    tokio::spawn(async move {
        termination.await;
        stop.send_replace(true);

        tokio::time::sleep(SAME_SIGNAL_WITHIN).await;
        match crate::platform::termination() {
            Ok(second) => second.await,
            Err(error) => return tracing::warn!(%error, "cannot watch for a second signal to stop"),
        }
        tracing::warn!("second signal to stop: interrupting the running steps");
        hurry.send_replace(true);
    });
    Ok((requests, reloads))
}

/// Reloads the configuration of `process` at each of the `requests`.
pub fn watch_reloads(mut requests: ReloadRequests, process: Process) {
    // The task ends with the process.
    tokio::spawn(async move {
        while requests.recv().await.is_some() {
            tracing::info!("SIGHUP: the node keeps running and reloads its configuration");
            let process = process.clone();
            // The reload logs its result, and the panic hook a panic.
            let _logged = tokio::task::spawn_blocking(move || process.configuration.reload(&process.settings)).await;
        }
    });
}

/// Sets `stop` when standard input closes.
pub fn watch_stdin(stop: watch::Sender<bool>) {
    // The task ends with the process.
    tokio::spawn(async move {
        let mut input = tokio::io::stdin();
        let mut bytes = [0; 64];
        while matches!(input.read(&mut bytes).await, Ok(length) if length > 0) {}
        stop.send_replace(true);
    });
}
