//! Services on a fleet under test: files with the replica of `replica.rs`, and constant load on them.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::raw::http_get_at;
use super::tool::{Operator, Output};
use super::wait::until;

/// Time limit for a service to reach a state, also after the loss of a node.
pub(crate) const SERVICE_BOUND: Duration = Duration::from_secs(90);

/// A process that responds with `answer`, and whose new versions are not watched. `more` replaces or adds keys.
pub(crate) fn process(answer: &str, more: &Value) -> Value {
    let mut service = json!({
        "command": [env!("CARGO_BIN_EXE_test-replica")],
        "environment": { "ANSWER": answer },
        "deploy": { "update_config": { "monitor": "0s" } },
    });
    merge(&mut service, more);
    service
}

/// The same with `replicas` behind the HTTP port `port`.
pub(crate) fn web(answer: &str, port: u16, replicas: u32, more: &Value) -> Value {
    let check = json!({ "http": "/health", "interval": "200ms" });
    let own = json!({ "ports": [port], "deploy": { "replicas": replicas }, "x-fleet": { "protocol": "http", "check": check } });
    let mut service = process(answer, &own);
    merge(&mut service, more);
    service
}

fn merge(into: &mut Value, more: &Value) {
    match more.as_object().filter(|_| into.is_object()) {
        Some(members) => members.iter().for_each(|(key, value)| merge(&mut into[key], value)),
        None => *into = more.clone(),
    }
}

impl Operator {
    /// Runs `service deploy` with `flags` on the Compose `file`.
    pub(crate) async fn deploy_with(&self, file: &Value, flags: &[&str]) -> Output {
        self.run_with(&[&["service", "deploy", "-"], flags].concat(), format!("{file:#}").as_bytes()).await
    }

    /// Deploys one service, which must work.
    pub(crate) async fn deploy(&self, name: &str, service: &Value) {
        let output = self.deploy_with(&json!({ "services": { name: service } }), &[]).await;
        assert_eq!(output.code, Some(0), "{output:#?}");
    }

    /// Waits until the site accepts services.
    pub(crate) async fn until_services(&self) {
        self.until_accepted(&["breaker", "close", "--all"]).await;
    }

    /// Waits until the service `name` is `what`, and returns it.
    pub(crate) async fn until_service(&self, name: &str, what: &str, is_so: impl Fn(&Value) -> bool) -> Value {
        until(&format!("{name} to be {what}"), SERVICE_BOUND, || async {
            let text = self.try_run(&["service", "get", name, "-o", "json"]).await?;
            Some(serde_json::from_str(&text).expect("it is JSON")).filter(&is_so).ok_or(text)
        })
        .await
    }
}

/// The value of `key` for each replica of `service`, sorted.
pub(crate) fn of_replicas(service: &Value, key: &str) -> Vec<String> {
    let text = |replica: &Value| replica[key].as_str().map_or_else(|| replica[key].to_string(), str::to_owned);
    let mut values: Vec<String> = service["replicas"].as_array().into_iter().flatten().map(text).collect();
    values.sort();
    values
}

/// Whether `service` has exactly its replicas, all healthy and of its version.
pub(crate) fn is_settled(service: &Value) -> bool {
    let versions = of_replicas(service, "version");
    service["problem"].is_null()
        && service["wanted"] == versions.len()
        && versions.iter().all(|one| service["version"] == one.parse::<u64>().unwrap_or(0))
}

/// The body of the response to `GET path`, which must have status 200.
pub(crate) async fn fetch(address: SocketAddr, path: &str) -> Result<String, String> {
    match http_get_at(address, path).await? {
        (200, body) => Ok(body),
        (status, body) => Err(format!("status {status}: {body}")),
    }
}

/// Sends `signal` to a replica that a test has deployed, or to a host of its nodes.
pub(crate) fn signal(process: &str, signal: Signal) {
    kill_process(Pid::from_raw(process.parse().expect("it is an id")).expect("it is not 0"), signal).expect("it runs");
}

/// The id of the host of the node with `data_dir`, if it runs.
pub(crate) fn host_of(data_dir: &Path) -> Option<String> {
    let id = std::fs::read_to_string(data_dir.join("services/host.pid")).ok()?.trim().to_owned();
    let command = std::fs::read_to_string(format!("/proc/{id}/cmdline")).ok()?;
    (!id.is_empty() && command.contains(data_dir.to_str()?)).then_some(id)
}

/// Clients that call one after another, without a pause.
pub(crate) struct Load {
    stops: Arc<AtomicBool>,
    clients: JoinSet<Vec<Result<String, String>>>,
}

impl Load {
    /// Two clients for each of `addresses`. Each request takes 20 ms, so a stopped replica nearly always has one.
    pub(crate) fn start(addresses: &[SocketAddr]) -> Self {
        let (stops, mut clients) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
        for address in addresses.iter().chain(addresses).copied() {
            let stops = Arc::clone(&stops);
            clients.spawn(async move {
                let mut results = Vec::new();
                while !stops.load(Ordering::Relaxed) {
                    results.push(fetch(address, "/wait/20").await);
                    if results.last().is_some_and(Result::is_err) {
                        tokio::time::sleep(Duration::from_millis(20)).await;
                    }
                }
                results
            });
        }
        Self { stops, clients }
    }

    /// Ends it, and returns the answers and the errors.
    pub(crate) async fn stop(self) -> (Vec<String>, Vec<String>) {
        self.stops.store(true, Ordering::Relaxed);
        let results = self.clients.join_all().await.concat();
        (results.iter().flatten().cloned().collect(), results.into_iter().filter_map(Result::err).collect())
    }
}
