//! Stored connections and deployed connectors, against a service that records what it receives.

mod agent;
mod approvals;
mod gate;
pub(crate) mod oauth;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::code::programs::PATH;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, until_state};
use crate::harness::tool::{Operator, Output, keys, send, until_api, words};
use crate::harness::wait::until;

const TOKEN: &str = "token-of-the-crm";

/// Serves `router` on loopback until the test ends, and returns its address.
async fn serve(router: Router) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let url = format!("http://{}", listener.local_addr().expect("it is bound"));
    tokio::spawn(axum::serve(listener, router).into_future());
    url
}

/// A service that notes the address and the credential of each request.
pub(crate) struct Service {
    pub(crate) url: String,
    seen: Arc<Mutex<Vec<String>>>,
    refuses_all: Arc<AtomicBool>,
}

impl Service {
    pub(crate) async fn start() -> Self {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&seen);
        let refuses_all = Arc::new(AtomicBool::new(false));
        let refuses = Arc::clone(&refuses_all);
        let handle = move |request: Request| async move {
            let credential = request.headers().get("authorization").map_or("", |value| value.to_str().expect("text"));
            let line = format!("{} {credential}", request.uri());
            log.lock().expect("no thread has panicked").push(line.clone());
            if refuses.load(Ordering::SeqCst) {
                StatusCode::UNAUTHORIZED.into_response()
            } else {
                respond(request, line).await
            }
        };
        Self { url: serve(Router::new().fallback(handle)).await, seen, refuses_all }
    }

    /// The requests since the last call.
    pub(crate) fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.seen.lock().expect("no thread has panicked"))
    }
}

async fn respond(request: Request, line: String) -> Response {
    let (head, body) = request.into_parts();
    let query = head.uri.query().unwrap_or_default();
    let content = match head.uri.path() {
        "/openapi.json" => {
            let paths = json!({ "/me": { "get": { "operationId": "me" } } });
            json!({ "openapi": "3.0.0", "servers": [{ "url": query }], "paths": paths })
        }
        _ if !line.ends_with(TOKEN) => return StatusCode::UNAUTHORIZED.into_response(),
        "/v2/private" => return StatusCode::UNAUTHORIZED.into_response(),
        "/v2/away" => return Redirect::temporary(query).into_response(),
        "/v2/customers" if query.contains("after=2") => json!({ "customers": ["Cy"] }),
        "/v2/customers" => json!({ "customers": ["Ada", "Bo"], "next": 2 }),
        "/v2" => {
            let body = axum::body::to_bytes(body, 65_536).await.expect("it is small");
            let call: Value = serde_json::from_slice(&body).unwrap_or_default();
            json!({ "jsonrpc": "2.0", "id": call["id"], "result": { "protocolVersion": "2025-06-18", "tools": [] } })
        }
        _ => json!(line),
    };
    as_json(&content)
}

fn as_json(content: &Value) -> Response {
    ([("content-type", "application/json")], content.to_string()).into_response()
}

/// A site whose robots may use all connections.
async fn start(name: &str, nodes: usize) -> (Cluster, Operator) {
    let mut cluster = Cluster::new(name, 20);
    let allow = json!({ "shell": true, "secrets": ["*"], "tools": ["*"] });
    let config = cluster.write_config(&format!("robot: {{allow: {allow}}}\nalerts: {{interval-ms: 1000}}\n"));
    for _ in 0..nodes {
        cluster.add_node(&["--config", &config]).await;
    }
    cluster.wait_for_voters(nodes).await;
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    (cluster, operator)
}

async fn kill_and_restart(cluster: &mut Cluster) {
    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
}

/// Runs a command with this `input`, until a new site accepts it.
pub(crate) async fn store(operator: &Operator, line: &str, input: &str) {
    until(line, START_BOUND, || async {
        let run = operator.run_with(&words(line), input.as_bytes()).await;
        if run.code == Some(0) { Ok(()) } else { Err(run.stderr) }
    })
    .await;
}

