//! The link between two sites: dialled by the side that can, used by both, restored by a new leader, and reported while
//! it is down.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use tokio::net::{TcpSocket, UdpSocket};

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::jobs::{submit, until_job};
use crate::harness::{wait, workflows};

/// For a busy machine; not a measurement.
const BOUND: Duration = Duration::from_secs(60);

/// The nodes of `site` as `client` lists them.
async fn names(client: &FleetConnection, site: &str) -> Result<Vec<String>, fleet_core::Error> {
    let nodes = client.at_site(site).expect("it is a name").list_nodes(v1::ListNodesRequest {}).await?.nodes;
    Ok(nodes.into_iter().map(|node| node.name).collect())
}

/// Waits until the node at `index` lists `expected` as the nodes of `site`.
async fn until_listed(cluster: &Cluster, index: usize, site: &str, expected: &[&str]) {
    let client = cluster.client_of(&[index]);
    wait::until(&format!("node {index} to list site {site}"), BOUND, || {
        let client = client.clone();
        async move {
            match names(&client, site).await {
                Ok(names) if names == expected => Ok(()),
                other => Err(format!("{other:?}")),
            }
        }
    })
    .await;
}

/// Waits until the node at `index` reports `site` as unreachable, and returns its message.
async fn until_unreachable(cluster: &Cluster, index: usize, site: &str) -> String {
    let client = cluster.client_of(&[index]);
    wait::until(&format!("node {index} to miss site {site}"), BOUND, || {
        let client = client.clone();
        async move {
            match names(&client, site).await {
                Err(error) if error.kind == ErrorKind::Unavailable && error.message.contains("last contact") => {
                    Ok(error.message)
                }
                other => Err(format!("{other:?}")),
            }
        }
    })
    .await
}

/// Waits until the node at `index` reports `expected` for its link to the plant, with `needles` in the details.
async fn until_diagnosed(cluster: &Cluster, index: usize, expected: &str, needles: &[&str]) -> v1::Check {
    let client = cluster.client_of(&[index]);
    wait::until(&format!("doctor of node {index} to report {expected} with {needles:?}"), BOUND, || {
        let client = client.clone();
        async move {
            let request = v1::RunDoctorRequest { local_only: true };
            let checks = client.run_doctor(request).await.map_err(|error| error.to_string())?.checks;
            let found = checks.into_iter().find(|check| check.name == "link to plant");
            let is_it = |check: &v1::Check| {
                check.result == expected && needles.iter().all(|needle| check.detail.contains(needle))
            };
            found.clone().filter(is_it).ok_or(format!("{found:?}"))
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: two sites"]
async fn outbound_link_carries_requests_in_both_directions() {
    let mut cluster = Cluster::start("link-out", 1, 4).await;
    // The plant advertises an address that this test keeps closed. So all requests to the plant use its own link.
    let closed = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let tcp = TcpSocket::new_v4().expect("a socket can be made");
    tcp.bind(closed).expect("the port is free");
    let _udp = UdpSocket::bind(closed).await.expect("the port is free");
    let plant = cluster.add_node(&["--site", "plant", "--advertise", &closed.to_string()]).await;
    until_listed(&cluster, 0, "plant", &["node-2"]).await;
    until_listed(&cluster, plant, "default", &["node-1"]).await;

    let job = submit(&cluster.client_of(&[plant]), workflows::set_only()).await;
    let from_first = cluster.client_of(&[0]).at_site("plant").expect("it is a name");
    let seen = until_job(&from_first, &job, "ended", |job| job.ended_ms > 0).await;
    assert_eq!((seen.state.as_str(), seen.site.as_str()), ("completed", "plant"));
    until_diagnosed(&cluster, 0, "ok", &["dialled from there", "round trip", "its clock is at", "catalogs compared"])
        .await;
    let refusal = from_first.create_token(v1::CreateTokenRequest::default()).await.expect_err("not for another site");
    assert_eq!(refusal.kind, ErrorKind::Unsupported);

    cluster.nodes[plant].kill();
    let message = until_unreachable(&cluster, 0, "plant").await;
    assert!(message.contains("no link to site plant; last contact"), "{message}");
    let check =
        until_diagnosed(&cluster, 0, "warn", &["no link, last contact", &format!("{closed} was dialled")]).await;
    let next_step = format!("Open TCP from this node to {closed}, or from a node there to");
    assert!(check.next_step.contains(&next_step), "{check:?}");
    // The last contact is also known after a restart.
    cluster.nodes[0].terminate(BOUND).await;
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    until_unreachable(&cluster, 0, "plant").await;
    cluster.start_node(plant);
    cluster.wait_until_serving(plant).await;
    until_listed(&cluster, 0, "plant", &["node-2"]).await;
    until_listed(&cluster, plant, "default", &["node-1"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_leader_restores_the_link_for_all_nodes() {
    let mut cluster = Cluster::start("link-leader", 1, 4).await;
    let mut plant = Vec::new();
    for _ in 0..3 {
        plant.push(cluster.add_node(&["--site", "plant"]).await);
    }
    cluster.wait_for_voters_at(&plant, 3).await;
    let all = ["node-2", "node-3", "node-4"];
    until_listed(&cluster, 0, "plant", &all).await;
    for index in &plant {
        until_listed(&cluster, *index, "default", &["node-1"]).await;
    }
    let leader = cluster.leader(&plant).await;
    cluster.nodes[leader].kill();
    plant.retain(|index| *index != leader);
    cluster.leader(&plant).await;
    for index in &plant {
        until_listed(&cluster, *index, "default", &["node-1"]).await;
    }
    until_listed(&cluster, 0, "plant", &all).await;
}
