//! Connections end when they must, and only then: revocation, renewal, shutdown.

use std::time::Duration;

use fleet_core::{ErrorKind, Timestamp};
use fleet_fixtures::{Fleet, soon};
use fleet_protocol::connect::{Connector, Established};
use fleet_protocol::tls::{ALPN_CLIENT, ALPN_PEER};
use fleet_protocol::{PeerDialer, Revocation, Revocations, Subject, ValidityClock};
use fleet_site_access::{Peers, Purpose, put_to_use};
use fleet_trust::authority::SigningRequest;
use fleet_trust::node_key::NodeKey;
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::runtime::Handle;

use crate::Runtimes;
use crate::tests::support::{Setup, call, call_on, start};

const GROUP: &str = "/fleet.peer.v1.Peer/Group";
const RENEW: &str = "/fleet.peer.v1.Peer/RenewCertificate";
/// More abandoned calls than an HTTP/2 server allows by default.
const GIVEN_UP: usize = 64;

#[tokio::test]
async fn a_revocation_cuts_open_connections() {
    let fleet = Fleet::found();
    let mut node = start(&fleet, Setup::default());
    let address = node.address.to_string();
    let (id, certificate) = fleet.node();
    let connector = Connector::new(fleet.tls(Some(certificate.clone())), ALPN_PEER, Established::FirstByte).unwrap();
    let channel = connector.channel(&address).await.unwrap();
    call_on(channel.clone(), GROUP).await.unwrap();
    let root = fleet.authority.root().clone();
    let dialer = PeerDialer::new(root, certificate, Revocations::new(), ValidityClock::system());
    let mut link = dialer.actor_stream(&address, node.id).await.unwrap();
    let mut handed_over = soon(node.actors.recv()).await.unwrap();
    let (_, kept) = fleet.node();
    let other = Connector::new(fleet.tls(Some(kept)), ALPN_PEER, Established::FirstByte).unwrap();
    let other = other.channel(&address).await.unwrap();

    node.revocations.extend([Revocation::Subject(Subject::Node(id))]);

    let refusal = soon(handed_over.stream.read_u8()).await.unwrap_err();
    assert_eq!(refusal.to_string(), "its certificate was revoked");
    drop(handed_over);
    assert!(soon(link.read_u8()).await.is_err(), "the other side is disconnected too");
    let refusal = call_on(channel, GROUP).await.unwrap_err();
    assert!(matches!(refusal.kind, ErrorKind::Unavailable | ErrorKind::Unauthenticated), "{refusal}");
    call_on(other, GROUP).await.unwrap();
}

/// As after a network failure: all calls and their resets arrive together.
#[tokio::test]
async fn call_survives_the_resets_of_many_abandoned_calls() {
    let fleet = Fleet::found();
    let busy = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let runtimes = Runtimes { client: Handle::current(), peer: busy.handle().clone() };
    let node = start(&fleet, Setup { runtimes, ..Setup::default() });
    let (_, certificate) = fleet.node();
    let connector = Connector::new(fleet.tls(Some(certificate)), ALPN_PEER, Established::FirstByte).unwrap();
    let channel = connector.channel(&node.address.to_string()).await.unwrap();
    call_on(channel.clone(), GROUP).await.unwrap();

    let (stopped, is_stopped) = tokio::sync::oneshot::channel();
    let (go_on, goes_on) = std::sync::mpsc::sync_channel::<()>(1);
    busy.spawn(async move {
        stopped.send(()).unwrap();
        // Its only thread waits here, until the other end is dropped.
        goes_on.recv()
    });
    is_stopped.await.unwrap();
    let waiting = tokio::spawn(call_on(channel.clone(), GROUP));
    for _ in 0..GIVEN_UP {
        let call = call_on(channel.clone(), GROUP);
        assert!(tokio::time::timeout(Duration::from_millis(5), call).await.is_err(), "the server is blocked");
    }
    drop(go_on);
    let answer = soon(waiting).await.unwrap();
    busy.shutdown_background();
    answer.expect("the connection still works");
}

