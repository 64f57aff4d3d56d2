//! Operations that wait for, check, restart and isolate a node.

use std::time::Duration;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient;
use futures_util::{StreamExt, stream};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::time::Instant;

use super::views::{Finding, NamedNode, Store, Stores, VerifiedNode};
use crate::Nothing;
use crate::calls::Calls;
use crate::members::nodes::Which;

/// Interval between two looks at a node.
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The default wait for the jobs of a node.
const WAIT_DEFAULT: Duration = Duration::from_secs(60);
/// Longest wait.
const WAIT_MAX: Duration = Duration::from_secs(24 * 3_600);
/// Nodes that are called concurrently.
const CALLED_AT_ONCE_MAX: usize = 16;

/// Repeats `look` for `patience` while it fails with an error that may pass.
async fn until_ok<Res, Look: Future<Output = Result<Res, Error>>>(
    patience: Duration,
    look: impl Fn() -> Look,
) -> Result<Res, Error> {
    let until = Instant::now() + patience.min(WAIT_MAX);
    let may_pass = |error: &Error| error.kind.is_retryable() || error.kind == ErrorKind::FailedPrecondition;
    loop {
        match look().await {
            Err(error) if may_pass(&error) && Instant::now() < until => {}
            result => return result,
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Wait {
    /// Name or id of the node.
    pub node: String,
    /// Fail if it still runs jobs after this time, milliseconds. The default is a minute.
    pub timeout_ms: Option<u64>,
}

pub(super) async fn wait(calls: Calls, wait: Wait) -> Result<NamedNode, Error> {
    until_ok(wait.timeout_ms.map_or(WAIT_DEFAULT, Duration::from_millis), || idle(&calls, &wait.node)).await
}

async fn idle(calls: &Calls, node: &str) -> Result<NamedNode, Error> {
    let v1::NodeLoad { node, jobs, replicas, staying } =
        calls.fleet(MaintenanceClient::get_node_load, v1::NamedNode { node: node.to_owned() }).await?;
    if jobs == 0 && replicas == 0 {
        return Ok(NamedNode { node, warnings: staying });
    }
    if jobs == 0 {
        return Err(Error::new(
            ErrorKind::DeadlineExceeded,
            format!("replicas of services are still leaving node {node}"),
        )
        .with_next_step("Wait longer, or look for the reason with `fleetctl service list`."));
    }
    let message = format!("node {node} still runs {jobs} job{}", if jobs == 1 { "" } else { "s" });
    Err(Error::new(ErrorKind::DeadlineExceeded, message).with_next_step(format!(
        "Wait longer, or interrupt their steps with `fleetctl node drain {node} --deadline 0s`."
    )))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Verify {
    /// Name or id of the node.
    pub node: String,
    /// Repeat failed checks for this time, milliseconds. The default is to check once.
    #[serde(default)]
    pub timeout_ms: u64,
}

pub(super) async fn verify(calls: Calls, verify: Verify) -> Result<VerifiedNode, Error> {
    until_ok(Duration::from_millis(verify.timeout_ms), || ready(&calls, &verify.node)).await
}

async fn ready(calls: &Calls, node: &str) -> Result<VerifiedNode, Error> {
    let checks = calls.fleet(MaintenanceClient::get_node_checks, v1::NamedNode { node: node.to_owned() }).await?.checks;
    let failed = checks.iter().filter(|check| check.result == "fail");
    let findings: Vec<String> = failed.map(|check| format!("{}: {}", check.name, check.detail)).collect();
    if findings.is_empty() {
        return Ok(VerifiedNode { node: node.to_owned(), checks: checks.into_iter().map(Finding::from).collect() });
    }
    Err(Error::new(ErrorKind::FailedPrecondition, format!("node {node} is not ready: {}", findings.join("; ")))
        .with_next_step("Read the node's log, and run `fleetctl doctor`."))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Restart {
    /// Name or id of the node.
    pub node: String,
    /// Restart it even if the site is then unavailable until the node is back.
    #[serde(default)]
    pub force: bool,
    /// Restart only the process that runs its replicas and its balancer. Drain the node first.
    #[serde(default)]
    pub services: bool,
}

pub(super) async fn restart(calls: Calls, restart: Restart) -> Result<NamedNode, Error> {
    begin_restart(&calls, restart, false).await
}

pub(super) async fn compact(calls: Calls, restart: Restart) -> Result<NamedNode, Error> {
    begin_restart(&calls, restart, true).await
}

/// It does not wait: the caller may be a job on that node, which would run again and repeat the restart.
async fn begin_restart(
    calls: &Calls,
    Restart { node, force, services }: Restart,
    compact: bool,
) -> Result<NamedNode, Error> {
    if services && compact {
        return Err(Error::new(ErrorKind::InvalidInput, "a compaction restarts the node itself, and not its services"));
    }

    let process = calls.fleet(MaintenanceClient::get_node_process, v1::NamedNode { node: node.clone() }).await?;
    let request =
        v1::RestartNodeRequest { node, started_ms: process.started_ms, force: force || services, compact, services };
    Ok(NamedNode { node: calls.fleet(MaintenanceClient::restart_node, request).await?.node, warnings: Vec::new() })
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Stop {
    /// Name or id of the node.
    pub node: String,
    /// Stop it even if the site is then unavailable until the node is back.
    #[serde(default)]
    pub force: bool,
}

pub(super) async fn stop(calls: Calls, Stop { node, force }: Stop) -> Result<NamedNode, Error> {
    let process = calls.fleet(MaintenanceClient::get_node_process, v1::NamedNode { node: node.clone() }).await?;
    let request =
        v1::RestartNodeRequest { node, started_ms: process.started_ms, force, compact: false, services: false };
    Ok(NamedNode { node: calls.fleet(MaintenanceClient::stop_node, request).await?.node, warnings: Vec::new() })
}

pub(super) async fn isolate(calls: Calls, Which { node }: Which) -> Result<NamedNode, Error> {
    let isolated = calls.fleet(MaintenanceClient::isolate_node, v1::NamedNode { node }).await?;
    Ok(NamedNode { node: isolated.node, warnings: Vec::new() })
}

pub(super) async fn stores(calls: Calls, _: Nothing) -> Result<Stores, Error> {
    let nodes = calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?.nodes;
    let reading: Vec<_> = nodes.into_iter().map(|node| store_of(&calls, node.name)).collect();
    Ok(Stores { nodes: stream::iter(reading).buffered(CALLED_AT_ONCE_MAX).collect().await })
}

async fn store_of(calls: &Calls, node: String) -> Store {
    match calls.fleet_once(MaintenanceClient::get_node_process, v1::NamedNode { node: node.clone() }).await {
        Ok(process) => Store::from(process),
        Err(error) => Store { node, error: Some(error.message), ..Store::default() },
    }
}
