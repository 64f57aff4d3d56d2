//! Random and damaged bytes at every port of a node: gossip, TLS (before, during and after the handshake), HTTP, and
//! every gRPC method of clients and nodes. The process must survive, respond and still run a job. The bytes follow from
//! the seed of the run (`harness::seed`).

mod methods;
mod ports;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, submit, until_state};
use crate::harness::seed::{Random, seed, sized};
use crate::harness::{raw, wait, workflows};

/// Checks that the node runs, has not panicked and becomes healthy.
async fn assert_healthy(cluster: &mut Cluster, after: &str) {
    let node = &mut cluster.nodes[0];
    assert!(node.is_running(), "after {after} the process has ended:\n{}", node.log_tail());
    let panics: Vec<String> = node.log().lines().filter(|line| line.contains("panicked")).map(str::to_owned).collect();
    assert!(panics.is_empty(), "after {after}: {panics:#?}");
    let port = node.http_port;
    wait::until(&format!("a healthy node after {after}"), JOB_BOUND, || async move {
        let (code, text) = raw::http_get(port, "/health").await?;
        if code == 200 && text.contains("\"healthy\"") { Ok(()) } else { Err(format!("{code} {text}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: damages the messages of every method"]
async fn random_bytes_at_every_port_leave_the_node_healthy() {
    let mut cluster = Cluster::start("random-bytes", 1, 2).await;
    let (seed, throws) = (seed(), sized(60, 500, 10_000));
    let random = |port: u64| Random::new(seed.wrapping_add(port));
    ports::gossip(&cluster, &mut random(1), throws * 10).await;
    assert_healthy(&mut cluster, "packets at the gossip port").await;
    ports::tls(&cluster, &mut random(2), throws).await;
    assert_healthy(&mut cluster, "bytes at the TLS port").await;
    ports::inside_tls(&cluster, &mut random(3), throws).await;
    assert_healthy(&mut cluster, "bytes inside TLS").await;
    ports::http(&cluster, &mut random(4), throws).await;
    assert_healthy(&mut cluster, "bytes at the HTTP port").await;
    methods::of_clients(&cluster, &mut random(5), throws / 3).await;
    assert_healthy(&mut cluster, "messages to the methods of clients").await;
    methods::of_nodes(&cluster, &mut random(6), throws / 3).await;
    assert_healthy(&mut cluster, "messages to the methods of nodes").await;
    let client = cluster.client();
    let job = submit(&client, workflows::set_only()).await;
    until_state(&client, job, "completed").await;
}
