//! The TLS port of a node. ALPN selects one of four protocols: `h2` is gRPC for clients, `http/1.1` is HTTP for clients,
//! `fleet-peer/1` is gRPC between nodes, and `fleet-actors/1` is passed on as a stream. Every connection has an identity, which
//! `fleet-trust` derives from the certificate.
//!
//! Invariants: a silent client occupies a pending handshake for at most [`HANDSHAKE_TIMEOUT`], and never blocks others. Clients
//! and peers use different runtimes, also for handshakes. Some connections are reserved for nodes. A revocation closes the
//! connections of the revoked certificate.

mod accept;
mod handshake;
mod metrics;
mod pending;
mod server;
mod stream;

#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::{CLIENT_CONNECTIONS_MAX, CONNECTIONS_MAX, HANDSHAKE_TIMEOUT, HANDSHAKES_PENDING_MAX};
use fleet_core::{Error, ErrorKind};
use fleet_protocol::connect::{KEEPALIVE_BETWEEN_SITES, KEEPALIVE_INTERVAL};
use fleet_trust::access::AccessLayer;
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::AuditLog;
use fleet_trust::caller::Policy;
use fleet_trust::verification::FleetTrust;
use socket2::{Domain, Protocol as SocketProtocol, Socket, Type};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinHandle;
use tonic::service::Routes;

use crate::accept::{HandshakeContext, Takers};

pub use fleet_trust::access::Protocol;
pub use server::for_caller;
pub use stream::{ActorLink, LinkStream};

/// Connections in the kernel's queue before they are accepted.
const BACKLOG: i32 = 1_024;
/// Admitted connections in a server's queue.
const HANDOVER_QUEUE: usize = 64;
/// The time for the servers to end after all connections were closed.
const CUT_GRACE: Duration = Duration::from_secs(2);
/// The number of connections that are reserved for nodes.
pub const NODE_CONNECTIONS_RESERVED: usize = CONNECTIONS_MAX - CLIENT_CONNECTIONS_MAX;

/// The bounds of a listener. The defaults are those of `fleet_core::limits`.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Connections, all protocols together.
    pub connections_max: usize,
    /// Connections of these that are reserved for nodes.
    pub node_connections_reserved: usize,
    /// Pending handshakes.
    pub handshakes_pending_max: usize,
    /// The deadline of a handshake.
    pub handshake_timeout: Duration,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            connections_max: CONNECTIONS_MAX,
            node_connections_reserved: NODE_CONNECTIONS_RESERVED,
            handshakes_pending_max: HANDSHAKES_PENDING_MAX,
            handshake_timeout: HANDSHAKE_TIMEOUT,
        }
    }
}

/// The certificates and bounds of a listener.
#[derive(Clone, Debug)]
pub struct ListenerOptions {
    /// Whether clients need a certificate.
    pub policy: Policy,
    /// The node's certificate. A change takes effect at the next handshake.
    pub certificate: fleet_protocol::tls::CertificateCell,
    /// The trusted authorities.
    pub trust: FleetTrust,
    /// Its bounds.
    pub bounds: Bounds,
}

/// The services of each protocol.
pub struct Services {
    /// gRPC for clients.
    pub client: Routes,
    /// HTTP for operators' programs. The listener refuses other callers.
    pub http: axum::Router,
    /// gRPC between nodes.
    pub peer: Routes,
    /// Receives the links of remote actors. If the channel is full, the link is dropped and its node reconnects.
    pub actors: mpsc::Sender<ActorLink>,
    /// Verifies the API keys of callers.
    pub keys: KeyVerifier,
    /// Receives notes about changes by clients.
    pub audit: Option<Arc<dyn AuditLog>>,
}

/// The runtimes of the listener.
#[derive(Clone, Debug)]
pub struct Runtimes {
    /// Clients' calls and handshakes.
    pub client: Handle,
    /// The accept loop, and peers' calls and handshakes.
    pub peer: Handle,
}

/// The phase of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Serving,
    Draining,
    Cut,
}

/// A bound port that does not accept yet.
#[derive(Debug)]
pub struct Listener {
    socket: std::net::TcpListener,
    local_address: SocketAddr,
    options: ListenerOptions,
}

impl Listener {
    /// Binds the port.
    ///
    /// # Errors
    /// `InvalidInput` for a development fleet on an address that others can reach; `Conflict` if the port is taken.
    pub fn bind(address: SocketAddr, options: ListenerOptions) -> Result<Self, Error> {
        if options.policy == Policy::Development && !address.ip().is_loopback() {
            let message = format!("a development fleet may not listen on {address}, which other machines can reach");
            return Err(Error::new(ErrorKind::InvalidInput, message)
                .with_next_step("Listen on 127.0.0.1, or found a fleet without --dev."));
        }
        let failed = |source: io::Error| {
            let kind = match source.kind() {
                io::ErrorKind::AddrInUse => ErrorKind::Conflict,
                io::ErrorKind::PermissionDenied => ErrorKind::PermissionDenied,
                _ => ErrorKind::Unavailable,
            };
            Error::new(kind, format!("listen on {address}")).with_source(source)
        };
        let socket = listen(address).map_err(failed)?;
        let local_address = socket.local_addr().map_err(failed)?;
        Ok(Self { socket, local_address, options })
    }

