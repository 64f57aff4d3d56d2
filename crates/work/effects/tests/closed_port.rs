//! A local port that refuses connections.

use std::net::SocketAddr;

use tokio::net::TcpSocket;

/// A port that this test holds without listening on it, so that no other process can listen there.
pub(crate) struct ClosedPort(TcpSocket);

impl ClosedPort {
    pub(crate) fn new() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(SocketAddr::from(([127, 0, 0, 1], 0))).expect("a free port");
        Self(socket)
    }

    pub(crate) fn address(&self) -> SocketAddr {
        self.0.local_addr().expect("its address")
    }
}
