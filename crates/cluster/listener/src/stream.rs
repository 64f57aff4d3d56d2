//! An admitted connection: a TLS stream with the caller's identity, which the listener can close. It counts toward the
//! connection limit until it is dropped.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use fleet_core::NodeId;
use fleet_protocol::cut::CutStream;
use fleet_trust::access::Protocol;
use fleet_trust::caller::Remote;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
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
#[derive(Debug)]
pub(super) struct AdmittedStream {
    stream: CutStream<TlsStream<TcpStream>>,
    remote: Remote,
    _place: ConnectionPlace,
}

impl AdmittedStream {
    pub(super) fn new(stream: CutStream<TlsStream<TcpStream>>, remote: Remote, place: ConnectionPlace) -> Self {
        Self { stream, remote, _place: place }
    }
}

impl Connected for AdmittedStream {
    type ConnectInfo = Remote;

    fn connect_info(&self) -> Remote {
        self.remote.clone()
    }
}

impl AsyncRead for AdmittedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for AdmittedStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
