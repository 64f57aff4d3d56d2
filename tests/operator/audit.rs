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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_node_keeps_its_last_counts_and_a_killed_one_warns() {
    let mut cluster = Cluster::start("op-audit-counts", 1, 1).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let warning = "the audit log can lack the calls that it counted last";

    for submissions in 1..=3 {
        let submitted = operator.run_with(&["submit", "-", "--wait"], &workflows::set_only()).await;
        assert_eq!(submitted.code, Some(0), "{submitted:?}");
        cluster.nodes[0].terminate(START_BOUND).await;
        cluster.start_node(0);
        cluster.wait_until_serving(0).await;

        until("the count of the submissions", START_BOUND, || async {
            let log = operator.json(&words("audit list")).await;
            let entries = log["entries"].as_array().expect("a list").iter();
            let stored = entries.filter(|entry| entry["action"] == "job.submit" && entry["outcome"] == "ok");
            let count: u64 = stored.map(|entry| entry["count"].as_u64().expect("a count")).sum();
            if count == submissions { Ok(()) } else { Err(log.to_string()) }
        })
        .await;
    }
    assert!(!cluster.nodes[0].all_logs().contains(warning));

    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.nodes[0].until_logged(warning, START_BOUND).await;
}