    /// The bound address. For port 0, it has the port that the system chose.
    pub fn local_address(&self) -> SocketAddr {
        self.local_address
    }

    /// Starts accepting connections.
    pub fn start(self, services: Services, runtimes: &Runtimes) -> Result<RunningListener, Error> {
        let (phase, phases) = watch::channel(Phase::Serving);
        let (client_sender, client_incoming) = mpsc::channel(HANDOVER_QUEUE);
        let (peer_sender, peer_incoming) = mpsc::channel(HANDOVER_QUEUE);
        let (sites_sender, sites_incoming) = mpsc::channel(HANDOVER_QUEUE);
        let (http_sender, http_incoming) = mpsc::channel(HANDOVER_QUEUE);
        let keys = services.keys;
        let access = |protocol| AccessLayer::new(protocol, Some(keys.clone()));
        let for_clients = access(Protocol::Client).with_audit(services.audit);
        let client = server::serve(
            Protocol::Client,
            services.client,
            client_incoming,
            for_clients,
            KEEPALIVE_INTERVAL,
            phases.clone(),
        );
        let for_nodes = |incoming, probe_every| {
            server::serve(
                Protocol::Peer,
                services.peer.clone(),
                incoming,
                access(Protocol::Peer),
                probe_every,
                phases.clone(),
            )
        };
        let peer = for_nodes(peer_incoming, KEEPALIVE_INTERVAL);
        let sites = for_nodes(sites_incoming, KEEPALIVE_BETWEEN_SITES);
        let http = server::serve_http(services.http, http_incoming, keys.clone(), phases.clone());
        let takers = Takers {
            client: client_sender,
            http: http_sender,
            peer: peer_sender,
            sites: sites_sender,
            actors: services.actors,
        };
        let shared = HandshakeContext::new(self.options, runtimes.clone(), takers, keys, phases)?;
        let socket = {
            let _context = runtimes.peer.enter();
            tokio::net::TcpListener::from_std(self.socket).map_err(|source| {
                Error::new(ErrorKind::Internal, format!("listen on {}", self.local_address)).with_source(source)
            })?
        };
        metrics::describe();
        let tasks = vec![
            runtimes.peer.spawn(accept::run(socket, Arc::new(shared))),
            runtimes.client.spawn(client),
            runtimes.client.spawn(http),
            runtimes.peer.spawn(peer),
            runtimes.peer.spawn(sites),
        ];
        Ok(RunningListener { local_address: self.local_address, phase, tasks })
    }
}

fn listen(address: SocketAddr) -> io::Result<std::net::TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(SocketProtocol::TCP))?;
    // On Windows, this option would let another process take the connections, and a restart does not need it.
    socket.set_reuse_address(cfg!(unix))?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// A running listener. Dropping it closes every connection.
#[derive(Debug)]
pub struct RunningListener {
    local_address: SocketAddr,
    phase: watch::Sender<Phase>,
    tasks: Vec<JoinHandle<()>>,
}

impl RunningListener {
    /// The bound address.
    pub fn local_address(&self) -> SocketAddr {
        self.local_address
    }

    /// Closes the port, waits at most `grace` for running calls, then closes the remaining connections.
    pub async fn shutdown(mut self, grace: Duration) {
        let mut tasks = std::mem::take(&mut self.tasks);
        self.phase.send_replace(Phase::Draining);
        if tokio::time::timeout(grace, ended(&mut tasks)).await.is_ok() {
            return;
        }
        self.phase.send_replace(Phase::Cut);
        if tokio::time::timeout(CUT_GRACE, ended(&mut tasks)).await.is_err() {
            tracing::warn!("the listener did not stop after its connections were closed");
            tasks.iter().for_each(JoinHandle::abort);
        }
    }
}

impl Drop for RunningListener {
    fn drop(&mut self) {
        self.phase.send_replace(Phase::Cut);
    }
}

async fn ended(tasks: &mut Vec<JoinHandle<()>>) {
    while let Some(task) = tasks.last_mut() {
        if let Err(error) = task.await
            && error.is_panic()
        {
            tracing::error!(%error, "a task of the listener panicked");
        }
        tasks.pop();
    }
}

/// Completes when the listener has reached `phase` or was dropped.
async fn reached(phase: Phase, mut phases: watch::Receiver<Phase>) {
    // An error means that the listener was dropped, which is further than any phase.
    let _ = phases.wait_for(|current| *current >= phase).await;
}
