//! The gRPC servers and the HTTP server, for connections that the listener has admitted.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::Request;
use fleet_http_server::hooks::Stranger;
use fleet_http_server::{Base, Bounds};
use fleet_protocol::connect::SILENCE_MAX;
use fleet_trust::access::{self, AccessLayer, Protocol};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::caller::{PeerIdentity, Remote};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::Connected;
use tower::Service;

use crate::stream::AdmittedStream;
use crate::{Phase, reached};

/// Concurrent calls on one connection of a client.
const CLIENT_STREAMS_MAX: u32 = 256;
/// Concurrent calls on one connection of a node.
const PEER_STREAMS_MAX: u32 = 4_096;
/// Unacknowledged bytes on one call.
const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
/// Unacknowledged bytes on one connection.
const CONNECTION_WINDOW_BYTES: u32 = 8 * 1024 * 1024;

/// Connections for a server.
pub(super) type Incoming = mpsc::Receiver<io::Result<AdmittedStream>>;

/// Serves `routes` on the `incoming` connections until the listener drains, and returns when all connections have ended.
pub(super) fn serve(
    protocol: Protocol,
    routes: Routes,
    incoming: Incoming,
    access: AccessLayer,
    probe_every: Duration,
    phases: watch::Receiver<Phase>,
) -> impl Future<Output = ()> + Send + 'static {
    let streams_max = if protocol == Protocol::Peer { PEER_STREAMS_MAX } else { CLIENT_STREAMS_MAX };
    async move {
        let served = Server::builder()
            .http2_keepalive_interval(Some(probe_every))
            .http2_keepalive_timeout(Some(SILENCE_MAX))
            .max_concurrent_streams(Some(streams_max))
            // After a network failure, the resets of abandoned calls arrive together. They must not close the connection.
            .http2_max_pending_accept_reset_streams(usize::try_from(streams_max).ok())
            .initial_stream_window_size(Some(STREAM_WINDOW_BYTES))
            .initial_connection_window_size(Some(CONNECTION_WINDOW_BYTES))
            .layer(access)
            .add_routes(routes)
            .serve_with_incoming_shutdown(ReceiverStream::new(incoming), reached(Phase::Draining, phases))
            .await;
        if let Err(error) = served {
            tracing::error!(protocol = protocol.as_str(), %error, "the server of a protocol ended");
        }
    }
}

/// Serves `routes` over HTTP on the `incoming` connections until the listener drains, and returns when all connections have
/// ended.
pub(super) async fn serve_http(
    routes: Router,
    mut incoming: mpsc::Receiver<AdmittedStream>,
    keys: KeyVerifier,
    phases: watch::Receiver<Phase>,
) {
    let draining = reached(Phase::Draining, phases.clone());
    tokio::pin!(draining);
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            () = &mut draining => break,
            Some(_ended) = connections.join_next() => {}
            stream = incoming.recv() => {
                let Some(stream) = stream else { break };
                let remote = stream.connect_info();
                let client = remote.origin.address.unwrap_or(std::net::Ipv4Addr::UNSPECIFIED.into());
                let routes = for_caller(routes.clone(), remote, keys.clone());
                let stop = reached(Phase::Draining, phases.clone());
                connections.spawn(fleet_http_server::connection(stream, client, routes, Bounds::default(), stop));
            }
        }
    }
    // The listener closes connections that do not end in time.
    while connections.join_next().await.is_some() {}
}

/// `routes` for the callers on a connection of `identity`. A request can have an API key, and each path may have its own access
/// rule, so both are checked for each request.
pub fn for_caller(routes: Router, remote: Remote, keys: KeyVerifier) -> Router {
    let routes = Router::new().fallback(move |mut request: Request| {
        let (path, reads) = (request.uri().path(), request.method().is_safe());
        let checked = keys
            .caller(&remote.identity, request.headers())
            .and_then(|identity| access::check_http(path, reads, &identity).map(|()| identity));
        // Only the webhook knows whether it is public. Its own secret can look like a wrong API key.
        let checked = match checked {
            Err(refusal) if access::is_webhook(path) => {
                request.extensions_mut().insert(Stranger(Arc::new(refusal)));
                Ok(PeerIdentity::Anonymous)
            }
            checked => checked,
        };
        let mut allowed = match checked {
            Ok(identity) => {
                let direct = Base::direct(request.headers(), true);
                request.extensions_mut().get_or_insert(direct);
                remote.latest_key.note(&identity);
                request.extensions_mut().insert(identity);
                request.extensions_mut().insert(remote.origin);
                routes
            }
            Err(refusal) => fleet_http_server::refusing(&refusal),
        };
        allowed.call(request)
    });
    fleet_http_server::session::with_cookies(routes).with_state(())
}
