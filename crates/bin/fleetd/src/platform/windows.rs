//! Console events, accounts and default paths on Windows.

use std::fs::Metadata;
use std::io;
use std::path::PathBuf;

use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};

/// The default data directory of an ordinary user.
pub(crate) const DATA_DIR_IN_HOME: &str = r"AppData\Local\Fleet\data";

/// Resolves at the first request to stop this process. Requests are watched from the time of the call.
pub(crate) fn termination() -> io::Result<impl Future<Output = ()> + Send> {
    let mut interrupt = ctrl_c()?;
    let mut stop = ctrl_break()?;
    let mut close = ctrl_close()?;
    let mut shutdown = ctrl_shutdown()?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = stop.recv() => {}
            _ = close.recv() => {}
            _ = shutdown.recv() => {}
        }
    })
}

/// A stream without requests, because Windows has no such signal. `fleetctl config reload` works everywhere.
pub struct ReloadRequests;

impl ReloadRequests {
    pub(crate) async fn recv(&mut self) -> Option<()> {
        std::future::pending().await
    }
}

pub(crate) fn reload_requests() -> io::Result<ReloadRequests> {
    Ok(ReloadRequests)
}

/// False, because an administrator's node also has its data in the profile. A service is given its directory.
pub(crate) fn is_root() -> bool {
    false
}

/// None, because a file inherits the rights of a private folder, whoever creates it.
pub(crate) fn other_owner(_: &Metadata) -> Option<u32> {
    None
}

/// None, because Windows has no numbers for users.
pub(crate) fn user_name(_: u32) -> Option<String> {
    None
}

/// The default data directory of an account without a profile.
pub(crate) fn system_data_dir() -> PathBuf {
    common_folder("ProgramData", r"C:\ProgramData").join(r"Fleet\data")
}

/// The default folder with `fleetd.yaml` and the secrets. It is not in `ProgramData`, where every user could create it.
pub(crate) fn settings_dir() -> PathBuf {
    common_folder("ProgramFiles", r"C:\Program Files").join(r"Fleet\config")
}

fn common_folder(variable: &str, usual: &str) -> PathBuf {
    std::env::var_os(variable).unwrap_or_else(|| usual.into()).into()
}
