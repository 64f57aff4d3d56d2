//! An admitted connection: a TLS stream with the caller's identity, which the listener can close. It counts toward the
//! connection limit until it is dropped.

use std::net::SocketAddr;

use fleet_core::NodeId;
use fleet_protocol::cut::CutStream;
use fleet_trust::access::Protocol;
use fleet_trust::caller::Remote;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::OwnedSemaphorePermit;
use tokio_rustls::server::TlsStream;
use tonic::transport::server::Connected;

use crate::metrics;

/// A stream of bytes in both directions.
pub trait LinkStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> LinkStream for S {}

/// A link of remote actors that a node has opened.
pub struct ActorLink {
    /// The node.
    pub node: NodeId,
    /// The node's remote address.
    pub remote: SocketAddr,
    /// The link.
    pub stream: Box<dyn LinkStream>,
}

impl std::fmt::Debug for ActorLink {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ActorLink").field("node", &self.node).field("remote", &self.remote).finish_non_exhaustive()
    }
}

/// One counted connection of a protocol.
#[derive(Debug)]
pub(super) struct ConnectionPlace {
    protocol: Protocol,
    _permits: Vec<OwnedSemaphorePermit>,
}

impl ConnectionPlace {
    pub(super) fn new(protocol: Protocol, permits: Vec<OwnedSemaphorePermit>) -> Self {
        metrics::connection_opened(protocol);
        Self { protocol, _permits: permits }
    }
}

impl Drop for ConnectionPlace {
    fn drop(&mut self) {
        metrics::connection_closed(self.protocol);
    }
}

/// A connection with a known identity.
pub(super) type AdmittedStream = CutStream<TlsStream<TcpStream>, Admission>;

/// The caller of a connection, and its place among the counted connections.
pub(super) struct Admission {
    pub(super) remote: Remote,
    pub(super) _place: ConnectionPlace,
}

impl Connected for Admission {
    type ConnectInfo = Remote;

    fn connect_info(&self) -> Remote {
        self.remote.clone()
    }
}
