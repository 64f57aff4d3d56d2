//! Watchers of a job whose leader dies: whichever node they use, they see the job end.

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::json;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, submit, until_state};
use crate::harness::workflows;

/// Follows `job` to its end and returns its last state.
async fn last_state(client: FleetConnection, job: String) -> Result<String, fleet_core::Error> {
    let mut watch = client.watch_job(v1::WatchJobRequest { job, ..v1::WatchJobRequest::default() }).await?;
    let mut last = String::new();
    while let Some(change) = watch.next().await? {
        last = change.job.map_or(last, |job| job.state);
    }
    Ok(last)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watchers_see_the_end_of_a_job_after_a_leader_death() {
    let mut cluster = Cluster::start("watching", 3, 2).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let others: Vec<usize> = (0..3).filter(|index| *index != leader).collect();
    let client = cluster.client_of(&others);
    let listen = json!({ "listen": { "to": { "one": { "with": { "type": "go" } } } } });
    let job = submit(&client, workflows::document("listens", &json!([{ "l": listen }]))).await;

    let nodes = [vec![others[0]], vec![others[1]], vec![leader, others[0]]];
    let watchers: Vec<_> =
        nodes.iter().map(|nodes| tokio::spawn(last_state(cluster.client_of(nodes), job.clone()))).collect();
    until_state(&client, &job, "waiting").await;
    cluster.nodes[leader].kill();
    let event = json!({ "specversion": "1.0", "id": "1", "source": "/test", "type": "go" }).to_string().into_bytes();
    client.publish_event(v1::PublishEventRequest { event }).await.expect("the new leader accepts events");
    for (watcher, nodes) in watchers.into_iter().zip(nodes) {
        let ended = tokio::time::timeout(JOB_BOUND, watcher).await.expect("it ends in time").expect("no panic");
        assert_eq!(ended.map_err(|error| error.to_string()), Ok("completed".to_owned()), "watched at {nodes:?}");
    }
}
