//! Real proxies in front of a node, with the settings that the manual prints.

use std::fs;
use std::process::Stdio;

use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use super::docs::blocks;
use super::encrypted::certify;
use super::needs::{folder_with, require};
use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::tool::{Output, admin, send, words};
use crate::harness::wait::until;

/// A node with the `settings` of the section `node`, which trusts proxies on this machine.
pub(crate) async fn start_node(name: &str, mut settings: serde_json::Value) -> Cluster {
    let mut cluster = Cluster::new_secured(name, 4);
    settings["http-plain-from"] = json!(["127.0.0.0/8"]);
    let config = cluster.write_config(&json!({ "node": settings }).to_string());
    cluster.add_node(&["--config", &config]).await;
    certify(&cluster);
    cluster
}

/// Starts a proxy, and waits until it listens on `port`.
async fn start(command: &mut Command, port: u16) -> Child {
    let child =
        command.stdin(Stdio::null()).kill_on_drop(true).spawn().expect("the proxy is installed; run .ci/install");
    until("the proxy", START_BOUND, || async {
        TcpStream::connect(("127.0.0.1", port)).await.map_err(|error| error.to_string())
    })
    .await;
    child
}

/// Starts nginx with `servers` in its section `http`.
pub(crate) async fn start_nginx(cluster: &Cluster, servers: &str, port: u16) -> Child {
    let folder = cluster.root().display();
    let paths = words("client_body proxy fastcgi uwsgi scgi")
        .into_iter()
        .map(|kind| format!("{kind}_temp_path {folder}/{kind};"));
    let paths: String = paths.collect();
    let settings = format!(
        "daemon off; master_process off; pid {folder}/pid; events {{}} http {{ access_log off; {paths} {servers} }}"
    );
    fs::write(cluster.root().join("nginx.conf"), settings).expect("it is written");
    let mut nginx = Command::new("nginx");
    nginx
        .env("PATH", "/usr/sbin:/usr/bin:/usr/local/sbin")
        .args(["-e", "stderr", "-c", "nginx.conf", "-p"])
        .arg(cluster.root());
    start(&mut nginx, port).await
}

/// The sample of the manual that contains `word`, with the addresses and files of this test.
fn sample(language: &str, word: &str, cluster: &Cluster, port: u16) -> String {
    let page = fs::read_to_string("docs/operations/proxy.md").expect("the page exists");
    let sample =
        blocks(&page, language).into_iter().find(|block| block.contains(word)).expect("the page has the sample");
    sample
        .replace(":443", &format!("127.0.0.1:{port}"))
        .replace("listen 443", &format!("listen 127.0.0.1:{port}"))
        .replace("10.0.0.11:8000", &cluster.nodes[0].http_address().to_string())
        .replace("/etc/ssl/example", &format!("{}/server", cluster.root().display()))
        .replace("/etc/traefik", &cluster.root().display().to_string())
        .replace("example.com", "localhost")
}

