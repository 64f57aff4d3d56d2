//! Silent or too many clients do not block others.

use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_fixtures::{Fleet, soon};
use fleet_protocol::connect::{Connector, Established};
use fleet_protocol::tls::{ALPN_CLIENT, ALPN_PEER};
use tokio::io::AsyncReadExt;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::Bounds;
use crate::tests::support::{Setup, answers, call, start};

#[tokio::test]
async fn a_silent_client_is_dropped_in_time_while_others_connect() {
    let fleet = Fleet::found();
    let handshake_timeout = Duration::from_millis(400);
    let node = start(&fleet, Setup { bounds: Bounds { handshake_timeout, ..Bounds::default() }, ..Setup::default() });
    let mut silent = TcpStream::connect(node.address).await.unwrap();
    let connected = Instant::now();
    assert!(answers(&fleet, &node).await);
    let mut byte = [0; 1];
    assert_eq!(soon(silent.read(&mut byte)).await.unwrap(), 0, "the node closes it");
    assert!(connected.elapsed() >= handshake_timeout / 2, "{:?}", connected.elapsed());
    assert!(answers(&fleet, &node).await);
}

#[tokio::test]
async fn client_that_stops_during_its_handshake_is_dropped() {
    use tokio::io::AsyncWriteExt;
    let fleet = Fleet::found();
    let handshake_timeout = Duration::from_millis(400);
    let node = start(&fleet, Setup { bounds: Bounds { handshake_timeout, ..Bounds::default() }, ..Setup::default() });
    let mut slow = TcpStream::connect(node.address).await.unwrap();
    slow.write_all(&[0x16, 0x03, 0x01, 0x02, 0x00, 0x01]).await.unwrap();
    let mut byte = [0; 1];
    assert_eq!(soon(slow.read(&mut byte)).await.unwrap(), 0);
}

#[tokio::test]
async fn too_many_silent_clients_do_not_block_others() {
    let fleet = Fleet::found();
    let bounds = Bounds { handshake_timeout: Duration::from_secs(120), ..Bounds::default() };
    let node = start(&fleet, Setup { bounds, ..Setup::default() });
    let mut silent = Vec::new();
    for _ in 0..bounds.handshakes_pending_max + 40 {
        silent.push(TcpStream::connect(node.address).await.unwrap());
    }
    assert!(answers(&fleet, &node).await);
    let mut byte = [0; 1];
    for oldest in &mut silent[..40] {
        assert_eq!(soon(oldest.read(&mut byte)).await.unwrap(), 0, "the oldest are replaced");
    }
}

#[tokio::test]
async fn places_are_kept_for_nodes() {
    let fleet = Fleet::found();
    let bounds = Bounds { connections_max: 4, node_connections_reserved: 2, ..Bounds::default() };
    let node = start(&fleet, Setup { bounds, ..Setup::default() });
    let address = node.address.to_string();
    let clients = Connector::new(fleet.tls(None), ALPN_CLIENT, Established::FirstByte).unwrap();
    let first = clients.dial(&address).await.unwrap();
    let _second = clients.dial(&address).await.unwrap();
    let refusal = clients.dial(&address).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unavailable, "{refusal}");
    let (_, certificate) = fleet.node();
    call(&node, fleet.tls(Some(certificate)), ALPN_PEER, "/fleet.peer.v1.Peer/Group").await.unwrap();
    drop(first);
    let deadline = Instant::now() + Duration::from_secs(10);
    while clients.dial(&address).await.is_err() {
        assert!(Instant::now() < deadline, "a closed connection still counts");
        tokio::task::yield_now().await;
    }
}
