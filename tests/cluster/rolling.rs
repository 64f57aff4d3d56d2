//! A rolling restart under load: each node in turn stops and starts again while clients keep submitting.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use crate::harness::cluster::Cluster;
use crate::harness::history::{History, SubmitResult};
use crate::harness::jobs::{JOB_BOUND, until_job};
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::wait;

/// Time limit for a node to stop, including its grace period for running jobs.
const STOP_BOUND: Duration = Duration::from_secs(25);
const CLIENTS: usize = 3;
/// Jobs that each of them submits at least, also on a slow machine.
const JOBS_MIN: usize = 3;

/// Submits at least [`JOBS_MIN`] jobs, until `stop` is set, each after the end of the previous one.
async fn keep_submitting(client: FleetConnection, recorder: Recorder, number: usize, stop: Arc<AtomicBool>) -> History {
    let mut history = History::default();
    for round in 0.. {
        if round >= JOBS_MIN && stop.load(Ordering::Relaxed) {
            break;
        }
        let prefix = format!("c{number}-{round}-");
        let (job, result) = history.submit_calls(&client, &recorder, &prefix, 2, 50).await;
        if result == SubmitResult::Accepted {
            until_job(&client, job, "ended", |job| job.ended_ms > 0).await;
        }
    }
    history
}

/// Waits until every node sees all three alive, so that the next one may stop.
async fn all_are_back(cluster: &Cluster) {
    cluster.leader(&[0, 1, 2]).await;
    for index in 0..3 {
        let client = cluster.client_of(&[index]);
        wait::until("three nodes to be alive", JOB_BOUND, || async {
            let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
            let alive = nodes.iter().filter(|node| node.state == "alive").count();
            if alive == 3 { Ok(()) } else { Err(format!("{nodes:?}")) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rolling_restart_under_load_loses_no_job() {
    let mut cluster = Cluster::start("rolling", 3, 4).await;
    let recorder = Recorder::start().await;
    let stop = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|number| tokio::spawn(keep_submitting(cluster.client(), recorder.clone(), number, Arc::clone(&stop))))
        .collect();
    for index in (0..sized(1, 3, 20)).flat_map(|_| 0..3) {
        let code = cluster.nodes[index].terminate(STOP_BOUND).await;
        assert_eq!(code, Some(0), "{}", cluster.nodes[index].log_tail());
        cluster.start_node(index);
        cluster.wait_until_serving(index).await;
        all_are_back(&cluster).await;
    }
    stop.store(true, Ordering::Relaxed);
    let mut history = History::default();
    for client in clients {
        history.merge(client.await.expect("a client does not panic"));
    }
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let (accepted, all) = (history.accepted(), history.submits.len());
    assert!(accepted * 20 >= all * 19, "only {accepted} of {all} were accepted");
}
