//! Nodes that are killed or frozen during an effect: no request may come from them after their lease, and no new effect
//! when they wake.
//!
//! Several checks stop a woken node: the leader refuses its commits, its robot finds the session expired, and guards
//! check the clock. So these tests cannot prove the check of the lease right before an effect, except for the first
//! effect of a job, which waits for no commit. `crates/node/src/execution/frozen_tests.rs` and
//! `crates/work/effects/src/effects.rs` stop an execution at each step, without the other checks.

use std::time::{Duration, Instant};

use fleet_core::timing::Timing;

use crate::harness::cluster::Cluster;
use crate::harness::history::History;
use crate::harness::jobs::{JOB_BOUND, cancel, read, until_assigned, until_state};
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::{processes, wait, workflows};

/// The last moment at which a request may arrive: the lease, and a delay of the recorder.
const SILENT_AFTER: Duration = Timing::LAN.robot_lease.saturating_add(Duration::from_millis(500));
/// Time limit for the kernel to remove ended processes.
const REMOVED_WITHIN: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    Kill,
    Freeze,
}

/// Kills or freezes the node whose job posts in a loop, waits until another node took over, and checks the last post of
/// the first node.
async fn process_is_silent_after_the_lease(name: &str, fault: Fault) {
    let mut cluster = Cluster::start(name, 3, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let workflow = workflows::shell_loop(&recorder.url(), "beat");
    let (job, _) = history.submit(&cluster.client(), workflow, Vec::new()).await;
    let first = recorder.until_requested("beat").await;
    let lost = cluster.index_of(&first.node);
    history.record_disturbance(&first.node);
    match fault {
        Fault::Kill => cluster.nodes[lost].kill(),
        Fault::Freeze => cluster.nodes[lost].freeze(),
    }
    let lost_at = Instant::now();
    wait::until("a post from another node", JOB_BOUND, || async {
        let nodes: Vec<String> = recorder.of_step("beat").into_iter().map(|request| request.node).collect();
        if nodes.iter().any(|node| *node != first.node) { Ok(()) } else { Err(format!("{} posts", nodes.len())) }
    })
    .await;
    no_process_is_left(&first.node, &recorder).await;
    match fault {
        Fault::Kill => {
            cluster.start_node(lost);
            cluster.wait_until_serving(lost).await;
        }
        Fault::Freeze => cluster.nodes[lost].thaw(),
    }
    let survivors: Vec<usize> = (0..3).filter(|index| *index != lost).collect();
    let client = cluster.client_of(&survivors);
    cancel(&client, job).await;
    until_state(&client, job, "cancelled").await;
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let last = recorder.of_step("beat").into_iter().rfind(|request| request.node == first.node).expect("it posted");
    let lasted = last.arrived.saturating_duration_since(lost_at);
    assert!(lasted <= SILENT_AFTER, "{} posted for another {lasted:?}", first.node);
    for node in &cluster.nodes {
        no_process_is_left(&node.name, &recorder).await;
    }
}

async fn no_process_is_left(node: &str, recorder: &Recorder) {
    assert!(processes::can_be_listed(), "this machine does not list its processes");
    wait::until(&format!("the processes of {node} to be gone"), REMOVED_WITHIN, || async {
        let left = processes::of_effects(node, &recorder.url());
        if left.is_empty() { Ok(()) } else { Err(left.join("; ")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn process_of_a_frozen_node_is_silent_after_the_lease() {
    process_is_silent_after_the_lease("frozen-loop", Fault::Freeze).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn process_of_a_killed_node_is_silent_after_the_lease() {
    process_is_silent_after_the_lease("killed-loop", Fault::Kill).await;
}

/// The response to the pending call is there when the node wakes, but the node may not start the next call.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn woken_node_starts_no_call_after_its_lease() {
    let cluster = Cluster::start("wakes", 3, 2).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let client = cluster.client();
    let (job, _) = history.submit_calls(&client, &recorder, "call", 5, 700).await;
    recorder.until_requested("call0").await;
    let robot = until_assigned(&client, job).await;
    let frozen = &cluster.nodes[cluster.index_of(&robot)];
    recorder.until_requested("call1").await;
    frozen.freeze();
    history.record_disturbance(&robot);
    recorder.until_repeated("call1", 1).await;
    frozen.thaw();
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let job = read(&client, job).await.expect("it exists");
    assert_eq!((job.state.as_str(), job.attempt), ("completed", 2), "{} {}", job.node, job.reason);
    let counts: Vec<usize> = (0..5).map(|step| recorder.of_step(&format!("call{step}")).len()).collect();
    assert_eq!(counts, [1, 2, 1, 1, 1], "only the call in flight was repeated");
}

/// The first effect of a job waits for no commit, and an execution does not react to an abort while it evaluates an
/// expression. So only the check of the lease stops a node that was frozen during its first expression.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: a long expression"]
async fn node_woken_during_an_expression_starts_no_effect() {
    let mut cluster = Cluster::new("wakes-computing", 2);
    for _ in 0..3 {
        cluster.add_node(&["--log-level", "info,fleet_node=debug"]).await;
    }
    cluster.wait_for_voters(3).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let client = cluster.client();
    let workflow = workflows::compute_then_call(&recorder.url(), "computed");
    let (job, _) = history.submit(&client, workflow, vec!["computed".to_owned()]).await;
    let robot = until_assigned(&client, job).await;
    let frozen = &cluster.nodes[cluster.index_of(&robot)];
    frozen.until_logged("job started", JOB_BOUND).await;
    frozen.freeze();
    history.record_disturbance(&robot);
    recorder.until_requested("computed").await;
    frozen.thaw();
    frozen.until_logged("job left its robot", JOB_BOUND).await;
    assert!(!frozen.log().contains("effect started"), "it began after its lease:\n{}", frozen.log_tail());
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    assert_eq!(recorder.of_step("computed").len(), 1, "only the node that took over made the call");
}
