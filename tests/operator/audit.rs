//! The audit log has the calls from a time without a leader.

use serde_json::json;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_without_a_leader_survives_its_node() {
    let mut cluster = Cluster::start("op-audit", 2, 1).await;
    let operator = Operator::at(cluster.nodes[1].endpoint());
    let file = cluster.root().join("workflow.json");
    std::fs::write(&file, workflows::set_only()).expect("the directory is writable");

    // The first node is the only voter. A deployment needs no leader.
    cluster.nodes[0].kill();
    operator.must(&["workflow", "deploy", &file.display().to_string()]).await;

    for marker in ["first", "second"] {
        cluster.nodes.iter_mut().for_each(|node| node.kill());
        (0..2).for_each(|node| cluster.start_node(node));
        cluster.wait_until_serving(1).await;
        operator.until_accepted(&["queue", "create", marker]).await;

        // A node sends its entries in order, so the deployment is not behind the marker.
        let deployments = until("the entry of the marker", START_BOUND, || async {
            let log = operator.json(&words("audit list")).await;
            let entries = log["entries"].as_array().expect("a list");
            let deployments = entries.iter().filter(|entry| entry["action"] == "workflow.deploy");
            let outcomes: Vec<_> = deployments.map(|entry| entry["outcome"].clone()).collect();
            if entries.iter().any(|entry| entry["object"] == marker) { Ok(outcomes) } else { Err(log.to_string()) }
        })
        .await;
        assert_eq!(deployments, [json!("ok")], "after the {marker} restart");
    }
}
