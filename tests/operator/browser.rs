//! A web page of another origin cannot use the fleet of the person who opens it.

use std::process::Stdio;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;
use tokio::task::JoinSet;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::raw::tcp;
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::workflows::set_only;
use crate::operator::needs::require;

/// What the page tries. It reports each result to its own server.
const SCRIPT: &str = r#"
const post = (path, body, more) => fetch(api + path, {method: 'POST', credentials: 'include', body, ...more});
const socket = () => new Promise((open, closed) => {
  const socket = new WebSocket(api.replace('http', 'ws') + '/ws/jobs');
  socket.onopen = open;
  socket.onerror = closed;
});
const form = () => new Promise(sent => {
  const [name, value] = job.split('=');
  document.body.innerHTML = '<iframe name=frame></iframe><form method=post enctype=text/plain target=frame><input name=x></form>';
  document.forms[0].action = api + '/api/v1/jobs';
  Object.assign(document.forms[0].elements[0], {name, value});
  document.querySelector('iframe').onload = sent;
  document.forms[0].submit();
});
const tries = {
  simple: () => post('/api/v1/jobs', job, {mode: 'no-cors'}),
  json: () => post('/api/v1/jobs', job, {headers: {'Content-Type': 'application/json'}}),
  assistant: () => post('/mcp?allow=job.submit', call, {mode: 'no-cors'}),
  beacon: async () => navigator.sendBeacon(api + '/api/v1/jobs', job),
  read: () => fetch(api + '/api/v1/status', {credentials: 'include'}).then(response => response.text()),
  socket,
  form,
};
onload = async () => {
  const results = {};
  for (const name in tries) results[name] = await tries[name]().then(() => 'done', () => 'refused');
  await fetch('/done', {method: 'POST', body: JSON.stringify(results)});
};
"#;

/// Serves `page` until the browser reports the results. The browser sends the `cookie` to all ports of this machine.
async fn results(listener: TcpListener, page: &str, cookie: &str) -> Value {
    let head =
        format!("HTTP/1.1 200 OK\r\nSet-Cookie: {cookie}; Path=/\r\nContent-Type: text/html\r\nConnection: close");
    // Browsers also open connections that they never use.
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Ok((stream, _)) = listener.accept() => drop(connections.spawn(respond(stream, format!("{head}\r\n\r\n{page}")))),
            Some(served) = connections.join_next() => {
                let request = served.expect("it does not panic").unwrap_or_default();
                if let Some((head, body)) = request.strip_prefix("POST /done").and_then(|rest| rest.split_once("\r\n\r\n")) {
                    assert!(head.contains(cookie), "the browser has the cookie: {head}");
                    return serde_json::from_str(body).expect("JSON");
                }
            }
        }
    }
}

/// Sends `response`, and returns the request.
async fn respond(mut stream: TcpStream, response: String) -> std::io::Result<String> {
    let mut request = Vec::new();
    let is_complete = |text: &[u8]| text.starts_with(b"GET") && text.ends_with(b"\r\n\r\n") || text.ends_with(b"}");
    while !is_complete(&request) && stream.read_buf(&mut request).await? > 0 {}
    stream.write_all(response.as_bytes()).await?;
    Ok(String::from_utf8_lossy(&request).into_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium"]
async fn page_of_another_origin_cannot_use_a_development_fleet() {
    require("chromium");
    let cluster = Cluster::start("op-browser", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.until_accepted(&["queue", "create", "orders"]).await;
    try_from_another_origin(&cluster, &operator, "other=1", &[]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs chromium"]
async fn page_of_another_origin_cannot_use_a_session() {
    require("chromium");
    let cluster = Cluster::start_secured("op-browser-session", 1, 4).await;
    let port = cluster.nodes[0].http_port;
    let admin = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let password = admin.json(&["user", "create", "ann", "--role", "operator"]).await["password"].take();
    until_api(port).await;
    let body = json!({ "username": "ann", "password": password }).to_string();
    let token = text(&send(port, "POST", "/api/v1/auth/login", &[], &body).await.1["token"]);
    let cookie = format!("fleet-session-{port}={token}");
    let read = format!("GET /api/v1/jobs HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\nCookie: {cookie}\r\n\r\n");
    assert!(tcp(port, read.as_bytes()).await.expect("it responds").starts_with(b"HTTP/1.0 200"), "the cookie is valid");
    try_from_another_origin(&cluster, &admin, &cookie, &[("X-API-Key", &token)]).await;
}

/// Opens the page in a browser with `cookie`. A program with `headers` has the same rights.
async fn try_from_another_origin(cluster: &Cluster, operator: &Operator, cookie: &str, headers: &[(&str, &str)]) {
    let port = cluster.nodes[0].http_port;
    // An HTML form adds the `=`.
    let file = String::from_utf8(set_only()).expect("text");
    let job = json!({ "file": file, "input": "=" }).to_string();
    let arguments = json!({ "name": "submit", "arguments": { "file": file } });
    let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": arguments }).to_string();
    let page = format!(
        "<!doctype html><body><script>const api = 'http://127.0.0.1:{port}', job = {}, call = {};{SCRIPT}</script>",
        json!(job),
        json!(call)
    );
    let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
    let address = format!("http://{}/", listener.local_addr().expect("it is bound"));
    let profile = cluster.root().join("browser").display().to_string();
    let mut browser = Command::new("chromium");
    browser.args([
        "--headless=new",
        "--no-sandbox",
        "--disable-gpu",
        "--no-first-run",
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-sync",
        "--disable-quic",
        &format!("--user-data-dir={profile}"),
    ]);
    let _browser = browser.arg(address).stderr(Stdio::null()).kill_on_drop(true).spawn().expect("it starts");
    let results =
        tokio::time::timeout(START_BOUND, results(listener, &page, cookie)).await.expect("the page reports in time");
    for name in ["json", "read", "socket"] {
        assert_eq!(results[name], "refused", "{results}");
    }
    let jobs = operator.json(&["job", "list"]).await;
    assert_eq!(jobs["jobs"], json!([]), "{results}");
    // The same request from a program is accepted, so only the origin was the reason.
    let accepted = send(port, "POST", "/api/v1/jobs", headers, &job).await;
    assert_eq!(accepted.0, 200, "{accepted:?}");
}
