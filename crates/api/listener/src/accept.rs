//! The accept loop, and the data that its handshakes share.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::connect::{SILENCE_MAX, tune_socket};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::caller::Policy;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::Instant;

use crate::handshake::Configurations;
use crate::pending::Pending;
use crate::stream::{ActorLink, AdmittedStream, ConnectionPlace};
use crate::{ListenerOptions, Phase, Runtimes, handshake, metrics, reached};
use fleet_trust::access::Protocol;

/// The pause after an accept that failed for lack of a resource, such as file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// The receivers of connections, by protocol.
pub(super) struct Takers {
    pub(super) client: mpsc::Sender<io::Result<AdmittedStream>>,
    pub(super) http: mpsc::Sender<AdmittedStream>,
    pub(super) peer: mpsc::Sender<io::Result<AdmittedStream>>,
    /// Peers of other sites, whose connections are rarely probed.
    pub(super) sites: mpsc::Sender<io::Result<AdmittedStream>>,
    pub(super) actors: mpsc::Sender<ActorLink>,
}

/// The data that every handshake needs.
pub(super) struct HandshakeContext {
    pub(super) options: ListenerOptions,
    pub(super) runtimes: Runtimes,
    pub(super) configurations: Configurations,
    pub(super) pending: Pending,
    pub(super) takers: Takers,
    pub(super) keys: KeyVerifier,
    pub(super) phases: watch::Receiver<Phase>,
    connections: Arc<Semaphore>,
    client_connections: Arc<Semaphore>,
}

impl HandshakeContext {
    pub(super) fn new(
        options: ListenerOptions,
        runtimes: Runtimes,
        takers: Takers,
        keys: KeyVerifier,
        phases: watch::Receiver<Phase>,
    ) -> Result<Self, Error> {
        let bounds = options.bounds;
        if bounds.node_connections_reserved >= bounds.connections_max {
            return Err(Error::new(ErrorKind::InvalidInput, "the connection limit leaves no connections for clients"));
        }
        Ok(Self {
            configurations: Configurations::new(&options)?,
            pending: Pending::new(bounds.handshakes_pending_max),
            connections: Arc::new(Semaphore::new(bounds.connections_max)),
            client_connections: Arc::new(Semaphore::new(bounds.connections_max - bounds.node_connections_reserved)),
            options,
            runtimes,
            takers,
            keys,
            phases,
        })
    }

    /// A place for a connection of `protocol`, if there is one.
    pub(super) fn place(&self, protocol: Protocol) -> Option<ConnectionPlace> {
        let mut permits = vec![Arc::clone(&self.connections).try_acquire_owned().ok()?];
        if matches!(protocol, Protocol::Client | Protocol::Http) {
            permits.push(Arc::clone(&self.client_connections).try_acquire_owned().ok()?);
        }
        Some(ConnectionPlace::new(protocol, permits))
    }
}

/// Accepts until the listener drains. Closes the port when it returns.
pub(super) async fn run(socket: TcpListener, shared: Arc<HandshakeContext>) {
    let draining = reached(Phase::Draining, shared.phases.clone());
    tokio::pin!(draining);
    loop {
        let accepted = tokio::select! {
            biased;
            () = &mut draining => return,
            accepted = socket.accept() => accepted,
        };
        match accepted {
            Ok((tcp, remote)) => greet(&shared, tcp, remote),
            Err(error) if is_the_clients(&error) => {
                tracing::debug!(%error, "a client disconnected before it was accepted")
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
}

fn greet(shared: &Arc<HandshakeContext>, tcp: TcpStream, remote: SocketAddr) {
    if shared.options.policy == Policy::Development && !remote.ip().is_loopback() {
        tracing::warn!(%remote, "connection refused: a development fleet accepts only this machine");
        return;
    }
    if let Err(error) = tune_socket(&tcp, SILENCE_MAX) {
        tracing::debug!(%remote, %error, "cannot set the options of a socket");
        return;
    }
    let place = shared.pending.enter(Instant::now() + shared.options.bounds.handshake_timeout);
    metrics::handshakes_pending(shared.pending.count());
    tokio::spawn(handshake::begin(Arc::clone(shared), tcp, remote, place));
}

/// Whether `error` of an accept affects only that connection.
fn is_the_clients(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted | io::ErrorKind::ConnectionReset | io::ErrorKind::ConnectionRefused
    )
}
