//! A node that lost its disk: it returns as a new node with its old name, and its old identity has no vote.

use std::time::{Duration, Instant};

use fleet_core::timing::Timing;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::wait;

const JOB_BOUND: Duration = Duration::from_secs(60);
/// How long no leader may appear: many times the length of an election.
const OBSERVED: Duration = Timing::LAN.group_lease.saturating_mul(6);
const WIPED: usize = 2;

async fn nodes(client: &FleetConnection) -> Result<Vec<v1::Node>, String> {
    Ok(client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes)
}

async fn leader_seen_by(client: &FleetConnection) -> Result<String, String> {
    let status = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?;
    Ok(status.site.map(|site| site.leader).unwrap_or_default())
}

/// Waits until exactly the three nodes vote, and returns the id of the node `name`.
async fn id_once_all_vote(client: &FleetConnection, name: &str) -> Vec<u8> {
    wait::until("exactly the three nodes to vote", JOB_BOUND, || async {
        let nodes = nodes(client).await?;
        let site = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?.site;
        let voters = site.map(|site| site.voters).unwrap_or_default();
        assert!(voters.len() >= 3, "the group shrank instead of replacing one for one: {voters:?}");
        let all_vote = nodes.len() == 3 && nodes.iter().all(|node| node.voter && node.state == "alive");
        match nodes.iter().find(|node| node.name == name) {
            Some(node) if all_vote && voters.len() == 3 => Ok(node.node_id.clone()),
            _ => Err(format!("voters {voters:?} of {nodes:?}")),
        }
    })
    .await
}

async fn wait_until_down(client: &FleetConnection, name: &str) {
    wait::until(&format!("{name} to be down"), JOB_BOUND, || async {
        let nodes = nodes(client).await?;
        let is_down = nodes.iter().any(|node| node.name == name && node.state == "down");
        if is_down { Ok(()) } else { Err(format!("{nodes:?}")) }
    })
    .await;
}

async fn run_a_job(cluster: &Cluster, history: &mut History, recorder: &Recorder, prefix: &str) {
    history.submit_calls(&cluster.client_of(&cluster.up()), recorder, prefix, 2, 20).await;
    finish_and_judge(cluster, history, recorder, JOB_BOUND).await;
}

/// The only nodes up are one voter and the old identity of the replaced node: they must not elect a leader.
async fn no_leader_is_elected(cluster: &Cluster) {
    let (true_voter, old_self) = (cluster.client_of(&[0]), cluster.client_of(&[WIPED]));
    let begun = Instant::now();
    wait::until("the observation time to pass", JOB_BOUND, || async {
        for client in [&true_voter, &old_self] {
            let leader = leader_seen_by(client).await?;
            assert_eq!(leader, "", "the replaced node voted");
        }
        if begun.elapsed() >= OBSERVED { Ok(()) } else { Err("no leader so far".to_owned()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: replaces a voter"]
async fn wiped_node_is_replaced_and_its_old_disk_cannot_vote() {
    let mut cluster = Cluster::start_secured("wiped", 3, 4).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let client = cluster.client_of(&[0]);
    run_a_job(&cluster, &mut history, &recorder, "before").await;
    let name = cluster.nodes[WIPED].name.clone();
    let old_id = id_once_all_vote(&client, &name).await;

    cluster.nodes[WIPED].kill();
    let old_directory = cluster.wipe(WIPED);
    wait_until_down(&client, &name).await;
    cluster.nodes[WIPED].token = Some(cluster.token(1).await);
    cluster.start_node(WIPED);
    cluster.wait_until_serving(WIPED).await;
    assert_ne!(id_once_all_vote(&client, &name).await, old_id, "a wiped node is a new node");
    run_a_job(&cluster, &mut history, &recorder, "replaced").await;

    cluster.nodes[1].kill();
    cluster.nodes[WIPED].kill();
    wait::until("the last voter to forget its leader", JOB_BOUND, || async {
        let leader = leader_seen_by(&client).await?;
        if leader.is_empty() { Ok(()) } else { Err(leader) }
    })
    .await;
    let new_directory = std::mem::replace(&mut cluster.nodes[WIPED].data_dir, old_directory);
    cluster.start_node(WIPED);
    cluster.wait_until_serving(WIPED).await;
    no_leader_is_elected(&cluster).await;

    cluster.nodes[WIPED].kill();
    cluster.nodes[WIPED].data_dir = new_directory;
    cluster.start_node(WIPED);
    cluster.start_node(1);
    cluster.leader(&[0, 1, WIPED]).await;
    run_a_job(&cluster, &mut history, &recorder, "after").await;
}
