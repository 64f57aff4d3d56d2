//! API keys, users and the audit log: what callers may do with `fleetctl` and over HTTP, and who did what.

use fleet_core::ErrorKind;
use fleet_protocol::credential::write_private;
use fleet_protocol::pb::v1;
use fleet_protocol::tls::{ALPN_PEER, ClientTls, Trust};
use prost::Message;
use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{submit, until_state};
use crate::harness::raw::{self, http_over_tls, local_request};
use crate::harness::tool::{Operator, Output, keys, send, text};
use crate::harness::wait::until;
use crate::harness::workflows::document;

/// `fleetctl arguments` with an API key.
fn with_key(operator: &Operator, key: &str, arguments: &[&str]) -> Output {
    operator.with_key(key).command(arguments).output().expect("fleetctl can be started").into()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn keys_have_their_role_on_every_node_until_they_are_revoked() {
    let cluster = Cluster::start_secured("op-keys", 2, 4).await;
    cluster.wait_for_voters(1).await;
    let all = cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(",");
    let anywhere = Operator::at(all);
    let admin = anywhere.with_credential(cluster.credential_file());

    let created = admin.json(&["key", "create", "ci", "--role", "viewer"]).await;
    assert_eq!(keys(&created), "key keyId name role kind state createdAt expiresAt lastUsedAt scope");
    let (viewer, id) = (text(&created["key"]), text(&created["keyId"]));
    let operator = text(&admin.json(&["key", "create", "deploy", "--role", "operator", "--ttl", "1h"]).await["key"]);
    for node in &cluster.nodes {
        let here = Operator::at(node.endpoint());
        assert_eq!(with_key(&here, &viewer, &["job", "list"]).code, Some(0), "{}", node.name);
        let refused = with_key(&here, &viewer, &["queue", "pause", "default"]);
        assert!(refused.code == Some(5) && refused.stderr.contains("does not include queue.control"), "{refused:?}");
        assert_eq!(with_key(&here, &operator, &["token", "list"]).code, Some(5), "only admins manage tokens");
        assert_eq!(with_key(&here, &viewer[..viewer.len() - 8], &["job", "list"]).code, Some(5), "damaged");
    }
    let submitted = with_key(&anywhere, &operator, &["submit", "docs/examples/hello.yaml", "--wait"]);
    assert_eq!(submitted.code, Some(0), "{submitted:?}");

    let (node, stranger) = (&cluster.nodes[1], ClientTls::new(Trust::Shown));
    let statuses = async |key: &str| {
        let (path, bearer) = ("/api/v1/status", format!("Bearer {key}"));
        let over_tls = local_request("GET", path, &[("Authorization", &bearer)], "");
        let over_tls = http_over_tls(&stranger, &node.endpoint(), &over_tls).await.expect("it responds").0;
        (over_tls, send(node.http_port, "GET", path, &[("X-API-Key", key)], "").await.0)
    };
    until("the API to be up", START_BOUND, || async {
        match statuses(&viewer).await {
            (200, 200) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    assert_eq!(statuses(&viewer[..viewer.len() - 8]).await, (401, 401));
    assert_eq!(statuses("something else").await, (401, 401));

    // A name that is also the beginning of the viewer's id.
    let other = admin.json(&["key", "create", &id[..7], "--role", "viewer"]).await;
    let refused = admin.run(&["key", "revoke", &id[..7]]).await;
    assert!(refused.code == Some(2) && refused.stderr.contains(&text(&other["keyId"])), "{refused:?}");

    assert_eq!(admin.json(&["key", "revoke", &id[..8]]).await["keyId"], Value::from(id.as_str()));
    until("the revoked key to be refused", START_BOUND, || async {
        match statuses(&viewer).await {
            (401, 401) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    until("the revoked key to be refused by the other node", START_BOUND, || async {
        match with_key(&anywhere, &viewer, &["job", "list"]).code {
            Some(5) => Ok(()),
            code => Err(format!("{code:?}")),
        }
    })
    .await;
    let listed = admin.json(&["key", "list"]).await;
    let state = |name: &str| {
        let rows = listed["keys"].as_array().expect("a list");
        rows.iter().find(|key| key["name"] == name).map(|key| key["state"].clone())
    };
    assert_eq!([state("ci"), state("deploy")], [Some("revoked".into()), Some("valid".into())]);
    assert!(!listed.to_string().contains("eyJ"), "a key is shown once");
    assert_eq!(state("admin.json"), Some("valid".into()), "the certificate of the founder is listed");
}

/// A workflow with one approval.
fn asks() -> Vec<u8> {
    document("asks", &json!([{ "ask": { "call": "approval", "with": { "title": "Go on?", "by": "finance" } } }]))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn approvals_are_decided_only_by_people_who_may() {
    let cluster = Cluster::start_secured("op-deciding", 2, 4).await;
    cluster.wait_for_voters(1).await;
    let (leader, other) = (cluster.leader(&[0, 1]).await, Operator::at(cluster.nodes[1].endpoint()));
    assert_eq!(leader, 0, "a site of two nodes has one voter");
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let admin_there = other.with_credential(cluster.credential_file());
    admin.json(&["role", "create", "finance", "--allow", "approval.*,job.get"]).await;
    let boss = text(&admin_there.json(&["key", "create", "boss", "--role", "finance"]).await["key"]);
    let intern = text(&admin_there.json(&["key", "create", "intern", "--role", "approver"]).await["key"]);
    let client = cluster.client();

    // Decided through the node that does not lead, so that the leader must verify the caller itself.
    let job = submit(&client, asks()).await;
    until_state(&client, &job, "awaiting_approval").await;
    assert!(with_key(&other, &intern, &["approval", "grant", &job]).stderr.contains("not one of the approvers"));
    assert_eq!(with_key(&other, &intern, &["approval", "grant", &job, "--override"]).code, Some(5));
    let stolen = ClientTls {
        certificate: Some(raw::certificate_of_node(&cluster.nodes[1].data_dir)),
        ..ClientTls::new(Trust::Shown)
    };
    let channel = raw::channel(&stolen, ALPN_PEER, &cluster.nodes[0].endpoint()).await.expect("it is a node's");
    let decision = v1::DecideApprovalRequest { approval: job.clone(), action: 1, ..Default::default() };
    let key = v1::CreateKeyRequest { name: "thief".to_owned(), role: "admin".to_owned(), ..Default::default() };
    for (method, message) in [("DecideApproval", decision.encode_to_vec()), ("CreateKey", key.encode_to_vec())] {
        let path = format!("/fleet.v1.Fleet/{method}");
        let refused = raw::post(&channel, &path, raw::GRPC, raw::frame(&message)).await.expect_err(method);
        assert_eq!(refused.kind, ErrorKind::PermissionDenied, "{refused}");
    }
    let granted = with_key(&other, &boss, &["approval", "grant", &job, "-o", "json"]).json(0);
    assert_eq!(granted["approval"]["decidedBy"], "API key boss");
    until_state(&client, &job, "completed").await;

    let job = submit(&client, asks()).await;
    until_state(&client, &job, "awaiting_approval").await;
    let decided = admin_there.json(&["approval", "deny", &job]).await;
    assert!(text(&decided["approval"]["decidedBy"]).starts_with("admin "), "{decided}");

    // Only the leader accepts a certificate for this, so `fleetctl` follows its hint.
    admin_there.json(&["user", "create", "eve", "--role", "finance"]).await;
    for (arguments, part) in [
        (["role", "create", "thief", "--allow", "key.*"].as_slice(), "`key.*` includes `key.create`"),
        (&["role", "delete", "finance"], "user `eve` has it"),
    ] {
        let refused = admin.run(arguments).await;
        assert!(refused.code != Some(0) && refused.stderr.contains(part), "{refused:?}");
    }

    let entries = admin.json(&["audit", "list"]).await;
    assert!(!entries.to_string().contains("fleet1."), "a join token is in the log: {entries}");
    let rows = entries["entries"].as_array().expect("a list");
    let of = |action: &str, outcome: &str| {
        rows.iter()
            .find(|row| row["action"] == action && row["outcome"] == outcome)
            .map(|row| (text(&row["caller"]), row["object"].clone(), row["source"].clone()))
    };
    let granted = of("approval.decide", "ok").expect("the decision is in the log");
    assert_eq!((granted.0.as_str(), &granted.2), ("API key boss", &json!("127.0.0.1")));
    assert_eq!(of("key.create", "ok").map(|(_, object, _)| object), Some(json!("boss: role finance, scope all")));
    let checked = admin.json(&["audit", "verify"]).await;
    let copies = checked["copies"].as_array().expect("a list");
    assert!(copies.len() == 2 && copies.iter().all(|copy| copy["problem"].is_null()), "{checked}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_sign_in_until_they_are_disabled() {
    let cluster = Cluster::start_secured("op-users", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let admin = operator.with_credential(cluster.credential_file());
    let password = text(&admin.json(&["user", "create", "ann", "--role", "developer"]).await["password"]);
    let port = cluster.nodes[0].http_port;
    let log_in = async |password: &str| {
        let body = json!({ "username": "ann", "password": password }).to_string();
        send(port, "POST", "/api/v1/auth/login", &[("Content-Type", "application/json")], &body).await
    };
    assert_eq!(log_in("wrong").await.0, 401);
    let (status, session) = log_in(&password).await;
    assert_eq!(status, 200, "{session}");
    let token = text(&session["token"]);
    assert_eq!(with_key(&operator, &token, &["job", "list"]).code, Some(0));
    assert_eq!(with_key(&operator, &token, &["queue", "pause", "default"]).code, Some(5), "a developer may not");
    admin.json(&["user", "set", "ann", "--role", "operator"]).await;
    assert_eq!(with_key(&operator, &token, &["queue", "create", "orders"]).code, Some(0), "the new role applies");
    admin.json(&["user", "disable", "ann"]).await;
    assert_eq!(with_key(&operator, &token, &["job", "list"]).code, Some(5));
    assert_eq!(log_in(&password).await.0, 401);
    admin.json(&["user", "enable", "ann"]).await;
    assert_eq!(with_key(&operator, &token, &["job", "list"]).code, Some(5), "the old session has ended");
    assert_eq!(log_in(&password).await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rotated_key_is_valid_during_the_overlap() {
    let cluster = Cluster::start_secured("op-rotation", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let admin = operator.with_credential(cluster.credential_file());
    let old = admin.json(&["key", "create", "ci", "--role", "viewer"]).await;
    let new = admin.json(&["key", "rotate", &text(&old["keyId"]), "--overlap", "1h"]).await;
    assert_eq!((&new["name"], &new["role"]), (&json!("ci"), &json!("viewer")));
    let code = |key: &Value| with_key(&operator, &text(&key["key"]), &["job", "list"]).code;
    assert_eq!((code(&old), code(&new)), (Some(0), Some(0)));
    until("the use of the new key to be listed", START_BOUND, || async {
        let listed = admin.json(&["key", "list"]).await;
        if listed["keys"][0]["lastUsedAt"].is_string() { Ok(()) } else { Err(listed.to_string()) }
    })
    .await;
    admin.json(&["key", "rotate", &text(&old["keyId"]), "--overlap", "1s"]).await;
    until("the old key to end", START_BOUND, || async {
        if code(&old) == Some(5) { Ok(()) } else { Err("it is still valid".to_owned()) }
    })
    .await;
    assert_eq!(code(&new), Some(0));

    let listed = admin.json(&["key", "list"]).await;
    let rows = listed["keys"].as_array().expect("a list");
    let own = text(&rows.iter().find(|key| key["name"] == "admin.json").expect("the founder's certificate")["keyId"]);
    let revoke = ["key", "revoke", &own];
    let refused = admin.run(&revoke).await;
    assert!(refused.code != Some(0) && refused.stderr.contains("the only one that may manage"), "{refused:?}");
    let file = cluster.root().join("successor.json");
    write_private(&file, admin.must(&["key", "rotate", &own]).await.as_bytes()).expect("it is written");
    let successor = operator.with_credential(file);
    successor.must(&revoke).await;
    until("the old certificate to end", START_BOUND, || async {
        let output = admin.run(&["whoami"]).await;
        if output.code == Some(5) { Ok(()) } else { Err(format!("{output:?}")) }
    })
    .await;
    assert_eq!(successor.json(&["whoami"]).await["role"], "admin");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn operator_can_revoke_the_own_certificate() {
    let cluster = Cluster::start_secured("op-own-certificate", 1, 4).await;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let own = text(&admin.json(&["key", "list"]).await["keys"][0]["keyId"]);
    let successor = admin.with_key(&admin.create_key("successor", &["--role", "admin"]).await);
    admin.must(&["key", "revoke", &own]).await;
    assert_eq!(successor.json(&["key", "list"]).await["keys"][1]["state"], "revoked");
}
