//! Starts after a crash that has damaged or lost the write-ahead file.

use std::fs;

use fleet_protocol::pb::v1::RunDoctorRequest;

use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::{jobs, workflows};

const FLAG: &str = "--accept-wal-loss";

/// Completes a job, which the database alone has afterwards.
async fn complete_job(cluster: &Cluster) -> String {
    let client = cluster.client();
    let job = jobs::submit(&client, workflows::set_only()).await;
    jobs::output_of(&client, &job).await;
    // Its check of the disk is a synced commit.
    cluster.client_of(&[0]).run_doctor(RunDoctorRequest { local_only: true }).await.expect("doctor runs");
    job
}

/// Kills the first node, and changes the content of its write-ahead file.
fn crash(cluster: &mut Cluster, damage: impl FnOnce(&mut Vec<u8>)) {
    cluster.nodes[0].kill();
    let path = cluster.nodes[0].data_dir.join("fleet.wal");
    let mut content = fs::read(&path).expect("the node has the file");
    damage(&mut content);
    fs::write(&path, content).expect("the file is writable");
}

/// Starts the first node, which must be refused. Returns its messages.
async fn refusal(cluster: &mut Cluster) -> String {
    cluster.start_node(0);
    assert_eq!(cluster.nodes[0].exit_code(START_BOUND).await, Some(1));
    cluster.nodes[0].log()
}

/// The flag and its value, as `refusal` names them.
fn offered_flag(refusal: &str) -> Option<Vec<String>> {
    let (_, rest) = refusal.split_once(&format!("`{FLAG} "))?;
    Some(vec![FLAG.to_owned(), rest.split_once('`')?.0.to_owned()])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn flipped_bit_in_the_head_loses_nothing() {
    let mut cluster = Cluster::start("wal-bit", 1, 4).await;
    let job = jobs::submit(&cluster.client(), workflows::set_only()).await;

    crash(&mut cluster, |content| content[3] ^= 1);
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;

    jobs::output_of(&cluster.client(), job).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_node_of_a_site_accepts_one_named_loss() {
    let mut cluster = Cluster::start("wal-lost", 1, 4).await;
    let before = complete_job(&cluster).await;
    cluster.nodes[0].kill();
    fs::remove_file(cluster.nodes[0].data_dir.join("fleet.wal")).expect("the node has the file");

    let refused = refusal(&mut cluster).await;
    cluster.nodes[0].extra_arguments = offered_flag(&refused).unwrap_or_else(|| panic!("{refused}"));
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    jobs::output_of(&cluster.client(), &before).await;
    let after = complete_job(&cluster).await;

    // The flag stays. It does not disturb a normal start, and accepts no other loss.
    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    jobs::output_of(&cluster.client(), &after).await;
    crash(&mut cluster, |content| content[4_096..].fill(0));
    let refused = refusal(&mut cluster).await;
    assert!(refused.contains("was overwritten with zeroes"), "{refused}");
    assert!(offered_flag(&refused).is_some_and(|flag| flag != cluster.nodes[0].extra_arguments), "{refused}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_of_a_larger_site_cannot_accept_a_loss() {
    let mut cluster = Cluster::start("wal-larger", 2, 4).await;
    complete_job(&cluster).await;
    crash(&mut cluster, Vec::clear);

    // The name of the loss is never printed for this node, so the test asks the store.
    let mut name = String::new();
    let opened = fleet_store::Store::open_deciding(&cluster.nodes[0].data_dir.join("fleet.redb"), 1 << 20, |lost| {
        name = lost.name();
        Ok(None)
    });
    assert!(matches!(opened, Err(fleet_store::Error::EntriesLost(_))), "{opened:?}");
    cluster.nodes[0].extra_arguments = vec![FLAG.to_owned(), name];

    let refused = refusal(&mut cluster).await;
    assert!(refused.contains("works only if this is the only node of its site"), "{refused}");
}
