//! Real `fleetd` processes on this machine for `demo` and `dev`, each with its own directory.
//!
//! A child process always ends with this process: its standard input is a pipe, and it stops when the pipe closes.

use std::ffi::OsString;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use tokio::process::{Child, Command};

/// Ports for nodes. They are below the range for outgoing connections, which could take a port before its node listens.
const PORTS: std::ops::Range<u16> = 10_000..20_000;

/// Location of a demo node.
#[derive(Clone, Debug)]
pub(super) struct Place {
    /// Node name.
    pub(super) name: String,
    /// Data directory.
    pub(super) data_dir: PathBuf,
    /// Loopback port for gRPC and gossip.
    pub(super) port: u16,
    /// Loopback port for HTTP.
    pub(super) http_port: u16,
}

impl Place {
    /// A location under `root` with these ports.
    pub(super) fn new(root: &Path, name: &str, port: u16, http_port: u16) -> Self {
        Self { name: name.to_owned(), data_dir: root.join(name), port, http_port }
    }

    /// `127.0.0.1:port`.
    pub(super) fn endpoint(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// The address of its web UI, with a final slash.
    pub(super) fn url(&self) -> String {
        format!("http://127.0.0.1:{}/", self.http_port)
    }
}

/// A running node.
pub(super) struct NodeProcess {
    /// Its location.
    pub(super) place: Place,
    child: Child,
}

impl NodeProcess {
    /// Starts a node of a development fleet; with `seed`, the node joins.
    ///
    /// # Errors
    /// If the process cannot be started.
    pub(super) fn start(place: Place, seed: Option<&str>, slots: u32) -> Result<Self, Error> {
        let failed = |source: std::io::Error| {
            Error::new(ErrorKind::Internal, format!("start node {}", place.name)).with_source(source)
        };
        std::fs::create_dir_all(&place.data_dir).map_err(failed)?;
        let log = std::fs::File::create(place.data_dir.join("fleetd.log")).map_err(failed)?;
        let program = std::env::current_exe().map_err(failed)?;
        let child = Command::new(program)
            .args(arguments(&place, seed, slots))
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .map_err(failed)?;
        Ok(Self { place, child })
    }

    /// Kills the process with SIGKILL and waits for its exit.
    ///
    /// # Errors
    /// If the signal cannot be sent.
    pub(super) async fn kill(&mut self) -> Result<(), Error> {
        self.child.kill().await.map_err(|source| {
            Error::new(ErrorKind::Internal, format!("kill node {}", self.place.name)).with_source(source)
        })
    }

    /// Stops the process by closing its standard input; kills it after `bound`.
    pub(super) async fn stop(&mut self, bound: Duration) {
        drop(self.child.stdin.take());
        if tokio::time::timeout(bound, self.child.wait()).await.is_err() {
            let _already_gone = self.child.kill().await;
        }
    }

    /// The exit status if the process has exited.
    pub(super) fn has_ended(&mut self) -> bool {
        self.child.try_wait().is_ok_and(|status| status.is_some())
    }

    /// The last lines of its log.
    pub(super) fn log_tail(&self) -> String {
        let text = std::fs::read_to_string(self.place.data_dir.join("fleetd.log")).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(15)..].join("\n")
    }
}

fn arguments(place: &Place, seed: Option<&str>, slots: u32) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = vec![if seed.is_some() { "join" } else { "start" }.into()];
    if let Some(seed) = seed {
        arguments.extend(["--seed".into(), seed.into()]);
    }
    arguments.extend(["--dev".into(), "--stop-on-stdin-close".into()]);
    arguments.extend(["--name".into(), place.name.clone().into()]);
    arguments.extend(["--data-dir".into(), place.data_dir.clone().into_os_string()]);
    arguments.extend(["--listen".into(), place.endpoint().into()]);
    arguments.extend(["--http".into(), format!("127.0.0.1:{}", place.http_port).into()]);
    arguments.extend(["--slots".into(), slots.to_string().into()]);
    arguments
}

/// Finds `count` free loopback ports, for TCP and UDP.
///
/// # Errors
/// If there are too few free ports.
pub(super) fn free_ports(count: usize) -> Result<Vec<u16>, Error> {
    let first = rand::random_range(PORTS);
    let free: Vec<u16> =
        (first..PORTS.end).chain(PORTS.start..first).filter(|port| is_free(*port)).take(count).collect();
    match free.len() == count {
        true => Ok(free),
        false => Err(Error::new(ErrorKind::Unavailable, format!("find {count} free ports in {PORTS:?}"))),
    }
}

/// Whether `port` is free on loopback for TCP and UDP.
pub(super) fn is_free(port: u16) -> bool {
    TcpListener::bind(("127.0.0.1", port)).is_ok() && std::net::UdpSocket::bind(("127.0.0.1", port)).is_ok()
}

/// Resolves at Ctrl-C or any other signal to stop, so that the caller can stop its nodes and delete their data.
pub(super) fn request_to_stop() -> Result<impl Future<Output = ()>, Error> {
    crate::platform::termination()
        .map_err(|source| Error::new(ErrorKind::Internal, "watch signals").with_source(source))
}
