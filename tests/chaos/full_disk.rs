//! Really full disks: the disk with the logs of one node, and the disk with everything of another one.

use serde_json::json;

use crate::chaos::disk::Disk;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::Operator;
use crate::harness::wait::until;
use crate::harness::{jobs, raw, workflows};

/// Checks that jobs complete meanwhile, that operators see both disks, and that the warnings end by themselves.
pub(crate) async fn check_that_jobs_continue_with_warnings() {
    let (logs, data) = (Disk::new(), Disk::new());
    let mut cluster = Cluster::new("chaos-full-disk", 2);
    let small = json!({ "reserve-bytes": 16 << 20 });
    let config = cluster.write_config(&json!({ "log": { "dir": logs.data() } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    cluster.add_node(&[]).await;
    std::os::unix::fs::symlink(data.data(), cluster.root().join("node-3")).expect("the directory is writable");
    let config = cluster.write_config(&json!({ "store": small }).to_string());
    cluster.add_node(&["--config", &config]).await;
    cluster.wait_for_voters(3).await;
    let (operator, client) = (Operator::at(cluster.nodes[0].endpoint()), cluster.client_of(&[0, 1]));

    logs.fill();
    data.fill();
    for _ in 0..20 {
        jobs::output_of(&client, jobs::submit(&client, workflows::set_only()).await).await;
    }
    let has_warning_of_logs = async |is_wanted| {
        let notes = operator.run(&["logs", "--node", "node-1"]).await.stderr;
        if notes.contains("the disk has 0 MiB free") == is_wanted { Ok(()) } else { Err(notes) }
    };
    let is_healthy = async |is_wanted| {
        let (_, health) = raw::http_get(cluster.nodes[2].http_port, "/health").await?;
        if health.contains(r#""status":"unhealthy""#) == is_wanted { Err(health) } else { Ok(()) }
    };
    until("a warning about the logs", START_BOUND, || has_warning_of_logs(true)).await;
    until("node-3 to report its disk", START_BOUND, || is_healthy(false)).await;

    logs.free();
    data.free();
    until("the logs to work again", START_BOUND, || has_warning_of_logs(false)).await;
    until("node-3 to work again", START_BOUND, || is_healthy(true)).await;
}
