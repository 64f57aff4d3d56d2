//! A process serves one job after another, and a job gets a new one after a timeout or a crash.

use std::collections::BTreeSet;

use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::{JOB_BOUND, until_state};
use crate::harness::processes::until_gone;
use crate::harness::wait::until;

/// The id of the job's process, and that of the child process that it leaves running.
async fn ids(fleet: &CodeFleet, has_child: bool) -> Vec<u32> {
    let job = fleet.submit("test/ids", &json!({"child": has_child}), &[]).await;
    serde_json::from_value(fleet.output(&job).await).expect("they are numbers")
}

async fn process_with_a_child_serves_no_further_job(fleet: &CodeFleet) {
    let (first, second) = (ids(fleet, false).await, ids(fleet, true).await);
    assert_eq!(first[0], second[0]);
    until_gone(&BTreeSet::from_iter(second)).await;

    let job = fleet.submit("test/background", &json!({}), &[]).await;
    let detached = serde_json::from_value(fleet.output(&job).await).expect("they are numbers");
    let (next, detached): (_, BTreeSet<u32>) = (ids(fleet, false).await, detached);
    assert!(!detached.contains(&next[0]), "a process that has started a program serves another job");
    until_gone(&detached).await;
}

async fn timeout_leaves_out_the_start(fleet: &CodeFleet) {
    fleet.hold("restart-waited");
    let job = fleet.submit_named("restart").await;
    // The function beside it has waited longer than the timeout.
    let has_waited = || async { (fleet.runs("restart", ["waited"]) == [1]).then_some(()).ok_or("not yet".to_owned()) };
    until("the timeout to pass", JOB_BOUND, has_waited).await;
    assert_eq!(fleet.runs("restart", ["after"]), [0], "the timeout is reported only when its function is dead");
    fleet.release("restart-waited");
    assert_eq!(fleet.output(&job).await, 2);
    assert_eq!(fleet.runs("restart", ["beside"]), [1], "the timeout does not repeat the step beside it");
}

async fn late_result_counts_and_a_blocked_process_ends(fleet: &CodeFleet) {
    assert_eq!(fleet.output(&fleet.submit("test/late", &json!({}), &[]).await).await, "charged");
    assert_eq!(fleet.output(&fleet.submit("test/blocking", &json!({}), &[]).await).await, json!([true, "woken"]));
}

async fn parallel_steps_time_out_together(fleet: &CodeFleet) {
    fleet.hold("hanging-all");
    assert_eq!(fleet.output(&fleet.submit_named("hanging").await).await, json!([true, true, true, true, true]));
    let [runs] = fleet.runs("hanging", ["all"]);
    assert!(runs <= 5, "a timeout has made another step run again: {runs} runs");
}

/// The next job with this code gets the process, also if that is the parked job itself. A process with a child still ends.
async fn process_outlasts_a_parked_job(language: Language) {
    let fleet = CodeFleet::start("parking", language, 1).await;
    fleet.deploy("processes").await;
    let client = fleet.cluster.client();
    let park = async |has_child: bool| {
        let job = fleet.submit("test/parking", &json!({"child": has_child}), &[]).await;
        until_state(&client, &job, "awaiting_approval").await;
        job
    };

    let parked = park(false).await;
    fleet.grant(&parked, &[]).await;
    let [[process], [after_wait]]: [[u32; 1]; 2] =
        serde_json::from_value(fleet.output(&parked).await).expect("they are numbers");
    assert_eq!(after_wait, process);

    park(true).await;
    until_gone(&BTreeSet::from([process])).await;
}

async fn planned_stop_runs_exit_hooks(language: Language) {
    let mut fleet = CodeFleet::start("hooks", language, 1).await;
    fleet.deploy("processes").await;
    let job = fleet.submit("test/hook", &json!({}), &[]).await;
    let file: std::path::PathBuf = serde_json::from_value(fleet.output(&job).await).expect("it is a path");
    assert!(!file.exists(), "the process waits for another job");

    assert_eq!(fleet.cluster.nodes[0].terminate(JOB_BOUND).await, Some(0));
    assert!(file.exists(), "the hook has not written {}", file.display());
}

async fn processes_are_reused_and_replaced(language: Language) {
    let fleet = CodeFleet::start("processes", language, 1).await;
    fleet.deploy("processes").await;
    process_with_a_child_serves_no_further_job(&fleet).await;
    timeout_leaves_out_the_start(&fleet).await;
    late_result_counts_and_a_blocked_process_ends(&fleet).await;
    parallel_steps_time_out_together(&fleet).await;
    let crashed = fleet.submit("test/crash", &json!({}), &[]).await;
    assert_eq!(fleet.output(&crashed).await, json!([503, "alive"]));
}

in_each_language! {
    #[ignore = "slow: runs many jobs; needs Python 3.11 and Node.js 26"]
    processes_are_reused_and_replaced
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    process_outlasts_a_parked_job
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    planned_stop_runs_exit_hooks
}
