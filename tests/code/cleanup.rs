//! Cancelled jobs clean up, and retries understand sagas.

use std::collections::BTreeSet;

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::{JOB_BOUND, until_job, until_state};
use crate::harness::processes::until_gone;
use crate::harness::tool::text;
use crate::harness::wait::until;

/// Submits `workflow`, and cancels it while `step` runs.
async fn cancel_during(fleet: &CodeFleet, workflow: &str, label: &str, step: &str) -> String {
    let job = fleet.submit(workflow, &fleet.input(label), &[]).await;
    fleet.recorder.until_requested(&format!("{label}-{step}")).await;
    fleet.fleetctl(&["job", "cancel", &job]).await;
    job
}

async fn assert_cancelled(fleet: &CodeFleet, job: &str, words: &str) {
    let reason = until_state(&fleet.cluster.client(), job, "cancelled").await.reason;
    assert!(reason.contains(words), "{reason}");
}

async fn cleanup_is_cut_short(fleet: &CodeFleet) {
    fleet.hold("hasty-work");
    let hasty = cancel_during(fleet, "test/hasty", "hasty", "work").await;
    fleet.hold("forced-destroy");
    let forced = cancel_during(fleet, "test/machine", "forced", "work").await;
    fleet.recorder.until_requested("forced-destroy").await;

    let repeated = fleet.fleetctl(&["job", "cancel", &forced]).await;
    assert!(text(&repeated["reason"]).contains("the cleanup may run until"), "{repeated}");
    fleet.fleetctl(&["job", "cancel", &forced, "--force"]).await;
    assert_cancelled(fleet, &forced, "was forced").await;
    let reason = until_state(&fleet.cluster.client(), &hasty, "failed").await.reason;
    assert!(reason.contains("ran out of time"), "{reason}");
    for start in ["--from-beginning", "--from=failed-task"] {
        assert_retry_is_refused(fleet, &hasty, start, "--again job:cancelled").await;
    }
    fleet.release("hasty-work");
    let retry = fleet.fleetctl(&["job", "retry", &hasty, "--from-beginning", "--again=job:cancelled"]).await;
    fleet.output(&text(&retry["jobId"])).await;
}

/// A child job is cancelled, and its cleanup runs out of time. That fails its parent.
async fn cancelled_child_needs_a_choice(fleet: &CodeFleet) {
    fleet.hold("errand-work");
    let parent = fleet.submit_named("errand").await;
    fleet.recorder.until_requested("errand-work").await;
    let child = text(&fleet.fleetctl(&["job", "list", "--parent", &parent]).await["jobs"][0]["jobId"]);
    fleet.fleetctl(&["job", "cancel", &child]).await;
    fleet.error(&parent).await;

    for start in ["--from-beginning", "--from=failed-task"] {
        assert_retry_is_refused(fleet, &parent, start, "--again job:cancelled").await;
    }
}

/// `test/errand` has no cleanup, but its child has. It runs as a child, as the retry of that child, and with a held key.
async fn awaited_parent_needs_a_cleanup(fleet: &CodeFleet) {
    let input = fleet.input("overtaken");
    let top = fleet.submit("grandparent.yaml", &input, &[]).await;
    fleet.error(&top).await;
    let middle = text(&fleet.fleetctl(&["job", "list", "--parent", &top]).await["jobs"][0]["jobId"]);
    let retry = text(&fleet.fleetctl(&["job", "retry", &middle, "--from-beginning"]).await["jobId"]);

    fleet.fleetctl(&["queue", "create", "seats", "--key", "${ .outside.label }", "--per-key", "1", "--hold-key"]).await;
    let holder = fleet.submit("test/errand", &input, &["--queue", "seats"]).await;

    for (job, follower) in [(middle, "its parent"), (retry, "its parent"), (holder, "the next job with its key")] {
        let error = fleet.error(&job).await.to_string();
        assert!(error.contains("set `cleanup` in this workflow too") && error.contains(follower), "{error}");
    }
    assert_eq!(fleet.runs("overtaken", ["work"]), [0]);
}

