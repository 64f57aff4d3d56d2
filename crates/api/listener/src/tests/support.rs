//! A fleet with real certificates, and listeners whose services report the caller and the method.

use std::convert::Infallible;
use std::future::{Ready, ready};
use std::net::SocketAddr;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, NodeId, SiteName};
use fleet_fixtures::Fleet;
use fleet_protocol::connect::{Connector, Established};
use fleet_protocol::tls::{ALPN_CLIENT, CertificateCell, ClientTls};
use fleet_protocol::{Revocations, ValidityClock};
use fleet_trust::api_key::{KeyVerifier, NoUsers};
use fleet_trust::caller::{PeerIdentity, Policy};
use fleet_trust::verification::FleetTrust;
use http_body_util::{BodyExt, Full};
use prost::Message;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response};
use tonic::server::NamedService;
use tonic::service::Routes;

use crate::{ActorLink, Bounds, Listener, ListenerOptions, RunningListener, Runtimes, Services};

/// The behavior of a test's service.
pub(super) type Answer = Arc<dyn Fn(&Request<Body>) -> Response<Body> + Send + Sync>;

/// A service that answers every method of the service with number `N` below in the same way.
#[derive(Clone)]
pub(super) struct Answering<const N: usize>(pub(super) Answer);

impl<const N: usize> NamedService for Answering<N> {
    const NAME: &'static str = ["fleet.v1.Fleet", "fleet.v1.Admission", "fleet.peer.v1.Peer"][N];
}

impl<const N: usize> tower::Service<Request<Body>> for Answering<N> {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Response<Body>, Infallible>>;

    fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        ready(Ok((self.0)(&request)))
    }
}

/// Returns an error whose message has the caller, the method and the thread.
pub(super) fn echo(request: &Request<Body>) -> Response<Body> {
    let identity = PeerIdentity::of_request(request.extensions());
    let thread = std::thread::current().name().unwrap_or_default().to_owned();
    Status::failed_precondition(format!("{identity} called {} on {thread}", request.uri().path())).into_http()
}

/// A successful response to a unary call.
pub(super) fn good(message: &impl Message) -> Response<Body> {
    let mut trailers = HeaderMap::new();
    trailers.insert("grpc-status", HeaderValue::from_static("0"));
    with_trailers(frame(message), trailers)
}

/// Several messages of one stream, ended well or by `end`.
pub(super) fn stream(messages: &[impl Message], end: Option<&Error>) -> Response<Body> {
    let mut frames = Vec::new();
    for message in messages {
        frames.extend_from_slice(&frame(message));
    }
    let mut trailers = HeaderMap::new();
    match end {
        Some(error) => fleet_protocol::status::status_of(error).add_header(&mut trailers).unwrap(),
        None => drop(trailers.insert("grpc-status", HeaderValue::from_static("0"))),
    }
    with_trailers(frames, trailers)
}

fn frame(message: &impl Message) -> Vec<u8> {
    let encoded = message.encode_to_vec();
    let mut frame = vec![0];
    frame.extend_from_slice(&u32::try_from(encoded.len()).unwrap().to_be_bytes());
    frame.extend_from_slice(&encoded);
    frame
}

fn with_trailers(frames: Vec<u8>, trailers: HeaderMap) -> Response<Body> {
    let body = Full::new(Bytes::from(frames)).with_trailers(ready(Some(Ok(trailers))));
    let mut response = Response::new(Body::new(body));
    response.headers_mut().insert("content-type", HeaderValue::from_static("application/grpc"));
    response
}

/// A listener under test.
pub(super) struct Node {
    pub(super) id: NodeId,
    pub(super) address: SocketAddr,
    pub(super) listener: RunningListener,
    pub(super) actors: mpsc::Receiver<ActorLink>,
    pub(super) revocations: Revocations,
    pub(super) certificate: CertificateCell,
}

/// The configuration of a listener under test.
pub(super) struct Setup {
    pub(super) policy: Policy,
    pub(super) bounds: Bounds,
    pub(super) answer: Answer,
    pub(super) clock: ValidityClock,
    pub(super) certificate: Option<CertificateCell>,
    pub(super) runtimes: Runtimes,
}

impl Default for Setup {
    fn default() -> Self {
        Self {
            policy: Policy::Certified,
            bounds: Bounds::default(),
            answer: Arc::new(echo),
            clock: ValidityClock::system(),
            certificate: None,
            runtimes: Runtimes { client: Handle::current(), peer: Handle::current() },
        }
    }
}

pub(super) fn start(fleet: &Fleet, setup: Setup) -> Node {
    let (id, issued) = fleet.node();
    let certificate = setup.certificate.unwrap_or(issued);
    let revocations = Revocations::new();
    let trust = FleetTrust {
        root: fleet.authority.root().clone(),
        own_site: SiteName::default(),
        first_site: SiteName::default(),
        revocations: revocations.clone(),
        validity: setup.clock,
    };
    let known = trust.clone();
    let options =
        ListenerOptions { policy: setup.policy, certificate: certificate.clone(), trust, bounds: setup.bounds };
    let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0)), options).unwrap();
    let (sender, actors) = mpsc::channel(8);
    let client =
        Routes::new(Answering::<0>(Arc::clone(&setup.answer))).add_service(Answering::<1>(Arc::clone(&setup.answer)));
    let http =
        axum::Router::new().fallback(async |request: axum::extract::Request| match request
            .extensions()
            .get::<fleet_http_server::hooks::Stranger>(
        ) {
            Some(stranger) => format!("response for a stranger: {}", stranger.0.message),
            None => "response for an operator".to_owned(),
        });
    let keys = KeyVerifier::new(known, certificate.clone(), Arc::new(NoUsers), setup.policy);
    let peer = Routes::new(Answering::<2>(setup.answer));
    let services = Services { client, http, peer, actors: sender, keys, audit: None };
    let listener = listener.start(services, &setup.runtimes).unwrap();
    Node { id, address: listener.local_address(), listener, actors, revocations, certificate }
}

/// The echo service's response to a call of `path` over a new connection that speaks `alpn`.
pub(super) async fn call(node: &Node, tls: ClientTls, alpn: &[u8], path: &'static str) -> Result<String, Error> {
    let connector = Connector::new(tls, alpn, Established::FirstByte)?;
    let channel = connector.channel(&node.address.to_string()).await?;
    call_on(channel, path).await
}

/// The echo service's response to a call of `path` over `channel`.
pub(super) async fn call_on(channel: tonic::transport::Channel, path: &'static str) -> Result<String, Error> {
    let mut client = tonic::client::Grpc::new(channel);
    client.ready().await.map_err(|source| Error::new(ErrorKind::Unavailable, "not ready").with_source(source))?;
    let codec = tonic_prost::ProstCodec::<(), ()>::default();
    let path = tonic::codegen::http::uri::PathAndQuery::from_static(path);
    match client.unary(tonic::Request::new(()), path, codec).await {
        Ok(_) => Ok(String::new()),
        Err(status) if status.code() == tonic::Code::FailedPrecondition => Ok(status.message().to_owned()),
        Err(status) => Err(fleet_protocol::status::error_of(&status)),
    }
}

/// Whether an anonymous client gets a response.
pub(super) async fn answers(fleet: &Fleet, node: &Node) -> bool {
    call(node, fleet.tls(None), ALPN_CLIENT, "/fleet.v1.Admission/Join").await.is_ok()
}
