//! Starts a host in a unit of its own, so that systemd stops it in order at a shutdown, and gives it a control group for limits.
//!
//! A connection to the socket of that unit starts it, with the current program and groups. The new process sends one line with
//! its rights. If those suffice, the node responds with the directory. Otherwise it starts the host itself.

use std::io::{self, BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::platform;
use crate::protocol::{receive, send};

/// The socket in `fleet-services.socket`.
const SOCKET: &str = "/run/fleet-services.sock";
/// The time for systemd to start the unit. It first waits for the container engine.
const UNIT_START_TIMEOUT: Duration = Duration::from_secs(120);

/// What a process may do.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Rights {
    pub(crate) user: u32,
    pub(crate) groups: Vec<u32>,
    /// One bit for each.
    pub(crate) capabilities: u64,
}

impl Rights {
    fn cover(&self, other: &Self) -> bool {
        self.user == other.user
            && other.groups.iter().all(|group| self.groups.contains(group))
            && other.capabilities & !self.capabilities == 0
    }
}

/// Why a host cannot run in its unit.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UnitObstacle {
    #[error("fleet-services.socket does not accept its connection ({0})")]
    Connect(io::Error),
    #[error("fleet-services.service does not start")]
    NoStart,
    #[error("fleet-services.service lacks the user, a group or a capability of fleetd.service")]
    FewerRights,
}

/// Has systemd start the host of `directory`. The inner error says why the node must do that itself.
pub(crate) async fn start(directory: &Path) -> io::Result<Result<(), UnitObstacle>> {
    let mut stream = match platform::UnixStream::connect(SOCKET).await {
        Ok(stream) => stream,
        Err(error) => return Ok(Err(UnitObstacle::Connect(error))),
    };
    let Ok(Ok(rights)) = tokio::time::timeout(UNIT_START_TIMEOUT, receive::<Rights>(&mut stream)).await else {
        return Ok(Err(UnitObstacle::NoStart));
    };
    if !rights.cover(&platform::rights()?) {
        return Ok(Err(UnitObstacle::FewerRights));
    }
    send(&mut stream, &directory).await.map(Ok)
}

/// The directory for the host that systemd has just started; `None` if the node does not want it.
pub(crate) fn accept() -> io::Result<Option<PathBuf>> {
    let (mut stream, _) = platform::listener_on_input()?.accept()?;
    stream.set_read_timeout(Some(UNIT_START_TIMEOUT))?;
    let rights = serde_json::to_string(&platform::rights()?)?;

    let mut line = String::new();
    // The node may have given up, or stopped.
    if writeln!(stream, "{rights}").and_then(|()| BufReader::new(&stream).read_line(&mut line)).unwrap_or(0) == 0 {
        return Ok(None);
    }
    Ok(Some(serde_json::from_str(&line)?))
}
