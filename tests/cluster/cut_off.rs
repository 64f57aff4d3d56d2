//! Robots that lose their leader during a job with `onDisconnect: finish`. All other nodes are stopped by SIGSTOP: none
//! responds, and later they continue as a fleet that the robot has to agree with.

use std::time::{Duration, Instant};

use fleet_core::timing::Timing;

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::{JOB_BOUND, cancel, read, until_assigned};
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::workflows::{self, finish_when_disconnected, steps};

/// Allowance for the recorder and a busy machine.
const LATE: Duration = Duration::from_millis(500);
/// How long the process may continue while disconnected, seconds: three leases of a robot.
const PROCESS_WITHIN_SECONDS: u32 = 6;

fn freeze_all_but(cluster: &Cluster, history: &mut History, robot: usize) {
    for (_, node) in cluster.nodes.iter().enumerate().filter(|(index, _)| *index != robot) {
        node.freeze();
        history.record_disturbance(&node.name);
    }
}

fn thaw_all_but(cluster: &Cluster, robot: usize) {
    for (_, node) in cluster.nodes.iter().enumerate().filter(|(index, _)| *index != robot) {
        node.thaw();
    }
}

/// How often each of `count` calls was requested.
fn request_counts(recorder: &Recorder, count: usize) -> Vec<usize> {
    steps("call", count).iter().map(|step| recorder.of_step(step).len()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_robot_finishes_its_job_once() {
    const CALLS: usize = 10;
    let cluster = Cluster::start("cut-off", 3, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let workflow = finish_when_disconnected(&workflows::calls(&recorder.url(), "call", CALLS, 600), 600);
    let (job, _) = history.submit(&cluster.client(), workflow, steps("call", CALLS)).await;
    recorder.until_requested("call1").await;
    let robot = cluster.index_of(&until_assigned(&cluster.client(), job).await);
    freeze_all_but(&cluster, &mut history, robot);
    let cut_at = Instant::now();
    let last = recorder.until_requested(&format!("call{}", CALLS - 1)).await;
    let after = last.arrived.saturating_duration_since(cut_at);
    assert!(after > Timing::LAN.robot_lease * 3 / 2, "the last call came {after:?} after the cut: within the lease");
    thaw_all_but(&cluster, robot);
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let job = read(&cluster.client(), job).await.expect("it exists");
    assert_eq!((job.state.as_str(), job.attempt), ("completed", 1), "{} {}", job.node, job.reason);
    assert_eq!(request_counts(&recorder, CALLS), [1; CALLS]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restarted_robot_delivers_its_offline_results() {
    const CALLS: usize = 8;
    let mut cluster = Cluster::start("cut-off-dies", 3, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let workflow = finish_when_disconnected(&workflows::calls(&recorder.url(), "call", CALLS, 600), 600);
    let (job, _) = history.submit(&cluster.client(), workflow, steps("call", CALLS)).await;
    recorder.until_requested("call1").await;
    let robot = cluster.index_of(&until_assigned(&cluster.client(), job).await);
    freeze_all_but(&cluster, &mut history, robot);
    recorder.until_requested("call6").await;
    history.record_disturbance(&cluster.nodes[robot].name);
    cluster.nodes[robot].kill();
    thaw_all_but(&cluster, robot);
    cluster.start_node(robot);
    cluster.wait_until_serving(robot).await;
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let job = read(&cluster.client(), job).await.expect("it exists");
    assert_eq!(job.state, "completed", "{} {}", job.node, job.reason);
    assert_eq!(request_counts(&recorder, CALLS), [1, 1, 1, 1, 1, 1, 2, 1], "only the call in flight was repeated");
}

/// The deadline of its guard is the job's `finishWithinSeconds`, not the lease of the robot.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disconnected_process_outlives_the_lease_but_not_its_limit() {
    let cluster = Cluster::start("cut-off-loop", 3, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let workflow = finish_when_disconnected(&workflows::shell_loop(&recorder.url(), "beat"), PROCESS_WITHIN_SECONDS);
    let (job, _) = history.submit(&cluster.client(), workflow, Vec::new()).await;
    let first = recorder.until_requested("beat").await;
    let robot = cluster.index_of(&first.node);
    freeze_all_but(&cluster, &mut history, robot);
    let cut_at = Instant::now();
    let within = Duration::from_secs(u64::from(PROCESS_WITHIN_SECONDS));
    // The test shows silence after the limit, so it has to wait for it.
    tokio::time::sleep(within + 4 * LATE).await;
    let last = recorder.of_step("beat").pop().expect("it posted");
    history.record_disturbance(&first.node);
    thaw_all_but(&cluster, robot);
    cancel(&cluster.client(), job).await;
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let lasted = last.arrived.saturating_duration_since(cut_at);
    assert!(lasted > Timing::LAN.robot_lease * 2, "it lasted only {lasted:?}: the robot's lease ended it");
    assert!(lasted <= within + LATE, "it lasted {lasted:?}");
}