/// The saga is cancelled while its function ignores the signal, then fails, and then completes.
async fn saga_is_retried(fleet: &CodeFleet) {
    fleet.hold("trip-flight");
    let first = cancel_during(fleet, "test/trip", "trip", "flight").await;
    assert_cancelled(fleet, &first, "the cleanup finished").await;
    fleet.release("trip-flight");

    fleet.hold("full");
    let second = text(&fleet.fleetctl(&["job", "retry", &first, "--from", "failed-task"]).await["jobId"]);
    fleet.error(&second).await;
    fleet.release("full");
    let third = text(&fleet.fleetctl(&["job", "retry", &second, "--from", "hotel"]).await["jobId"]);
    fleet.output(&third).await;

    let steps = ["flight", "undo-flight", "hotel"];
    assert_eq!(fleet.runs("trip", steps), [3, 2, 2]);
    assert_eq!(steps.map(|step| BTreeSet::from_iter(fleet.keys(&format!("trip-{step}"))).len()), [3, 2, 1]);
}

async fn assert_retry_is_refused(fleet: &CodeFleet, job: &str, start: &str, words: &str) {
    let refused = fleet.run(&["job", "retry", job, start]).await;
    assert!(refused.code != Some(0) && refused.stderr.contains(words), "{refused:?}");
}

/// A cart continues as new, and its successor is cancelled after it has read a request.
async fn cancelled_chain_is_not_rewound(fleet: &CodeFleet) {
    fleet.deploy("cart").await;
    fleet.hold("cart-pack");
    let first = fleet.submit_named("cart").await;
    for request in ["add", "close"] {
        fleet.fleetctl(&["job", "send", &first, request]).await;
    }
    fleet.recorder.until_requested("cart-pack").await;

    let current = text(&fleet.fleetctl(&["job", "get", &first]).await["currentJob"]);
    fleet.fleetctl(&["job", "cancel", &current]).await;
    assert_cancelled(fleet, &current, "by an operator").await;
    assert_retry_is_refused(fleet, &first, "--from-beginning", "its work has continued as job").await;
    for start in ["--from-beginning", "--from=next"] {
        assert_retry_is_refused(fleet, &current, start, "could lack requests").await;
    }
}

/// A child job catches the error of its compensation and completes. Then its parent fails.
async fn half_undone_child_needs_a_choice(fleet: &CodeFleet) {
    let job = fleet.submit_named("tour").await;
    fleet.error(&job).await;
    assert_retry_is_refused(fleet, &job, "--from-beginning", "the compensation of step `flight` did not finish").await;

    let retry = fleet.fleetctl(&["job", "retry", &job, "--from=failed-task"]).await;
    fleet.error(&text(&retry["jobId"])).await;
    assert_eq!(fleet.runs("tour", ["flight"]), [1]);

    let careless = fleet.submit_named("careless").await;
    fleet.output(&careless).await;
    let logs = fleet.operator.must(&["job", "logs", &careless]).await;
    assert_eq!(logs.matches("the compensation of step `flight` has failed").count(), 1, "{logs}");
    assert!(!logs.contains("processes that still run"), "{logs}");
}

/// A step leaves a program in the background and fails. Two compensations follow.
async fn detached_process_is_named_once_and_ends(fleet: &CodeFleet) {
    let job = fleet.submit_named("detaching").await;
    fleet.error(&job).await;
    assert_eq!(fleet.runs("detaching", ["undo-hotel", "undo-flight"]), [1, 1]);

    let logs = fleet.operator.must(&["job", "logs", &job]).await;
    let warnings = logs.split("may overtake processes that still run: ").skip(1);
    let ids: Vec<u32> = warnings.filter_map(|rest| rest.split_once(' ')?.0.parse().ok()).collect();
    assert_eq!(ids.len(), 1, "{logs}");
    until_gone(&BTreeSet::from_iter(ids)).await;
}

