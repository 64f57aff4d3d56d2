//! Jobs, calls and deployments between sites that have no link to each other.

use fleet_protocol::pb::v1;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::{JOB_BOUND, output_at};
use crate::harness::tool::Operator;
use crate::harness::wait::until;
use crate::harness::workflows::set_only;

/// Waits until the node at `index` lists `site` in `state`, and behind `hub`.
async fn until_shown(cluster: &Cluster, index: usize, site: &str, state: &str, hub: &str) {
    let client = cluster.client_of(&[index]);
    until(&format!("node {index} to see {site} as {state} through `{hub}`"), 2 * JOB_BOUND, || async {
        let sites = client.list_sites(v1::ListSitesRequest {}).await.map_err(|error| error.to_string())?.sites;
        let is_shown = sites.iter().any(|other| other.name == site && other.state == state && other.through == hub);
        if is_shown { Ok(()) } else { Err(format!("{sites:?}")) }
    })
    .await;
}

/// Founds a site that advertises a port without a listener, as behind a firewall.
async fn add_shop(cluster: &mut Cluster, site: &str) -> usize {
    let closed = format!("127.0.0.{}:1", cluster.nodes.len() + 1);
    cluster.add_node(&["--site", site, "--advertise", &closed]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sites_that_only_dial_out_exchange_jobs() {
    let mut cluster = Cluster::start("hubs-shops", 1, 2).await;
    let east = add_shop(&mut cluster, "east").await;
    let west = add_shop(&mut cluster, "west").await;
    for (from, to) in [(east, "west"), (west, "east")] {
        until_shown(&cluster, from, to, "alive", "default").await;
        output_at(&cluster.client_of(&[from]), to, set_only()).await;
    }
    let at_hub = cluster.client_of(&[0]).list_jobs(v1::ListJobsRequest::default()).await.expect("it responds");
    assert_eq!(at_hub.jobs, []);

    cluster.nodes[west].kill();
    until_shown(&cluster, east, "west", "silent", "").await;
    cluster.start_node(west);
    output_at(&cluster.client_of(&[east]), "west", set_only()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: six sites"]
async fn large_fleet_works_with_and_without_its_hub() {
    let mut cluster = Cluster::start("hubs-large", 3, 2).await;
    let config = cluster.write_config("sites: {hub: false}");
    let east = add_shop(&mut cluster, "east").await;
    add_shop(&mut cluster, "west").await;
    let mill = cluster.add_node(&["--site", "mill", "--config", &config]).await;
    cluster.add_node(&["--site", "mine", "--config", &config]).await;
    cluster.add_node(&["--site", "port", "--config", &config]).await;
    let follower = cluster.add_node(&["--site", "port", "--config", &config]).await;

    // The link from the time when the fleet was small is given up.
    until_shown(&cluster, mill, "mine", "alive", "default").await;
    until_shown(&cluster, follower, "east", "alive", "default").await;
    let operator = |index: usize| Operator::at(cluster.nodes[index].endpoint());
    operator(follower).until_accepted(&["node", "list", "--site", "east"]).await;
    let example = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/examples/hello.yaml");
    operator(east).until_accepted(&["workflow", "deploy", example]).await;
    until("the deployment to arrive", START_BOUND, || async {
        let listed = operator(follower).try_run(&["workflow", "list"]).await?.to_string();
        if listed.contains("hello") { Ok(()) } else { Err(listed) }
    })
    .await;

    output_at(&cluster.client_of(&[east]), "west", set_only()).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    output_at(&cluster.client_of(&[east]), "west", set_only()).await;

    for node in (0..3).filter(|node| *node != leader) {
        cluster.nodes[node].kill();
    }
    until_shown(&cluster, mill, "default", "silent", "").await;
    output_at(&cluster.client_of(&[mill]), "mine", set_only()).await;
}
