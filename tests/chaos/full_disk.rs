//! Really full disks: the disk with the logs of one node, and the disk with everything of another one.

use serde_json::json;

use crate::chaos::disk::Disk;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, get_json};
use crate::harness::wait::until;
use crate::harness::{jobs, workflows};

/// Checks that jobs complete meanwhile, that operators see both disks, and that the warnings end by themselves.
pub(crate) async fn check_that_jobs_continue_with_warnings() {
    let (logs, data) = (Disk::new(), Disk::new());
    let mut cluster = Cluster::new("chaos-full-disk", 2);
    let config = cluster.write_config(&json!({ "log": { "dir": logs.data() } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    cluster.add_node(&[]).await;
    std::os::unix::fs::symlink(data.data(), cluster.root().join("node-3")).expect("the directory is writable");
    // Only the disk decides about its health, however busy this machine is.
    let config = cluster
        .write_config("{store: {reserve-bytes: 16777216}, health: {memory: {warning: 100}, cpu: {warning: 100}}}");
    cluster.add_node(&["--config", &config]).await;
    cluster.wait_for_voters(3).await;
    let (operator, client) = (Operator::at(cluster.nodes[0].endpoint()), cluster.client_of(&[0, 1]));

    logs.fill();
    data.fill();
    for _ in 0..20 {
        jobs::output_of(&client, jobs::submit(&client, workflows::set_only()).await).await;
    }
    let until_logs = async |wanted: &str, unwanted: &str| {
        until(wanted, START_BOUND, || async {
            let output = operator.run(&["logs", "--node", "node-1"]).await;
            let all = output.stdout + &output.stderr;
            if all.contains(wanted) && !all.contains(unwanted) { Ok(()) } else { Err(all) }
        })
        .await;
    };
    let until_health = async |wanted: &str| {
        until(wanted, START_BOUND, || async {
            let (_, health) = get_json(cluster.nodes[2].http_port, "/health").await?;
            if health["status"] == wanted { Ok(()) } else { Err(health.to_string()) }
        })
        .await;
    };
    until_logs("the disk has 0 MiB free", "works again").await;
    until_health("unhealthy").await;

    logs.free();
    data.free();
    until_logs("works again", "Warning of node").await;
    until_health("healthy").await;
}
