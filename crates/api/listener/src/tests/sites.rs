//! How nodes of two sites identify each other, as client and as server.

use fleet_core::{ErrorKind, NodeId, SiteName};
use fleet_fixtures::{Fleet, soon};
use fleet_protocol::connect::{Connector, Established};
use fleet_protocol::tls::{ALPN_ACTORS, ALPN_PEER, CertificateCell};
use fleet_protocol::{Issuer, PeerDialer, Revocation, Revocations, Signer, ValidityClock};
use fleet_trust::authority::{Authority, SigningRequest};
use fleet_trust::node_key::NodeKey;
use fleet_trust::site_key::SiteKey;
use tokio::runtime::Handle;

use crate::tests::support::{Node, Setup, call, call_on, start};

const JOIN: &str = "/fleet.v1.Admission/Join";
const GROUP: &str = "/fleet.peer.v1.Peer/Group";
const RENEW: &str = "/fleet.peer.v1.Peer/RenewCertificate";

fn plant_name() -> SiteName {
    "plant".parse().unwrap()
}

fn authority_of_plant(fleet: &Fleet) -> Authority {
    let key = SiteKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    let certificate = fleet.authority.issue_site(&request, &plant_name(), fleet.now).unwrap();
    key.into_authority(vec![certificate, fleet.authority.root().clone()]).unwrap()
}

/// A certificate for `node` by `authority`.
fn certificate(authority: &Authority, node: NodeId, fleet: &Fleet) -> CertificateCell {
    let key = NodeKey::generate().unwrap();
    let request = SigningRequest::parse(&key.signing_request().unwrap()).unwrap();
    key.with_chain(authority.issue_node(&request, node, fleet.now).unwrap().chain).unwrap().cell().unwrap()
}

fn dialer(fleet: &Fleet, certificate: CertificateCell) -> PeerDialer {
    PeerDialer::new(fleet.authority.root().clone(), certificate, Revocations::new(), ValidityClock::system())
}

/// The response of `node`, whose listener belongs to the first site, to a group call for it by `dialer`.
async fn call_group(dialer: &PeerDialer, node: &Node) -> Result<String, fleet_core::Error> {
    let channel = dialer.channel(&Handle::current(), &node.address.to_string(), node.id)?;
    call_on(channel, GROUP).await
}

#[tokio::test]
async fn node_of_another_site_may_only_forward_joiners() {
    let fleet = Fleet::found();
    let plant = authority_of_plant(&fleet);
    let mut node = start(&fleet, Setup::default());
    let id = NodeId::generate();
    let of_plant = certificate(&plant, id, &fleet);
    let tls = || fleet.tls(Some(of_plant.clone()));
    for path in [GROUP, RENEW, "/fleet.v1.Fleet/Submit"] {
        let refusal = call(&node, tls(), ALPN_PEER, path).await.unwrap_err();
        assert_eq!(refusal.kind, ErrorKind::PermissionDenied, "{path}");
        assert!(refusal.message.contains("of site plant"), "{refusal}");
    }
    // This test has no such service for nodes, and only permitted callers see that.
    let allowed = call(&node, tls(), ALPN_PEER, JOIN).await.unwrap_err();
    assert_eq!(allowed.kind, ErrorKind::Unsupported);
    let link = dialer(&fleet, certificate(&fleet.authority, id, &fleet));
    link.actor_stream(&node.address.to_string(), node.id).await.unwrap();
    assert_eq!(node.actors.recv().await.map(|link| link.node), Some(id), "a node of its own site");
    let other = Connector::new(tls(), ALPN_ACTORS, Established::Handshake);
    let _stream = other.unwrap().dial(&node.address.to_string()).await.unwrap();
    link.actor_stream(&node.address.to_string(), node.id).await.unwrap();
    assert_eq!(node.actors.recv().await.map(|link| link.node), Some(id));
    assert!(node.actors.try_recv().is_err(), "actor links stay within a site");
}

#[tokio::test]
async fn dialer_distinguishes_nodes_of_other_sites() {
    let fleet = Fleet::found();
    let plant_authority = authority_of_plant(&fleet);
    let id = NodeId::generate();
    // A node of the plant with the same id as one of the first site.
    let posing =
        start(&fleet, Setup { certificate: Some(certificate(&plant_authority, id, &fleet)), ..Setup::default() });
    let posing = Node { id, ..posing };
    let of_first = dialer(&fleet, certificate(&fleet.authority, NodeId::generate(), &fleet));
    let refusal = call_group(&of_first, &posing).await.unwrap_err();
    assert_eq!(refusal.kind, ErrorKind::Unavailable, "{refusal}");
    let address = posing.address.to_string();
    assert!(of_first.greet(&address, id).await.is_err());
    assert!(of_first.actor_stream(&address, id).await.is_err());
    let any = of_first.channel_to_any(&Handle::current(), &address).unwrap();
    assert!(call_on(any, GROUP).await.is_err(), "the call is for its own site");

    let meant = of_first.channel_to_site(&Handle::current(), &address, Issuer::Site(plant_name())).unwrap();
    assert!(call_on(meant, GROUP).await.unwrap().contains("called"), "the call is for the plant");
    let shop = of_first.channel_to_site(&Handle::current(), &address, Issuer::Site("shop".parse().unwrap())).unwrap();
    assert!(call_on(shop, GROUP).await.is_err());
    let first = of_first.channel_to_site(&Handle::current(), &address, Issuer::Root).unwrap();
    assert!(call_on(first, GROUP).await.is_err());
}

#[tokio::test]
async fn removed_site_is_refused_and_disconnected() {
    let fleet = Fleet::found();
    let plant = authority_of_plant(&fleet);
    let serial = fleet_protocol::SiteFacts::read(&plant.chain()[0]).unwrap().serial;
    // The plant dials a node of the first site.
    let node = start(&fleet, Setup::default());
    let of_plant = certificate(&plant, NodeId::generate(), &fleet);
    let tls = || fleet.tls(Some(of_plant.clone()));
    let connect = || Connector::new(tls(), ALPN_PEER, Established::FirstByte).unwrap();
    let mut open = connect().dial(&node.address.to_string()).await.unwrap();
    node.revocations.extend([Revocation::Serial(serial.clone())]);
    // The error may vary.
    let _ended = soon(tokio::io::copy(&mut open, &mut tokio::io::sink())).await;
    let refusal = connect().dial(&node.address.to_string()).await.unwrap_err();
    assert!(fleet_protocol::tls::is_revoked_here(&refusal), "{refusal:?}");

    // A node of the first site dials the plant.
    let plant_node =
        start(&fleet, Setup { certificate: Some(certificate(&plant, NodeId::generate(), &fleet)), ..Setup::default() });
    let revocations = Revocations::new();
    let own = certificate(&fleet.authority, NodeId::generate(), &fleet);
    let root = fleet.authority.root().clone();
    let of_first = PeerDialer::new(root, own, revocations.clone(), ValidityClock::system());
    let address = plant_node.address.to_string();
    let channel = || of_first.channel_to_site(&Handle::current(), &address, Issuer::Site(plant_name())).unwrap();
    let open = channel();
    assert!(call_on(open.clone(), GROUP).await.unwrap().contains("called"));
    revocations.extend([Revocation::SerialOf(Signer::Root, serial)]);
    assert!(call_on(open, GROUP).await.is_err(), "the connection that was open");
    assert!(call_on(channel(), GROUP).await.is_err(), "and a new one");
}
