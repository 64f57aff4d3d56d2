//! Nodes that are slow, not lost. A recorder outside the fleet counts the calls.

use std::time::Duration;

use fleet_core::timing::Timing;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;
use crate::harness::workflows::{calls, document};

/// A stall that outlasts a lease without patience.
const STALL: Duration = Timing::LAN.robot_lease.saturating_add(Duration::from_millis(600));

/// Stops all nodes of `cluster` for a while. The pause is the fault, not a wait for a result.
async fn stall(cluster: &Cluster) {
    cluster.nodes.iter().for_each(|node| node.freeze());
    tokio::time::sleep(STALL).await;
    cluster.nodes.iter().for_each(|node| node.thaw());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_node_loses_no_lease_to_itself() {
    let cluster = Cluster::start("patience-alone", 1, 2).await;
    let (operator, recorder) = (Operator::at(cluster.nodes[0].endpoint()), Recorder::start().await);
    let (started, released) = (cluster.root().join("started"), cluster.root().join("released"));
    let script = format!("echo >> {}; until [ -e {} ]; do sleep 0.1; done", started.display(), released.display());
    let shell = document("shell", &serde_json::json!([{ "run": { "run": { "shell": { "command": script } } } }]));
    let jobs = [operator.submit(&shell).await, operator.submit(&calls(&recorder.url(), "pay", 1, 5_000)).await];
    recorder.until_requested("pay0").await;
    until("the command", JOB_BOUND, || async { std::fs::metadata(&started).map_err(|error| error.to_string()) }).await;

    stall(&cluster).await;
    std::fs::write(released, "").expect("the directory is writable");
    for job in &jobs {
        assert_eq!(until_state(&cluster.client(), job, "completed").await.attempt, 1);
    }
    assert_eq!(recorder.requests().len(), 1);
    assert_eq!(std::fs::read_to_string(started).expect("it exists"), "\n", "the command ran once");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn patient_site_keeps_its_jobs_through_a_stall() {
    let cluster = Cluster::start("patience-stall", 3, 1).await;
    let (operator, recorder) = (Operator::at(cluster.nodes[0].endpoint()), Recorder::start().await);
    operator.until_accepted(&words("site patience 10")).await;
    assert_eq!(operator.json(&words("site patience 10")).await["leaseMs"], 20_000);
    assert_eq!(operator.run(&words("site patience 31")).await.code, Some(2));

    // Each robot has had several heartbeats with the longer lease when the second call begins.
    let mut jobs = Vec::new();
    for prefix in ["a", "b", "c"] {
        jobs.push(operator.submit(&calls(&recorder.url(), prefix, 2, 2_000)).await);
    }
    recorder.until_requested("c1").await;
    stall(&cluster).await;

    for job in &jobs {
        assert_eq!(until_state(&cluster.client(), job, "completed").await.attempt, 1);
    }
    assert_eq!(recorder.requests().len(), 6, "no call is repeated");
}