#[tokio::test]
async fn we_cut_our_own_connections_to_a_revoked_node() {
    let fleet = Fleet::found();
    let mut node = start(&fleet, Setup::default());
    let revocations = Revocations::new();
    let root = fleet.authority.root().clone();
    let dialer = PeerDialer::new(root, fleet.node().1, revocations.clone(), ValidityClock::system());
    let mut link = dialer.actor_stream(&node.address.to_string(), node.id).await.unwrap();
    let _handed_over = soon(node.actors.recv()).await.unwrap();
    revocations.extend([Revocation::Subject(Subject::Node(node.id))]);
    assert_eq!(soon(link.read_u8()).await.unwrap_err().to_string(), "the node was removed from the fleet");
    let refusal = dialer.actor_stream(&node.address.to_string(), node.id).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unauthenticated);
}

#[tokio::test]
async fn renewed_certificate_is_used_at_the_next_handshake() {
    let fleet = Fleet::found();
    let node = start(&fleet, Setup::default());
    let connector = Connector::new(fleet.tls(None), ALPN_CLIENT, Established::FirstByte).unwrap();
    let address = node.address.to_string();
    let serial = |stream: &fleet_protocol::connect::NodeStream| {
        let chain = stream.get_ref().get_ref().get_ref().1.peer_certificates().unwrap();
        fleet_protocol::CertificateFacts::read(&chain[0]).unwrap().serial
    };
    let before = connector.dial(&address).await.unwrap();
    let key = NodeKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    let renewed = fleet.authority.issue_node(&request, node.id, fleet.now).unwrap();
    key.with_chain(renewed.chain).unwrap().install(&node.certificate).unwrap();
    let after = connector.dial(&address).await.unwrap();
    assert_ne!(serial(&before), serial(&after));
    assert_eq!(serial(&after), renewed.facts.serial);
    let (_, admin) = fleet.admin_issued_at(fleet.now);
    call(&node, fleet.tls(Some(admin)), ALPN_CLIENT, "/fleet.v1.Fleet/Submit").await.unwrap();
}

#[tokio::test]
async fn renewing_an_expired_certificate_restores_access() {
    let fleet = Fleet::found_days_ago(1_000);
    let node = start(&fleet, Setup::default());
    let (id, certificate) = fleet.node_issued_at(Timestamp(fleet.now.0 - 100 * 86_400_000));
    let root = fleet.authority.root().clone();
    let dialer = PeerDialer::new(root, certificate.clone(), Revocations::new(), ValidityClock::system());
    let peers = Peers::new(dialer, Handle::current());
    peers.learn([(node.id, node.address.to_string())]);
    let call = async |path| call_on(peers.channel(node.id, Purpose::Forward).unwrap(), path).await;
    call(RENEW).await.unwrap();
    assert_eq!(call(GROUP).await.unwrap_err().kind, ErrorKind::PermissionDenied);
    let key = NodeKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    let renewed = key.with_chain(fleet.authority.issue_node(&request, id, fleet.now).unwrap().chain).unwrap();
    put_to_use(&renewed, &certificate, &peers).unwrap();
    let answer = call(GROUP).await.unwrap();
    assert!(answer.starts_with(&format!("node {id} called")), "{answer}");
}

#[tokio::test]
async fn shutdown_closes_the_port_and_remaining_connections() {
    let fleet = Fleet::found();
    let mut node = start(&fleet, Setup::default());
    let address = node.address;
    let root = fleet.authority.root().clone();
    let dialer = PeerDialer::new(root, fleet.node().1, Revocations::new(), ValidityClock::system());
    let _link = dialer.actor_stream(&address.to_string(), node.id).await.unwrap();
    let mut handed_over = soon(node.actors.recv()).await.unwrap();
    let connector = Connector::new(fleet.tls(None), ALPN_CLIENT, Established::FirstByte).unwrap();
    let mut open = connector.dial(&address.to_string()).await.unwrap();
    node.listener.shutdown(Duration::from_millis(100)).await;
    assert!(TcpStream::connect(address).await.is_err(), "the port is closed");
    assert_eq!(soon(handed_over.stream.read_u8()).await.unwrap_err().to_string(), "this node is stopping");
    let mut rest = Vec::new();
    // The transport determines the error.
    let _ = soon(open.read_to_end(&mut rest)).await;
}
