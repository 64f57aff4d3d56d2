//! The HTTP port for other machines: over TLS with a certificate of its own, and behind a trusted proxy.

use std::fs;
use std::net::SocketAddr;
use std::process::Command;

use rcgen::{CertificateParams, KeyPair};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw::http_response;
use crate::harness::tool::{Operator, Output, text};
use crate::harness::wait::until;
use crate::operator::needs::require;

/// Writes a new certificate for `localhost` and its key.
pub(super) fn certify(cluster: &Cluster) {
    let key = KeyPair::generate().expect("a key");
    let params = CertificateParams::new(vec!["localhost".to_owned()]).expect("a name");
    let certificate = params.self_signed(&key).expect("a certificate");
    fs::write(cluster.root().join("server.key"), key.serialize_pem()).expect("written");
    fs::write(cluster.root().join("server.pem"), certificate.pem()).expect("written");
}

/// Status and body of a request for `path`, sent from the address of a proxy.
async fn through_proxy(port: u16, path: &str, headers: &str) -> (u16, String) {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(SocketAddr::from(([127, 0, 0, 2], 0))).expect("the address belongs to this machine");
    let mut stream = socket.connect(SocketAddr::from(([127, 0, 0, 1], port))).await.expect("the node listens");
    let request = format!("GET {path} HTTP/1.1\r\nHost: fleet.example\r\nConnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.expect("it reads");
    let mut response = Vec::new();
    stream.read_to_end(&mut response).await.expect("it responds");
    http_response(&response).expect("it is HTTP")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs curl"]
async fn other_machines_use_the_api_over_tls_and_through_a_trusted_proxy() {
    let mut cluster = Cluster::new_secured("op-encrypted", 4);
    certify(&cluster);
    let folder = cluster.root().display().to_string();
    let config = cluster.write_config(&format!(
        "node: {{http-tls: {{certificate: '{folder}/server.pem', key: '{folder}/server.key'}}, http-plain-from: [127.0.0.2]}}\n"
    ));
    cluster.add_node(&["--config", &config]).await;
    let port = cluster.nodes[0].http_port;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let key = text(&admin.json(&["key", "create", "remote", "--role", "operator"]).await["key"]);

    let by_key = format!("X-API-Key: {key}\r\nX-Forwarded-For: 203.0.113.9, 192.0.2.7\r\n");
    until("the API behind the proxy", START_BOUND, || async {
        match through_proxy(port, "/api/v1/status", &by_key).await {
            (200, _) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    let anonymous = through_proxy(port, "/api/v1/status", "X-Forwarded-For: 192.0.2.7\r\n").await;
    assert_eq!(anonymous.0, 401, "{anonymous:?}");
    let hidden = through_proxy(port, "/api/v1/status", &format!("X-API-Key: {key}\r\n")).await;
    assert!(hidden.0 == 400 && hidden.1.contains("X-Forwarded-For"), "{hidden:?}");
    for client in ["X-Real-IP: 192.0.2.7", "X-Forwarded-For: 192.0.2.7:51234"] {
        assert_eq!(
            through_proxy(port, "/api/v1/status", &format!("X-API-Key: {key}\r\n{client}\r\n")).await.0,
            200,
            "{client}"
        );
    }
    assert_eq!(through_proxy(port, "/ready", "").await.0, 200, "the proxy itself checks the node");

    require("curl");
    let curl = |path: &str, arguments: &[&str]| {
        let mut command = Command::new("curl");
        command.args(["--silent", "--show-error", "--cacert", &format!("{folder}/server.pem")]).args(arguments);
        Output::from(command.arg(format!("https://localhost:{port}{path}")).output().expect("curl can be started"))
    };
    let header = format!("Authorization: Bearer {key}");
    let created = curl("/api/v1/queues", &["-H", &header, "-d", "{\"name\": \"orders\"}"]);
    assert_eq!(created.json(0)["name"], "orders");
    assert_eq!(curl("/api/v1/queues", &[]).json(0)["status"], 401);
    certify(&cluster);
    assert_eq!(curl("/ready", &[]).json(0)["ready"], true, "the new certificate is used without a restart");
    let entries = admin.json(&["audit", "list"]).await.to_string();
    assert!(entries.contains("queue.set") && entries.contains("\"source\":\"127.0.0.1\""), "{entries}");
}
