//! All machines of a fleet received new addresses while they were off: one seed reconnects the nodes.

use std::time::Duration;

use fleet_protocol::pb::v1;

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::history::History;
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::wait;

const BOUND: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fleet_with_new_addresses_reconnects_through_one_seed() {
    let mut cluster = Cluster::start("new-addresses", 3, 4).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    cluster.nodes.iter_mut().for_each(|node| {
        node.kill();
        node.port = free_port();
    });
    cluster.start_node_with_seeds(0, &[]);
    let alone = cluster.client_of(&[0]);
    wait::until("doctor to name the cause", BOUND, || {
        let alone = alone.clone();
        async move {
            let request = v1::RunDoctorRequest { local_only: true };
            let checks = alone.run_doctor(request).await.map_err(|error| error.to_string())?.checks;
            let check = checks.iter().find(|check| check.name == "addresses" && check.result == "fail");
            check.map(drop).ok_or_else(|| format!("{checks:?}"))
        }
    })
    .await;

    cluster.start_node_with_seeds(1, &[0]);
    cluster.start_node_with_seeds(2, &[0]);
    cluster.leader(&[0, 1, 2]).await;
    history.submit_calls(&cluster.client_of(&[2]), &recorder, "moved", 1, 0).await;
    finish_and_judge(&cluster, &history, &recorder, BOUND).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sites_with_new_addresses_reconnect_through_one_seed() {
    let mut cluster = Cluster::start("new-site-addresses", 1, 4).await;
    cluster.add_node(&["--site", "plant"]).await;
    until_linked(&cluster).await;
    cluster.nodes.iter_mut().for_each(|node| {
        node.kill();
        node.port = free_port();
    });
    cluster.start_node_with_seeds(0, &[]);
    cluster.start_node_with_seeds(1, &[0]);
    until_linked(&cluster).await;
}

/// Waits until both nodes report a link to the other one's site.
async fn until_linked(cluster: &Cluster) {
    for node in [0, 1] {
        let client = cluster.client_of(&[node]);
        wait::until("a link between the sites", BOUND, || {
            let client = client.clone();
            async move {
                let status = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?;
                let is_linked = status.other_sites.iter().any(|site| site.state == "alive");
                if is_linked { Ok(()) } else { Err(format!("{:?}", status.other_sites)) }
            }
        })
        .await;
    }
}
