//! `/health`, `/ready` and `/metrics`: the keys and names that probes and dashboards use.

use std::time::Duration;

use crate::harness::cluster::Cluster;
use crate::harness::node::{TestNode, WITHOUT_THRESHOLDS};
use crate::harness::raw::http_get;
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, get_json, keys};
use crate::harness::wait::until;
use crate::harness::workflows;

const BOUND: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn probes_and_dashboards_find_their_keys() {
    let mut cluster = Cluster::new("op-http", 4);
    cluster.add_node(&["--config", WITHOUT_THRESHOLDS]).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    let recorder = Recorder::start().await;
    let health = until("the node to be healthy", BOUND, || async {
        let (status, health) = get_json(port, "/health").await?;
        if (status, &health["status"]) == (200, &"healthy".into()) { Ok(health) } else { Err(health.to_string()) }
    })
    .await;
    assert_eq!(keys(&health), "status database queue robots_online timestamp checks");
    assert_eq!((&health["database"], &health["queue"]), (&"connected".into(), &"active".into()));
    assert_eq!(health["robots_online"], 1);
    assert_eq!(keys(&health["checks"]), "application cpu disk group memory store", "checks are found by name");
    assert_eq!(health["checks"]["store"]["status"], "ok");
    let (status, ready) = get_json(port, "/ready").await.expect("it responds");
    assert_eq!((status, &ready["ready"]), (200, &true.into()));
    assert_eq!(http_get(port, "/nothing").await.expect("it responds").0, 404);

    let done = operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await;
    let id = operator.submit(&workflows::calls(&recorder.url(), "m", 1, 30_000)).await;
    operator.json(&["job", "cancel", &id]).await;
    assert_eq!(done.code, Some(0));
    until("both jobs to be counted", BOUND, || async {
        let (_, metrics) = http_get(port, "/metrics").await?;
        let named = [
            "casare_workflows_total{status=\"success\"} 1",
            "casare_workflows_total{status=\"failed\"} 1",
            "casare_jobs_queue_depth 0",
            "casare_robots_active 1",
            "casare_api_requests_total{",
        ];
        let missing: Vec<_> =
            named.iter().filter(|name| !metrics.lines().any(|line| line.starts_with(**name))).collect();
        if missing.is_empty() { Ok(()) } else { Err(format!("{missing:?} not in\n{metrics}")) }
    })
    .await;
}

/// How often this node has read its store, according to its metrics.
async fn reads(port: u16) -> Result<u64, String> {
    let (_, metrics) = http_get(port, "/metrics").await?;
    let value = metrics.lines().find_map(|line| line.strip_prefix("fleet_store_reads_total "));
    value.and_then(|value| value.parse().ok()).ok_or(format!("no count of reads in\n{metrics}"))
}

/// Waits until `node` has read its store at most twice within two seconds.
async fn until_idle(node: &TestNode) {
    until(&format!("{} to be idle", node.name), BOUND, || async {
        // Each read of the metrics reads the store once, and so does a cleanup once a minute.
        let before = reads(node.http_port).await?;
        tokio::time::sleep(Duration::from_secs(2)).await;
        let read = reads(node.http_port).await? - before;
        if read <= 2 { Ok(()) } else { Err(format!("the store was read {read} times in 2 s")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_node_hardly_reads_its_store() {
    let cluster = Cluster::start("op-rest", 2, 4).await;
    tokio::join!(until_idle(&cluster.nodes[0]), until_idle(&cluster.nodes[1]));
}
