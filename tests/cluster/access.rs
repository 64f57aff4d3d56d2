//! Access in a fleet of two sites: what the keys of one site's voter can do at the other, and keys at a disconnected site.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::tls::{ALPN_CLIENT, ALPN_PEER, ClientTls, Trust};
use prost::Message;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw;
use crate::harness::tool::{Operator, text};
use crate::harness::wait::until;

/// The first site and `plant`, with one voter each, and an administrator at each.
async fn two_sites(name: &str) -> (Cluster, [Operator; 2]) {
    let mut cluster = Cluster::new_secured(name, 4);
    let config = cluster.write_config("node: {trust-sites: false}\nsites: {admitted: [plant]}");
    cluster.add_node(&["--config", &config]).await;
    let token = cluster.token_for("plant", 1).await;
    cluster.add_node_at(crate::harness::node::Machine::LOOPBACK, Some(token), &["--site", "plant"]).await;
    let admins =
        [0, 1].map(|node| Operator::at(cluster.nodes[node].endpoint()).with_credential(cluster.credential_file()));
    admins[1].until_accepted(&["job", "list", "--site", "default"]).await;
    admins[1].until_accepted(&["queue", "create", "orders"]).await;
    (cluster, admins)
}

/// A call with the certificate of the plant's voter.
async fn as_voter(cluster: &Cluster, node: usize, alpn: &[u8], path: &str, message: &[u8]) -> Result<(), Error> {
    let certificate = Some(raw::certificate_of_node(&cluster.nodes[1].data_dir));
    let tls = ClientTls { certificate, ..ClientTls::new(Trust::Shown) };
    raw::post(&raw::channel(&tls, alpn, &cluster.nodes[node].endpoint()).await?, path, raw::GRPC, raw::frame(message))
        .await
}

/// A call over the plant's link to the first site.
async fn over_link(cluster: &Cluster, method: &str, key: Option<&str>, message: &[u8]) -> Result<(), Error> {
    let proof = key.map(|key| [&(key.len() as u16).to_be_bytes(), key.as_bytes()].concat());
    let head = [1 + u8::from(key.is_some()), method.len() as u8];
    let payload = [&head, method.as_bytes(), &proof.unwrap_or_default(), message].concat();
    let relayed =
        peer::SiteMessage { site: "default".to_owned(), topic: peer::SiteMessageTopic::Client.into(), payload };
    as_voter(cluster, 1, ALPN_PEER, "/fleet.peer.v1.Sites/Relay", &relayed.encode_to_vec()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stolen_voter_has_no_rights_at_another_site() {
    let (cluster, [first, plant]) = two_sites("stolen-voter").await;
    // A voter has the key of its site's authority, so it can sign this.
    let forged = plant.create_key("thief", &["--role", "admin"]).await;
    assert_eq!(first.with_key(&forged).run(&["job", "list"]).await.code, Some(5));
    let is_refusal = |error: &Error| {
        matches!(error.kind, ErrorKind::PermissionDenied | ErrorKind::Unauthenticated | ErrorKind::Unsupported)
    };
    let pause =
        v1::ControlQueueRequest { name: "default".to_owned(), action: v1::QueueAction::Pause.into() }.encode_to_vec();
    for method in [
        "DecideApproval",
        "CreateKey",
        "PutUser",
        "CreateToken",
        "ListTokens",
        "ControlJob",
        "DrainNode",
        "ControlQueue",
    ] {
        for alpn in [ALPN_CLIENT, ALPN_PEER] {
            let direct = as_voter(&cluster, 0, alpn, &format!("/fleet.v1.Fleet/{method}"), &pause).await;
            assert!(direct.as_ref().is_err_and(is_refusal), "{method}: {direct:?}");
        }
        for key in ["", &forged] {
            let relayed = over_link(&cluster, method, Some(key), &pause).await;
            assert!(relayed.as_ref().is_err_and(is_refusal), "{method}: {relayed:?}");
        }
    }
    assert!(over_link(&cluster, "ControlQueue", None, &pause).await.is_err_and(|error| is_refusal(&error)));
    assert!(
        as_voter(&cluster, 0, ALPN_PEER, "/fleet.peer.v1.Peer/GetKeyring", &[])
            .await
            .is_err_and(|error| is_refusal(&error))
    );
    assert_eq!(first.json(&["queue", "get", "default"]).await["paused"], false);

    let real = first.create_key("ops", &["--role", "operator"]).await;
    over_link(&cluster, "ControlQueue", Some(&real), &pause).await.expect("only the key was the reason");
    plant.with_key(&real).must(&["queue", "resume", "default", "--site", "default"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_site_accepts_keys_until_it_learns_more() {
    let (mut cluster, [first, plant]) = two_sites("offline-keys").await;
    let created = first.json(&["key", "create", "ci", "--role", "developer"]).await;
    cluster.nodes[1].kill();
    first.must(&["key", "revoke", &text(&created["keyId"])]).await;
    cluster.nodes[0].kill();
    cluster.start_node(1);
    cluster.wait_until_serving(1).await;
    let caller = plant.with_key(&text(&created["key"]));
    caller.must(&["submit", "docs/examples/hello.yaml", "--wait"]).await;

    cluster.start_node(0);
    until("the revocation to arrive", START_BOUND * 2, || async {
        let output = caller.run(&["job", "list"]).await;
        if output.stderr.contains("revoked") { Ok(()) } else { Err(format!("{output:?}")) }
    })
    .await;
}
