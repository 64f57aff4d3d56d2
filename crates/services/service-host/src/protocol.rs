//! The calls of a node to its host: one line of JSON on a new connection, and one line back.
//!
//! A host may be older than its node, so later releases may only add optional fields.

use std::io;
use std::net::IpAddr;
use std::sync::Arc;

use fleet_effects::{Account, ReservedFolders, Sandbox};
use fleet_service_spec::host::{Orders, Report};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};

/// Largest message, bytes. Orders contain the configs of all replicas.
const MESSAGE_BYTES_MAX: u64 = 256 << 20;

/// The settings of the node that concern its services. A change applies to replicas that are created afterwards.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The name of the node.
    pub node: String,
    /// The host at which other nodes reach its replicas. Checks use it too.
    pub host: String,
    /// The address of published ports.
    pub listen: IpAddr,
    /// Whether several nodes on this machine may listen at the same address.
    pub shares_ports: bool,
    /// `PATH`, `HOME` and `LANG` of replicas.
    pub environment: [String; 3],
    /// The variables for the client of the container engine.
    pub engine_variables: Vec<(String, String)>,
    /// The user of replicas.
    pub user: Option<Account>,
    /// The folders that no replica may mount.
    pub reserved: ReservedFolders,
    /// The sandbox for processes, which also has the folders that replicas may mount.
    #[serde(default)]
    pub sandbox: Option<Arc<Sandbox>>,
}

/// A call.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call {
    /// Follow these orders.
    Order(Box<(Settings, Orders)>),
    /// Reply when the state is not that of this generation any more, or after a second.
    Watch(u64),
    /// Stop all replicas, and exit.
    Stop,
}

/// The reply to every call.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Reply {
    /// Counts the changes of the report, except those of samples and traffic.
    pub(crate) generation: u64,
    pub(crate) report: Report,
}

pub(crate) async fn send(stream: &mut (impl AsyncWrite + Unpin), message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).await
}

pub(crate) async fn receive<Message: DeserializeOwned>(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<Message> {
    let mut line = Vec::new();
    BufReader::new(stream.take(MESSAGE_BYTES_MAX)).read_until(b'\n', &mut line).await?;
    Ok(serde_json::from_slice(&line)?)
}