/// Uses API, pages, streams and a webhook under `https://localhost:PORT/fleet`.
async fn use_through_proxy(cluster: &Cluster, port: u16) {
    require("curl");
    let (admin, base) = (admin(cluster, 0), format!("https://localhost:{port}/fleet"));
    let key = admin.create_key("remote", &["--role", "admin"]).await;
    let bearer = format!("Authorization: Bearer {key}");
    let curl = |path: &str, arguments: &[&str]| {
        let mut curl = Command::new("curl");
        curl.args(["-sSiN", "--http1.1", "--cacert", "server.pem"]).args(arguments).arg(format!("{base}{path}"));
        curl.current_dir(cluster.root()).stdout(Stdio::piped()).kill_on_drop(true);
        curl
    };
    let read = async |path: &str, arguments: &[&str]| {
        Output::from(curl(path, arguments).output().await.expect("curl starts")).stdout
    };
    until("the API behind the proxy", START_BOUND, || async {
        let response = read("/api/v1/status", &["-H", &bearer]).await;
        if response.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(response) }
    })
    .await;
    let local = async |headers| send(cluster.nodes[0].http_port, "GET", "/api/v1/status", headers, "").await.0;
    assert_eq!(
        [local(&[("X-API-Key", key.as_str())]).await, local(&[]).await],
        [200, 401],
        "a key is enough on this machine"
    );
    let page = read("/jobs", &["-L"]).await.to_lowercase();
    assert!(page.contains("location: /fleet/auth/login\r") && page.contains(r#"action="/fleet/auth/login""#), "{page}");

    let socket = [
        "Connection: Upgrade",
        "Upgrade: websocket",
        "Sec-WebSocket-Version: 13",
        "Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==",
    ];
    let socket: Vec<&str> = socket.into_iter().chain([bearer.as_str()]).flat_map(|header| ["-H", header]).collect();
    let mut streams = [curl("/api/v1/live", &["-H", &bearer]), curl("/ws/jobs", &socket)]
        .map(|mut curl| curl.spawn().expect("curl starts"));
    let [mut events, mut socket] =
        streams.each_mut().map(|curl| BufReader::new(curl.stdout.take().expect("it is piped")).lines());
    for (lines, status) in [(&mut events, "HTTP/1.1 200"), (&mut socket, "HTTP/1.1 101")] {
        let line = tokio::time::timeout(START_BOUND, lines.next_line()).await.expect("the proxy passes the headers on");
        assert!(line.as_ref().is_ok_and(|line| line.as_ref().is_some_and(|line| line.starts_with(status))), "{line:?}");
    }

    // Twilio signs the whole address.
    admin
        .until_accepted(&words(
            "trigger create sms --webhook --sender twilio --secret s --workflow docs/examples/trigger-webhook.yaml",
        ))
        .await;
    let sign = format!("printf %s '{base}/hooks/smsorder7' | openssl dgst -sha1 -hmac s -binary | openssl base64");
    let signature = Output::from(Command::new("sh").args(["-c", &sign]).output().await.expect("sh starts")).stdout;
    let response =
        read("/hooks/sms", &["-H", &format!("X-Twilio-Signature: {}", signature.trim()), "-d", "order=7"]).await;
    assert!(response.starts_with("HTTP/1.1 202"), "{response}");
    let job = async {
        while events.next_line().await.expect("it is text").expect("the stream stays open") != "event: job" {}
    };
    tokio::time::timeout(START_BOUND, job).await.expect("the proxy passes each event on");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs nginx, curl and openssl"]
async fn nginx_of_the_manual_serves_a_sub_path() {
    let port = free_port();
    let url = format!("https://localhost:{port}/fleet");
    let cluster = start_node("op-nginx", json!({ "public-url": url })).await;
    let _nginx = start_nginx(&cluster, &sample("nginx", "proxy_pass", &cluster, port), port).await;
    use_through_proxy(&cluster, port).await;
    assert_eq!(admin(&cluster, 0).json(&words("trigger get sms")).await["webhook"]["url"], format!("{url}/hooks/sms"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs traefik, curl and openssl"]
async fn traefik_of_the_manual_serves_a_sub_path() {
    let (cluster, port) = (start_node("op-traefik", json!({})).await, free_port());
    for (name, word) in [("traefik.yaml", "entryPoints"), ("fleet.yaml", "routers")] {
        fs::write(cluster.root().join(name), sample("yaml", word, &cluster, port)).expect("it is written");
    }
    let mut traefik = Command::new(folder_with("traefik", "FLEET_SERVERS_DIR").join("traefik"));
    // Otherwise it asks its makers for new versions.
    let offline = "global: {checkNewVersion: false, sendAnonymousUsage: false}\n";
    let file = cluster.root().join("traefik.yaml");
    fs::write(&file, fs::read_to_string(&file).expect("it was written") + offline).expect("it is written");
    let _traefik = start(traefik.arg("--configFile").arg(file), port).await;
    use_through_proxy(&cluster, port).await;
}
