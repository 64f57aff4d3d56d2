//! This release beside programs below its floor: the nodes of its own site, the nodes that `fleetctl` calls, and other sites.

use std::path::{Path, PathBuf};

use fleet_core::floors::FLOOR;
use serde_json::json;

use super::upgrade::{Run, STOP_BOUND, upgrade_sites};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{output_of, submit};
use crate::harness::node::binary;
use crate::harness::raw::http_get;
use crate::harness::tool::{Operator, admin, words};
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

const ADVICE: &str =
    "runs a release before 0.5.0. Stop `fleetd` on all nodes of this site, upgrade them, and start them again.";

fn below_floor() -> PathBuf {
    PathBuf::from(std::env::var_os("FLEET_BELOW_FLOOR_FLEETD").expect("it names the fleetd of release 0.4.0"))
}

async fn stop(cluster: &mut Cluster, index: usize) {
    assert_eq!(cluster.nodes[index].terminate(STOP_BOUND).await, Some(0), "{}", cluster.nodes[index].log_tail());
}

fn start(cluster: &mut Cluster, index: usize, program: &Path) {
    cluster.nodes[index].program = program.to_owned();
    cluster.start_node(index);
}

async fn assert_refused(operator: &Operator, line: &str, part: &str) {
    let refusal = operator.try_run(&words(line)).await.expect_err(line);
    assert!(refusal.contains(part), "{line}: {refusal}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_FLOOR_FLEETD"]
async fn node_waits_beside_an_older_one_and_can_go_back() {
    let (old, new) = (below_floor(), binary("fleetd"));
    let mut cluster = Run::start(&old, 3).await.cluster;
    let job = submit(&cluster.client(), set_only()).await;
    let output = output_of(&cluster.client(), &job).await;

    stop(&mut cluster, 2).await;
    start(&mut cluster, 2, &new);
    cluster.nodes[2].until_logged(&format!("Node node-1 {ADVICE}"), START_BOUND).await;
    let (_, health) = http_get(cluster.nodes[2].http_port, "/health").await.expect("the process responds");
    assert!(health.contains(ADVICE), "{health}");

    stop(&mut cluster, 2).await;
    start(&mut cluster, 2, &old);
    cluster.wait_until_serving(2).await;
    cluster.wait_for_voters(3).await;

    // The upgraded nodes start by themselves when the last older one has stopped.
    for index in [2, 1] {
        stop(&mut cluster, index).await;
        start(&mut cluster, index, &new);
        cluster.nodes[index].until_logged(ADVICE, START_BOUND).await;
    }
    stop(&mut cluster, 0).await;
    admin(&cluster, 1).until_accepted(&words("state set shop a 1")).await;
    assert_eq!(output_of(&cluster.client_of(&[1, 2]), &job).await, output);

    // The machine that was down returns with its old program.
    start(&mut cluster, 0, &old);
    let operator = admin(&cluster, 1);
    until("`status` to name the node", START_BOUND, || async {
        let status = operator.run(&["status"]).await.stdout;
        status.contains("get no data or jobs: node-1").then_some(()).ok_or(status)
    })
    .await;
    let endpoints = format!("{},{}", cluster.nodes[0].endpoint(), cluster.nodes[1].endpoint());
    Operator::at(endpoints).with_credential(cluster.credential_file()).must(&words("queue create orders")).await;
    let later = submit(&cluster.client_of(&[1, 2]), set_only()).await;
    assert_eq!(output_of(&cluster.client_of(&[1, 2]), &later).await, output);
    let versions = admin(&cluster, 0).of_release(&old).run(&words("version --all -o json")).await;
    assert!(versions.stdout.contains(&format!("\"gate\": {}", FLOOR - 1)), "it has applied no entry: {versions:?}");

    stop(&mut cluster, 0).await;
    start(&mut cluster, 0, &new);
    admin(&cluster, 0).until_accepted(&words("state get shop a")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_FLOOR_FLEETD"]
async fn node_stops_when_an_older_one_starts_later() {
    let old = below_floor();
    let mut cluster = Run::start(&old, 3).await.cluster;
    for node in &mut cluster.nodes[..3] {
        node.kill();
    }

    start(&mut cluster, 2, &binary("fleetd"));
    until("the node to start", START_BOUND, || admin_status(&cluster, 2)).await;
    start(&mut cluster, 0, &old);
    start(&mut cluster, 1, &old);
    cluster.nodes[2].until_logged(ADVICE, START_BOUND).await;
    admin(&cluster, 0).of_release(&old).until_accepted(&words("queue create orders")).await;
}

async fn admin_status(cluster: &Cluster, index: usize) -> Result<(), String> {
    let status = cluster.client_of(&[index]).get_status(fleet_protocol::pb::v1::GetStatusRequest {}).await;
    status.map(drop).map_err(|error| error.to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_FLOOR_FLEETD"]
async fn older_node_is_refused_by_fleetctl_and_by_a_joiner() {
    let old = below_floor();
    let mut cluster = Run::start(&old, 1).await.cluster;
    let (current, earlier) = (admin(&cluster, 0), admin(&cluster, 0).of_release(&old));
    earlier.until_accepted(&words("role create maker --allow queue.set")).await;
    let key = earlier.create_key("maker", &words("--role maker")).await;

    for operator in [current.clone(), current.with_key(&key)] {
        assert_refused(&operator, "queue create orders", "runs a release before 0.5.0").await;
    }
    assert_eq!(earlier.json(&words("queue list")).await["queues"].as_array().map(Vec::len), Some(1));

    let token = cluster.token(1).await;
    let joiner = cluster.prepare_node(Some(token));
    cluster.start_node(joiner);
    cluster.nodes[joiner].until_logged(ADVICE, START_BOUND).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_FLOOR_FLEETD"]
async fn jobs_go_to_a_site_at_the_floor_of_links_and_back() {
    upgrade_sites(&below_floor(), &["default", "mill", "mine"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs FLEET_BELOW_FLOOR_FLEETD"]
async fn older_site_is_not_administered_from_another_one() {
    let mut cluster = Cluster::start_secured("older-site", 1, 2).await;
    let token = cluster.token_for("mill", 1).await;
    let mill = cluster.prepare_node(Some(token));
    cluster.nodes[mill].extra_arguments = vec!["--site".to_owned(), "mill".to_owned()];
    start(&mut cluster, mill, &below_floor());
    cluster.wait_until_serving(mill).await;

    let operator = admin(&cluster, 0);
    operator.until_accepted(&words("submit docs/examples/hello.yaml --site mill --wait")).await;
    assert_refused(&operator, "queue create orders --site mill", "site mill has a node with a release before 0.5.0")
        .await;
    let versions = operator.json(&words("version --all")).await;
    assert_eq!(versions["nodes"][1]["commandVersion"], json!(FLOOR - 1), "{versions}");
}
