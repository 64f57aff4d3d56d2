//! Signals, users and default paths on Linux.

use std::fs::Metadata;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// The default data directory of an ordinary user.
pub(crate) const DATA_DIR_IN_HOME: &str = ".local/share/fleet";

/// Resolves at the first signal to stop this process. Signals are watched from the time of the call.
pub(crate) fn termination() -> io::Result<impl Future<Output = ()> + Send> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    })
}

/// A stream of requests to reload.
pub(crate) type ReloadRequests = Signal;

/// The requests to reload (SIGHUP). While they are watched, they do not end this process.
pub(crate) fn reload_requests() -> io::Result<ReloadRequests> {
    signal(SignalKind::hangup())
}

/// Whether this process is root.
pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// The id of the user who owns `file`, unless that user runs this process.
pub(crate) fn other_owner(file: &Metadata) -> Option<u32> {
    Some(file.uid()).filter(|owner| *owner != rustix::process::geteuid().as_raw())
}

/// The name of the user with this id, if the machine has one.
pub(crate) fn user_name(id: u32) -> Option<String> {
    fleet_effects::Account::name_of(id)
}

/// The default data directory of root.
pub(crate) fn system_data_dir() -> PathBuf {
    "/var/lib/fleet".into()
}

/// The default folder with `fleetd.yaml` and the secrets.
pub(crate) fn settings_dir() -> PathBuf {
    "/etc/fleet".into()
}
