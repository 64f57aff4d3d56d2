//! Removed nodes stop and stay out, and the others exclude them from gossip, including nodes that were off at the time.
//! Careless removals never cost the group its quorum.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::history::{History, SubmitResult};
use crate::harness::jobs::{JOB_BOUND, until_state};
use crate::harness::judge::finish_and_judge;
use crate::harness::node::TestNode;
use crate::harness::recorder::Recorder;
use crate::harness::wait;

/// Time limit for a node to learn that it was removed and to stop.
const EXPULSION_BOUND: Duration = Duration::from_secs(90);
/// Time limit for a rotation of the gossip keys: two of its steps wait for half a minute each.
const ROTATION_BOUND: Duration = Duration::from_secs(150);
/// Exit code of a node that is not permitted.
const NOT_PERMITTED: i32 = 5;

/// The gossip keys on the disk of `node`.
fn gossip_keys(node: &TestNode) -> Result<Vec<serde_json::Value>, String> {
    let file = node.data_dir.join("identity.json");
    let text = std::fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
    let identity: serde_json::Value = serde_json::from_slice(&text).map_err(|error| error.to_string())?;
    identity["gossipKeys"].as_array().cloned().ok_or_else(|| format!("{} has no keys", node.name))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for new keys"]
async fn removed_node_stays_out_and_gossip_keys_change() {
    let mut cluster = Cluster::start_secured("removal", 4, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let leader = cluster.leader(&[0, 1, 2, 3]).await;
    let nodes = cluster.client_of(&[0]).list_nodes(v1::ListNodesRequest {}).await.expect("it responds").nodes;
    let votes = |index: &usize| nodes.iter().any(|node| node.voter && node.name == cluster.nodes[*index].name);
    let offline = (0..4).find(|index| !votes(index)).expect("three of four vote");
    let removed = (1..4).find(|index| *index != leader && *index != offline).expect("two of three do not lead");
    let rest: Vec<usize> = (0..4).filter(|index| *index != offline && *index != removed).collect();
    let before = &gossip_keys(&cluster.nodes[removed]).expect("a node that joined has keys");
    let name = cluster.nodes[removed].name.clone();

    history.record_disturbance(&name);
    history.record_disturbance(&cluster.nodes[offline].name.clone());
    assert_eq!(cluster.nodes[offline].terminate(EXPULSION_BOUND).await, Some(0), "it stops on request");
    let old_copy = cluster.nodes[offline].data_dir.with_extension("old");
    copy_directory(&cluster.nodes[offline].data_dir, &old_copy);
    let request = v1::RemoveNodeRequest { node: name.clone() };
    cluster.client_of(&rest).remove_node(request).await.expect("an operator may remove a follower");
    let node = &mut cluster.nodes[removed];
    let ended = node.exit_code(EXPULSION_BOUND).await;
    assert_eq!(ended, Some(NOT_PERMITTED), "the removed node stops: {}", node.log_tail());
    assert!(node.log().contains("was removed from the fleet"), "{}", node.log_tail());
    cluster.start_node(removed);
    let node = &mut cluster.nodes[removed];
    let ended = node.exit_code(EXPULSION_BOUND).await;
    assert_eq!(ended, Some(NOT_PERMITTED), "its directory is refused: {}", node.log_tail());

    wait::until("new gossip keys on the remaining nodes", ROTATION_BOUND, || {
        let kept: Result<Vec<_>, String> = rest.iter().map(|index| gossip_keys(&cluster.nodes[*index])).collect();
        async move {
            let kept = kept?;
            let is_over = kept.iter().all(|keys| keys.len() == 1 && !before.contains(&keys[0])) && kept[0] == kept[1];
            let ids = kept.iter().map(|keys| keys.iter().map(|key| key["keyId"].clone()).collect::<Vec<_>>());
            if is_over { Ok(()) } else { Err(format!("{:?}", ids.collect::<Vec<_>>())) }
        }
    })
    .await;
    // The node that was off has none of the current keys.
    cluster.start_node(offline);
    cluster.wait_until_serving(offline).await;
    let rest = [rest[0], rest[1], offline];
    for index in rest {
        let client = cluster.client_of(&[index]);
        let names: BTreeSet<_> = rest.iter().map(|index| cluster.nodes[*index].name.clone()).collect();
        wait::until("the remaining nodes to see exactly each other", JOB_BOUND, || async {
            let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
            let alive: BTreeSet<_> =
                nodes.iter().filter(|node| node.state == "alive").map(|node| node.name.clone()).collect();
            if alive == names { Ok(()) } else { Err(format!("node {index} sees {nodes:?}")) }
        })
        .await;
        let prefix = format!("n{index}-");
        let (_, result) = history.submit_calls(&client, &recorder, &prefix, 2, 20).await;
        assert_eq!(result, SubmitResult::Accepted, "submit to node {index}");
    }
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;

    // The group is recovered from a copy that has neither the removal nor the new keys. All nodes must still come back.
    for index in rest {
        cluster.nodes[index].kill();
    }
    std::fs::remove_dir_all(&cluster.nodes[offline].data_dir).expect("its node is dead");
    copy_directory(&old_copy, &cluster.nodes[offline].data_dir);
    cluster.start_node(offline);
    cluster.wait_until_serving(offline).await;
    recover_from(&cluster.patient_client_of(offline), &name).await;
    let client = cluster.client_of(&[offline]);
    let lost: Vec<usize> = rest.into_iter().filter(|index| *index != offline).collect();
    for index in &lost {
        until_node_state(&client, &cluster.nodes[*index].name, "down").await;
    }
    for index in lost {
        cluster.start_node(index);
    }
    wait::until("all nodes to vote in the new epoch", ROTATION_BOUND, || async {
        let site = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?.site;
        let site = site.ok_or_else(|| "no site".to_owned())?;
        let is_whole = site.epoch == 2 && site.voters.len() == 3 && !site.held;
        if is_whole { Ok(()) } else { Err(format!("{site:?}")) }
    })
    .await;
}

fn copy_directory(from: &Path, to: &Path) {
    let copied = std::process::Command::new("cp").arg("-r").arg(from).arg(to).status().expect("cp runs");
    assert!(copied.success(), "{} to {}", from.display(), to.display());
}

/// Recovers the group from its only node, and removes `removed` again, which that node's copy has as a member.
async fn recover_from(client: &FleetConnection, removed: &str) {
    wait::until("the recovery to be accepted", JOB_BOUND, || async {
        let request = v1::RecoverSiteRequest { site: "default".to_owned(), accept_loss: true, release_hold: false };
        client.recover_site(request).await.map_err(|error| error.to_string())
    })
    .await;
    wait::until("the removed node to be removed again", JOB_BOUND, || async {
        remove(client, removed).await.map_err(|error| error.to_string())
    })
    .await;
}

async fn remove(client: &FleetConnection, name: &str) -> Result<(), fleet_core::Error> {
    client.remove_node(v1::RemoveNodeRequest { node: name.to_owned() }).await.map(drop)
}

async fn until_node_state(client: &FleetConnection, name: &str, state: &str) {
    wait::until(&format!("{name} to be {state}"), JOB_BOUND, || async {
        let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
        let is_so = nodes.iter().any(|node| node.name == name && node.state == state);
        if is_so { Ok(()) } else { Err(format!("{nodes:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removals_keep_the_quorum_of_the_group() {
    let mut cluster = Cluster::start("removing", 3, 2).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let [first, second]: [usize; 2] = (0..3).filter(|index| *index != leader).collect::<Vec<_>>().try_into().unwrap();
    let names: Vec<String> = cluster.nodes.iter().map(|node| node.name.clone()).collect();
    let client = cluster.client_of(&[leader]);

    // One voter is down. The live follower is needed for a majority; the dead one can be removed.
    cluster.nodes[first].kill();
    until_node_state(&client, &names[first], "down").await;
    let refused = remove(&client, &names[second]).await.unwrap_err();
    assert_eq!(refused.kind, ErrorKind::FailedPrecondition, "{refused}");
    assert!(refused.to_string().contains("too few of the remaining voters"), "{refused}");
    assert!(cluster.nodes[second].is_running());
    remove(&client, &names[first]).await.expect("a dead node can be removed");

    // A group of two nodes has one voter. The other follower can be removed once it has lost its vote.
    wait::until("the last follower to be removed", JOB_BOUND, || async {
        match remove(&client, &names[second]).await {
            Ok(()) => Ok(()),
            Err(error) if error.kind == ErrorKind::Unavailable => Err(error.to_string()),
            Err(error) => panic!("{error}"),
        }
    })
    .await;
    assert_eq!(
        cluster.nodes[second].exit_code(JOB_BOUND).await,
        Some(NOT_PERMITTED),
        "{}",
        cluster.nodes[second].log_tail()
    );

    let (recorder, mut history) = (Recorder::start().await, History::default());
    let (job, result) = history.submit_calls(&client, &recorder, "after-", 2, 20).await;
    assert_eq!(result, SubmitResult::Accepted, "the leader accepts jobs alone");
    until_state(&client, job, "completed").await;
}