/// A parent in YAML is cancelled, and the node is killed while its child cleans up.
async fn cleanup_survives_a_kill(fleet: &mut CodeFleet) {
    fleet.hold("parent-destroy");
    let parent = fleet.submit("cleanup.yaml", &fleet.input("parent"), &[]).await;
    fleet.recorder.until_requested("parent-work").await;
    until_file(fleet, "ready").await;
    fleet.fleetctl(&["job", "cancel", &parent]).await;
    fleet.recorder.until_requested("parent-destroy").await;
    until_file(fleet, "signalled").await;

    fleet.cluster.nodes[0].kill();
    fleet.restart(&[0]).await;
    fleet.recorder.until_repeated("parent-destroy", 1).await;
    fleet.release("parent-destroy");

    assert_cancelled(fleet, &parent, "the cleanup finished").await;
    assert_eq!(fleet.runs("parent", ["work", "stopped", "destroy"]), [1, 1, 2]);
    assert_eq!(BTreeSet::from_iter(fleet.keys("parent-destroy")).len(), 1);
}

/// Submits `workflow`, which stops its child. Returns when it waits without a slot for the child's cleanup, which is held.
async fn stop_child(fleet: &CodeFleet, workflow: &str, label: &str) -> String {
    fleet.hold(&format!("{label}-decide"));
    fleet.hold(&format!("{label}-destroy"));
    let parent = fleet.submit(workflow, &fleet.input(label), &[]).await;
    fleet.recorder.until_requested(&format!("{label}-work")).await;

    fleet.release(&format!("{label}-decide"));
    fleet.recorder.until_requested(&format!("{label}-destroy")).await;
    until_job(&fleet.cluster.client(), &parent, "on hold", |job| job.reason.contains("to clean up")).await;
    parent
}

/// The cleanup of [`stop_child`] runs again after a kill, and only its end lets the `parent` go on.
async fn parent_goes_on_after_the_cleanup(fleet: &CodeFleet, parent: &str, label: &str) {
    fleet.recorder.until_repeated(&format!("{label}-destroy"), 1).await;
    assert_eq!(fleet.runs(label, ["next"]), [0]);

    fleet.release(&format!("{label}-destroy"));
    fleet.output(parent).await;
    assert_eq!(fleet.runs(label, ["work", "next"]), [1, 1]);
}

async fn until_file(fleet: &CodeFleet, name: &str) {
    let file = fleet.cluster.root().join("holds").join(name);
    let look = || std::future::ready(file.metadata().map(drop).map_err(|error| error.to_string()));
    until("the process to write its file", JOB_BOUND, look).await;
}

async fn cancelled_jobs_clean_up(language: Language) {
    let mut fleet = CodeFleet::start("cleanup", language, 1).await;
    fleet.deploy("cleanup").await;
    tokio::join!(
        Box::pin(cleanup_is_cut_short(&fleet)),
        Box::pin(saga_is_retried(&fleet)),
        Box::pin(cancelled_child_needs_a_choice(&fleet))
    );
    Box::pin(awaited_parent_needs_a_cleanup(&fleet)).await;
    Box::pin(half_undone_child_needs_a_choice(&fleet)).await;
    Box::pin(detached_process_is_named_once_and_ends(&fleet)).await;
    Box::pin(cancelled_chain_is_not_rewound(&fleet)).await;

    let (fickle, race) = tokio::join!(
        Box::pin(stop_child(&fleet, "test/fickle", "fickle")),
        Box::pin(stop_child(&fleet, "race.yaml", "race"))
    );
    Box::pin(cleanup_survives_a_kill(&mut fleet)).await;
    Box::pin(parent_goes_on_after_the_cleanup(&fleet, &fickle, "fickle")).await;
    Box::pin(parent_goes_on_after_the_cleanup(&fleet, &race, "race")).await;
}

in_each_language! {
    #[ignore = "slow: runs many jobs; needs Python 3.11 and Node.js 26"]
    cancelled_jobs_clean_up
}