fn workflow(tasks: &Value) -> Vec<u8> {
    let document = json!({ "dsl": "1.0.3", "namespace": "shop", "name": "connected", "version": "1.0.0" });
    json!({ "document": document, "do": tasks }).to_string().into_bytes()
}

/// The output or the error of a job with one call.
async fn called(operator: &Operator, call: &str, with: Value) -> Result<Value, String> {
    let file = workflow(&json!([{ "step": { "call": call, "with": with } }]));
    let run = operator.run_with(&words("submit - --wait -o json"), &file).await;
    if run.code == Some(0) { Ok(run.json(0)) } else { Err(run.stdout + &run.stderr) }
}

/// The connector that the manual shows.
pub(crate) fn crm_connector() -> String {
    let page = std::fs::read_to_string("docs/guides/own-connectors.md").expect("it exists");
    page.split("```").nth(1).expect("it has an example").trim_start_matches("yaml").to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn credential_reaches_only_its_own_server() {
    let (cluster, operator) = start("connection-hosts", 1).await;
    let (crm, other) = (Service::start().await, Service::start().await);
    let create = format!("connection create shop/crm --type http --set url={}/v2 --set test=/me", crm.url);
    store(&operator, &create, "a-wrong-token\n").await;
    assert!(operator.try_run(&words("connection test shop/crm")).await.unwrap_err().contains("401"));
    let state = async || operator.json(&words("connection get shop/crm")).await["state"].clone();
    assert_eq!(state().await, "refused");
    assert!(operator.run_with(&words(&create), TOKEN.as_bytes()).await.stderr.contains("--replace"));
    store(&operator, &format!("{create} --replace"), TOKEN).await;
    assert_eq!(operator.json(&words("connection test shop/crm")).await["checked"], "login");

    let public = format!("connection create shop/public --type http --set url={} --set test=/openapi.json", crm.url);
    store(&operator, &public, TOKEN).await;
    assert_eq!(operator.json(&words("connection test shop/public")).await["checked"], "address");
    operator.must(&words("connection delete shop/public")).await;

    let get = |endpoint: &str| json!({ "connection": "crm", "method": "get", "endpoint": endpoint, "redirect": true });
    let operation = |server: &str| {
        let document = json!({ "endpoint": format!("{}/openapi.json?{server}", crm.url) });
        json!({ "connection": "crm", "document": document, "operationId": "me" })
    };
    assert_eq!(state().await, "ready");
    assert!(called(&operator, "http", get("/private")).await.unwrap_err().contains("401"));
    assert_eq!(state().await, "ready", "only one path refuses the secret");

    crm.refuses_all.store(true, Ordering::SeqCst);
    assert!(called(&operator, "http", get("/orders")).await.unwrap_err().contains("401"));
    assert_eq!(state().await, "refused");

    crm.refuses_all.store(false, Ordering::SeqCst);
    assert_eq!(called(&operator, "http", get("/orders?n=1")).await.unwrap(), "/v2/orders?n=1 Bearer ***");
    assert_eq!(state().await, "ready", "the server accepts the secret again");
    assert_eq!(called(&operator, "openapi", operation(&crm.url)).await.unwrap(), "/me Bearer ***");
    let listed = called(&operator, "mcp", json!({ "connection": "crm", "method": "tools/list" })).await;
    assert_eq!(listed.unwrap()["tools"], json!([]));

    let transport = json!({ "http": { "endpoint": other.url } });
    for (call, with, reason) in [
        ("http", get(&other.url), "is not for"),
        ("http", get(&format!("/away?{}", other.url)), "to another host"),
        ("openapi", operation(&other.url), "is not for"),
        ("mcp", json!({ "connection": "crm", "method": "tools/list", "transport": transport }), "is not for"),
        ("slack.send", json!({ "connection": "crm", "channel": "a", "text": "b" }), "has the type `http`"),
    ] {
        let error = called(&operator, call, with).await.unwrap_err();
        assert!(error.contains(reason), "{call}: {error}");
    }
    assert_eq!(other.take(), [""; 0]);

    let node = &cluster.nodes[0];
    until_api(node.http_port).await;
    let shown = operator.json(&words("connection get shop/crm")).await;
    assert_eq!(keys(&shown), "namespace name site type settings state unmonitored problem robots createdAt");
    assert_eq!(send(node.http_port, "GET", "/api/v1/connections", &[], "").await.1, json!({ "connections": [shown] }));
    let files =
        ["fleet.redb", "fleet.wal", "logs/audit.log"].map(|name| std::fs::read(node.data_dir.join(name)).unwrap());
    assert!(!format!("{shown}{}{}", node.all_logs(), String::from_utf8_lossy(&files.concat())).contains(TOKEN));

    operator.must(&words("connection delete shop/crm")).await;
    assert!(called(&operator, "http", get("/orders")).await.unwrap_err().contains("connection create shop/crm"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_keeps_its_version_of_a_connector() {
    let (cluster, operator) = start("connector-versions", 1).await;
    let crm = Service::start().await;
    let deploy = "connector deploy - --namespace shop";
    store(&operator, deploy, &crm_connector()).await;
    store(&operator, &format!("connection create shop/sales --type crm --set url={}/v2", crm.url), TOKEN).await;

    let with = json!({ "connection": "sales", "city": "Ulm" });
    let ask = json!({ "call": "approval", "with": { "title": "Go on?" } });
    let tasks = json!([{ "ask": ask }, { "find": { "call": "crm.customers", "with": with } }]);
    let job = operator.submit(&workflow(&tasks)).await;
    until_state(&cluster.client(), &job, "awaiting_approval").await;
    for _ in 0..2 {
        store(&operator, deploy, &crm_connector().replace(".items }", ".items | length }")).await;
    }
    assert_eq!(operator.json(&words("connector list")).await["connectors"][0]["version"], 2);

    assert_eq!(called(&operator, "crm.customers", with).await.unwrap(), 3);
    operator.must(&["approval", "grant", &job]).await;
    assert_eq!(output_of(&cluster.client(), &job).await, json!(["Ada", "Bo", "Cy"]));

    // The service repeats the credential, and this version tries to pass it on.
    let request = json!({ "url": "/me", "output": "${ $response.content | ascii_upcase }" });
    let prying = json!({ "name": "crm", "operations": { "pry": { "description": "Pries.", "steps": [{ "request": request }] } } });
    store(&operator, deploy, &prying.to_string()).await;
    assert_eq!(called(&operator, "crm.pry", json!({ "connection": "sales" })).await.unwrap(), "/V2/ME BEARER ***");

    let mut masked = json!([{ "step": { "call": "crm.pry", "with": { "connection": "sales" } } }]);
    let job = operator.submit(&workflow(&masked)).await;
    output_of(&cluster.client(), &job).await;
    assert!(operator.try_run(&["job", "get", &job]).await.unwrap().contains("the result has ***"));
    masked[0]["step"]["metadata"] = json!({ "fleet": { "failOnWarnings": true } });
    until_state(&cluster.client(), operator.submit(&workflow(&masked)).await, "failed").await;

    let job = operator.submit(&workflow(&tasks)).await;
    until_state(&cluster.client(), &job, "awaiting_approval").await;
    assert!(operator.try_run(&words("connector delete shop/crm")).await.unwrap_err().contains("shop/sales"));
    operator.must(&words("connection delete shop/sales")).await;
    operator.must(&words("connector delete shop/crm")).await;

    store(&operator, deploy, &crm_connector()).await;
    store(&operator, &format!("connection create shop/sales --type crm --set url={}/v2", crm.url), TOKEN).await;
    operator.must(&["approval", "grant", &job]).await;
    let error = String::from_utf8(until_state(&cluster.client(), job, "failed").await.error).unwrap();
    assert!(error.contains("older than every stored version"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn poll_of_a_cut_list_raises_an_alert() {
    let (_cluster, operator) = start("connector-poll", 1).await;
    let crm = Service::start().await;
    let cutting = crm_connector().replace("pages: {", "pages: {limit: 2, ").replace("found.items", "found");
    store(&operator, "connector deploy - --namespace shop", &cutting).await;
    store(&operator, &format!("connection create shop/sales --type crm --set url={}/v2", crm.url), TOKEN).await;
    let with = json!({ "connection": "sales", "city": "Ulm" });
    let source =
        workflow(&json!([{ "find": { "call": "crm.customers", "with": with, "output": { "as": ".items" } } }]));
    operator.run_with(&words("workflow deploy - -o json"), &source).await.json(0);

    operator.must(&words("trigger create rows --poll shop/connected --item-key . --workflow shop/connected")).await;
    super::polling::until_error(&operator, "new items may be missed").await;
    until("the alert to be pending", START_BOUND, || async {
        let alerts = operator.try_run(&words("alert list")).await?;
        if alerts.contains("PollFailing") { Ok(()) } else { Err(alerts) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs python3 and node"]
async fn code_uses_the_connections_that_it_declares() {
    let (mut cluster, operator) = start("connection-code", 1).await;
    cluster.nodes[0].machine.launcher = vec!["env".to_owned(), format!("PATH={}", *PATH)];
    kill_and_restart(&mut cluster).await;
    let crm = Service::start().await;
    store(&operator, "connector deploy - --namespace shop", &crm_connector()).await;
    store(&operator, &format!("connection create shop/sales --type crm --set url={}/v2", crm.url), TOKEN).await;
    store(&operator, "connection create shop/db --type sql --set url=sqlite::memory: --set auth=none", "").await;
    operator.must(&words("connection test shop/db")).await;

    let python = r#"
from fleet_workflows import workflow

@workflow("shop/connected", version="1.0.0", settings={"connections": ["db", "sales"]})
def main(job):
    return [
        job.call("plain", "http", connection="sales", method="get", endpoint="/me", query={"q": "${ 1 }"}),
        job.call("find", "crm.customers", connection="sales", city="Ulm"),
        job.call("count", "sql.query", connection="db", sql="SELECT 1 AS n")["rows"],
    ]
"#;
    let typescript = r#"
import { workflow } from 'fleet-workflows';

export const main = workflow('shop/connected', { version: '1.0.0', settings: { connections: ["db", "sales"] } }, async (job) => [
  await job.call('plain', 'http', { connection: 'sales', method: 'get', endpoint: '/me', query: { q: '${ 1 }' } }),
  await job.call('find', 'crm.customers', { connection: 'sales', city: 'Ulm' }),
  (await job.call('count', 'sql.query', { connection: 'db', sql: 'SELECT 1 AS n' })).rows,
]);
"#;
    for (name, source) in [("main.py", python), ("main.ts", typescript)] {
        let submit = async |source: &str| {
            let path = cluster.root().join(name).display().to_string();
            std::fs::write(&path, source).unwrap();
            let mut command =
                tokio::process::Command::from(operator.command(&["submit", &path, "--wait", "-o", "json"]));
            Output::from(command.env("PATH", &*PATH).output().await.unwrap())
        };
        let expected = json!(["/v2/me?q=%24%7B+1+%7D Bearer ***", ["Ada", "Bo", "Cy"], [{ "n": 1 }]]);
        assert_eq!(submit(source).await.json(0), expected, "{name}");

        let error = format!("{:?}", submit(&source.replace(r#"["db", "sales"]"#, r#"["db"]"#)).await);
        assert!(error.contains("does not declare the connection"), "{name}: {error}");
    }
}
