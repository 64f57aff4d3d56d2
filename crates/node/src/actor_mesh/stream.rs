//! A stream to another node, provided by the daemon.

use tokio::io::{AsyncRead, AsyncWrite};

use fleet_core::NodeId;
use ractor_cluster::{BoxRead, BoxWrite, ClusterBidiStream};

/// Identifies streams of the daemon in ractor_cluster's session events.
const LABEL_PREFIX: &str = "fleet:";

/// A connected stream to `peer`, authenticated by its certificate. The daemon has configured keep-alive and a limit for
/// unacknowledged data.
pub struct LinkStream {
    peer: NodeId,
    reader: BoxRead,
    writer: BoxWrite,
}

impl LinkStream {
    /// Wraps `stream` to `peer`.
    pub fn new(peer: NodeId, stream: impl AsyncRead + AsyncWrite + Send + 'static) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self { peer, reader: Box::new(reader), writer: Box::new(writer) }
    }

    /// The node at the other end.
    pub fn peer(&self) -> NodeId {
        self.peer
    }
}

impl ClusterBidiStream for LinkStream {
    fn split(self: Box<Self>) -> (BoxRead, BoxWrite) {
        (self.reader, self.writer)
    }

    fn peer_label(&self) -> Option<String> {
        Some(format!("{LABEL_PREFIX}{}", self.peer))
    }
}

impl std::fmt::Debug for LinkStream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LinkStream").field("peer", &self.peer).finish_non_exhaustive()
    }
}

/// The node of a session with this label; `None` if the daemon did not provide its stream.
pub(super) fn labelled_peer(label: &str) -> Option<NodeId> {
    label.strip_prefix(LABEL_PREFIX)?.parse().ok()
}

/// The name of `node` in the handshake of a session.
pub(super) fn session_name(node: NodeId) -> String {
    format!("fleet@{node}")
}
