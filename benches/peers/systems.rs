//! Starts each of the compared systems on loopback, and submits its jobs.

use std::path::Path;
use std::process::Command;

use fleet_core::JobId;
use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND, free_port};
use crate::harness::wait::until;
use crate::support::http::Connection;
use crate::support::server::Server;

/// The numbers of steps of the jobs.
pub(crate) const STEPS: [usize; 2] = [1, 5];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    Fleet,
    Restate,
    Temporal,
}

/// A running system with new data. It ends with this value.
pub(crate) struct System {
    /// The port for clients.
    pub(crate) port: u16,
    pub(crate) pids: Vec<u32>,
    _servers: Vec<Server>,
    /// Has the folder for the data, and the node of Fleet.
    _cluster: Cluster,
}

/// Repeats a request until a system that starts accepts it.
async fn post(port: u16, path: &str, body: &serde_json::Value) {
    until(path, START_BOUND, || async {
        Connection::to(port).await.map_err(|error| error.to_string())?.request("POST", path, &body.to_string()).await
    })
    .await;
}

async fn fleet(cluster: &mut Cluster, url: &str) -> u16 {
    let config = cluster.write_config("node: {http-rate: 6000000}\n");
    let node = cluster.add_node(&["--config", &config]).await;
    let port = cluster.nodes[node].http_port;
    for steps in STEPS {
        let call =
            |step| json!({ format!("step{step}"): { "call": "http", "with": { "method": "post", "endpoint": url } } });
        let document =
            json!({ "dsl": "1.0.3", "namespace": "bench", "name": format!("steps{steps}"), "version": "1.0.0" });
        let workflow = json!({ "document": document, "do": (0..steps).map(call).collect::<Vec<_>>() });
        post(port, "/api/v1/workflows", &json!({ "files": [workflow.to_string()] })).await;
    }
    port
}

async fn restate(root: &Path, url: &str) -> (u16, Vec<Server>) {
    let [ingress, admin, own, service] = [(); 4].map(|()| free_port());
    let local = |port: u16| format!("127.0.0.1:{port}");
    let mut server = Command::new("restate-server");
    server.args(["--bind-ip", "127.0.0.1", "--listen-mode", "tcp", "--base-dir"]).arg(root.join("restate")).envs([
        ("RESTATE_BIND_PORT", own.to_string().as_str()),
        ("RESTATE_INGRESS__BIND_ADDRESS", &local(ingress)),
        ("RESTATE_ADMIN__BIND_ADDRESS", &local(admin)),
        // Faster on two cores than the default of 24.
        ("RESTATE_DEFAULT_NUM_PARTITIONS", "2"),
        ("RESTATE_DISABLE_TELEMETRY", "true"),
        ("RESTATE_LOG_FILTER", "warn"),
    ]);
    let servers =
        vec![Server::start(&mut server), Server::start(Command::new("restate-steps").args([&local(service), url]))];
    post(admin, "/deployments", &json!({ "uri": format!("http://{}", local(service)) })).await;
    (ingress, servers)
}

async fn temporal(root: &Path, url: &str) -> (u16, Vec<Server>) {
    let [http, grpc] = [(); 2].map(|()| free_port());
    let mut server = Command::new("temporal");
    server.args(["server", "start-dev", "--headless", "--log-level", "error", "--ip", "127.0.0.1"]);
    server
        .args(["--port", &grpc.to_string(), "--http-port", &http.to_string(), "--db-filename"])
        .arg(root.join("temporal.db"));
    let server = Server::start(&mut server);
    until("Temporal", START_BOUND, || async {
        Connection::to(http).await.map_err(|error| error.to_string())?.request("GET", TEMPORAL_NAMESPACE, "").await
    })
    .await;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/benches/peers/temporal_steps.py");
    (http, vec![Server::start(Command::new("python3").args([script, &format!("127.0.0.1:{grpc}"), url])), server])
}

const TEMPORAL_NAMESPACE: &str = "/api/v1/namespaces/default";

impl Kind {
    /// Starts the system. Its jobs call `url`.
    pub(crate) async fn start(self, url: &str) -> System {
        let mut cluster = Cluster::new("bench-peers", 128);
        let (port, servers) = match self {
            Self::Fleet => (fleet(&mut cluster, url).await, Vec::new()),
            Self::Restate => restate(cluster.root(), url).await,
            Self::Temporal => temporal(cluster.root(), url).await,
        };
        until("the first job", START_BOUND, || async {
            self.submit(&mut Connection::to(port).await.map_err(|error| error.to_string())?, 1, true).await
        })
        .await;
        let pids = cluster.nodes.iter().map(|node| node.pid()).chain(servers.iter().map(Server::pid)).collect();
        System { port, pids, _servers: servers, _cluster: cluster }
    }

    /// Submits a job with `steps`. If the client `waits`, returns when the job has completed.
    pub(crate) async fn submit(self, client: &mut Connection, steps: usize, waits: bool) -> Result<(), String> {
        let response = match self {
            Self::Fleet => {
                let body = format!(r#"{{"workflow":"bench/steps{steps}","wait":{waits}}}"#);
                client.request("POST", "/api/v1/jobs", &body).await?
            }
            Self::Restate => {
                client
                    .request("POST", if waits { "/Bench/steps" } else { "/Bench/steps/send" }, &steps.to_string())
                    .await?
            }
            Self::Temporal => {
                let path = format!("{TEMPORAL_NAMESPACE}/workflows/{}", JobId::generate());
                let body =
                    json!({ "workflowType": { "name": "steps" }, "taskQueue": { "name": "bench" }, "input": [steps] });
                client.request("POST", &path, &body.to_string()).await?;
                let mut response = String::new();
                let end = "history?waitNewEvent=true&historyEventFilterType=HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT";
                while waits && !response.contains("EVENT_TYPE_") {
                    response = client.request("GET", &format!("{path}/{end}"), "").await?;
                }
                response
            }
        };
        let word = if self == Self::Temporal { "EXECUTION_COMPLETED" } else { r#""completed""# };
        if !waits || response.contains(word) { Ok(()) } else { Err(response) }
    }
}
