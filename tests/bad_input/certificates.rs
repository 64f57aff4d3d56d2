//! Certificates that clients and nodes present at the TLS port.

use std::time::Duration;

use fleet_core::ErrorKind::{PermissionDenied, Unauthenticated, Unsupported};
use fleet_core::{Clock, Error, SystemClock};
use fleet_protocol::connect::{Connector, Established};
use fleet_protocol::pb::v1;
use fleet_protocol::tls::{ALPN_ACTORS, ALPN_CLIENT, ALPN_PEER, CertificateCell, ClientTls};
use fleet_protocol::{ClientOptions, FleetConnection};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, SanType};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};

use crate::bad_input::fixture::Fixture;
use crate::harness::raw;

const DAY: Duration = Duration::from_secs(86_400);

fn parameters(name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    if !name.is_empty() {
        parameters.subject_alt_names = vec![SanType::URI(name.try_into().expect("a name"))];
    }
    parameters
}

fn cell(chain: Vec<CertificateDer<'static>>, key: &KeyPair) -> CertificateCell {
    let key = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialize_der()));
    CertificateCell::new(chain, key).expect("they belong together")
}

/// A self-signed certificate, valid from day `from` to day `to` relative to today.
fn self_signed(name: &str, from: i64, to: i64) -> CertificateCell {
    let key = KeyPair::generate().expect("a key");
    let mut parameters = parameters(name);
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_millis(SystemClock.now().0);
    let at = |days: i64| {
        let distance = DAY * u32::try_from(days.unsigned_abs()).expect("a few days");
        if days < 0 { now - distance } else { now + distance }
    };
    (parameters.not_before, parameters.not_after) = (at(from), at(to));
    let certificate = parameters.self_signed(&key).expect("a certificate");
    cell(vec![certificate.der().clone()], &key)
}

/// A certificate under a root that has the name of the fleet's root.
fn under_false_root(fleet: &str, name: &str) -> CertificateCell {
    let root_key = KeyPair::generate().expect("a key");
    let mut root = parameters(fleet);
    root.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let shown = root.self_signed(&root_key).expect("a root").der().clone();
    let issuer = Issuer::new(root, root_key);
    let key = KeyPair::generate().expect("a key");
    let leaf = parameters(name).signed_by(&key, &issuer).expect("a certificate");
    cell(vec![leaf.der().clone(), shown], &key)
}

/// Presents `certificate` for the protocol `alpn`.
async fn present(fixture: &Fixture, alpn: &[u8], certificate: Option<CertificateCell>) -> Result<(), Error> {
    let tls = ClientTls { certificate, ..fixture.tls() };
    let connector = Connector::new(tls, alpn, Established::FirstByte)?.with_timeout(raw::RESPONSE_BOUND);
    connector.dial(&fixture.endpoint()).await.map(drop)
}

pub(crate) async fn check(fixture: &mut Fixture) {
    let credential = fixture.credential();
    let fleet = format!("fleet://{}", credential.fleet_id);
    let admin = format!("{fleet}/admin/{}", credential.admin_id);
    let own = raw::certificate_of_node(&fixture.cluster.nodes[0].data_dir);
    let node = own.facts().expect("a node's certificate").name.to_string();
    let as_operator = ClientTls { certificate: Some(own.clone()), ..fixture.tls() };
    let other_node = raw::certificate_of_node(&fixture.other_fleet.nodes[0].data_dir);
    let operator = credential.client_tls().expect("it is sound").certificate;
    let rows: [(&str, &[u8], Option<CertificateCell>, &str); 10] = [
        ("self-signed, without a name", ALPN_CLIENT, Some(self_signed("", -1, 1)), "refused our certificate"),
        ("self-signed, with an operator's name", ALPN_CLIENT, Some(self_signed(&admin, -1, 1)), "another fleet"),
        ("self-signed, expired", ALPN_CLIENT, Some(self_signed(&admin, -3, -2)), "refused our certificate"),
        ("self-signed, of the future", ALPN_CLIENT, Some(self_signed(&admin, 2, 3)), "refused our certificate"),
        ("under a false root", ALPN_CLIENT, Some(under_false_root(&fleet, &admin)), "refused our certificate"),
        (
            "a node's name under a false root",
            ALPN_PEER,
            Some(under_false_root(&fleet, &node)),
            "refused our certificate",
        ),
        ("another fleet's node", ALPN_PEER, Some(other_node.clone()), "another fleet"),
        ("another fleet's node, at the actors", ALPN_ACTORS, Some(other_node), "another fleet"),
        ("an operator's, for the peer protocol", ALPN_PEER, operator, "refused our certificate"),
        ("none, for the peer protocol", ALPN_PEER, None, "requires a certificate"),
    ];
    for (name, alpn, certificate, word) in rows {
        let response = present(fixture, alpn, certificate).await;
        fixture.expect_error(&format!("certificate: {name}"), response, Unauthenticated, word).await;
    }
    let response = present(fixture, b"smtp", None).await;
    fixture
        .expect_error(
            "certificate: none, and an unknown protocol",
            response,
            Unsupported,
            "does not speak this protocol",
        )
        .await;
    let channel = raw::channel(&as_operator, ALPN_CLIENT, &fixture.endpoint()).await.expect("it is of this fleet");
    for method in ["Submit", "GetStatus", "CreateToken", "RemoveNode", "RemoveSite", "RecoverSite"] {
        let response = raw::post(&channel, &format!("/fleet.v1.Fleet/{method}"), raw::GRPC, raw::frame(b"")).await;
        let name = format!("certificate: a node's, calling {method} as an operator");
        fixture.expect_error(&name, response, PermissionDenied, "may not call").await;
    }
    let bare = ClientOptions { endpoints: vec![fixture.endpoint()], ..ClientOptions::default() };
    let response = FleetConnection::new(bare).expect("loopback").get_status(v1::GetStatusRequest {}).await;
    fixture.expect_error("certificate: none, calling as an operator", response, Unauthenticated, "admin.json").await;
}
