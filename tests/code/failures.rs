//! Jobs that fail name the line of the cause, and continue without repeating their finished steps.

use serde_json::{Value, json};

use super::fleet::CodeFleet;
use super::language::Language;
use super::programs::{PATH, read};
use crate::harness::jobs::until_job;
use crate::harness::tool::{text, words};

/// Whether `detail` names the line of the file `failures` that ends with the comment `mark`.
fn names_line(fleet: &CodeFleet, detail: &str, mark: &str) -> bool {
    let file = fleet.language.file("failures");
    let source = read(&fleet.sources().join(&file));
    let line = source.lines().position(|line| line.ends_with(mark)).expect("the file has the mark") + 1;
    // The second form is that of Python's stack traces.
    [format!("{file}:{line}"), format!("\"{file}\", line {line}")]
        .iter()
        .any(|place| detail.split(place).skip(1).any(|rest| !rest.starts_with(|next: char| next.is_ascii_digit())))
}

async fn error_of(fleet: &CodeFleet, workflow: &str) -> Value {
    fleet.error(&fleet.submit_named(workflow).await).await
}

async fn repeated_name_fails(fleet: &CodeFleet) {
    let detail = text(&error_of(fleet, "repeated").await["detail"]);
    assert!(names_line(fleet, &detail, "the repeated name") && detail.contains("mail"), "{detail}");
    assert_eq!(fleet.runs("repeated", ["mail"]), [1]);
}

async fn changed_request_fails(fleet: &CodeFleet) {
    let job = fleet.submit_named("changed").await;
    // The approval parks the job, so that a new process makes the request again.
    until_job(&fleet.cluster.client(), &job, "parked", |job| job.state == "awaiting_approval").await;
    fleet.grant(&job, &[]).await;
    let detail = text(&fleet.error(&job).await["detail"]);
    assert!(names_line(fleet, &detail, "the changed request") && detail.contains("stamp"), "{detail}");
    assert_eq!(fleet.runs("changed", ["stamp", "after"]), [1, 0]);
}

async fn error_has_its_stack_trace(fleet: &CodeFleet) {
    let job = fleet.submit_named("trace").await;
    let error = fleet.error(&job).await;
    assert_eq!(error["title"], "NoSuchCustomer", "{error:#}");
    let detail = text(&error["detail"]);
    let (summary, trace) = detail.split_once('\n').expect("the stack trace follows the message");
    assert!(summary.contains("customer 7 is unknown") && names_line(fleet, summary, "the cause"), "{detail}");
    assert!(names_line(fleet, trace, "the cause") && names_line(fleet, trace, "the caller"), "{detail}");
    assert!(!detail.contains('/'), "only the user's files appear, by their relative paths: {detail}");
    let shown = fleet.operator.must(&["job", "get", &job]).await;
    assert!(names_line(fleet, &shown, "the caller"), "{shown}");
    let logs = fleet.operator.must(&["job", "logs", &job]).await;
    assert_eq!(logs.matches("looking for customer 7").count(), 1, "{logs}");
}

async fn timeout_ends_a_step(fleet: &CodeFleet) {
    fleet.hold("timeout-stuck");
    let output = fleet.output(&fleet.submit_named("timeout").await).await;
    assert_eq!(output, json!({"step": "stuck", "timedOut": true, "after": fleet.last_result("timeout-after")}));
    assert_eq!(fleet.runs("timeout", ["before", "stuck", "after"]), [1, 1, 1]);
}

async fn queue_repeats_only_the_failed_step(fleet: &CodeFleet) {
    fleet.operator.until_accepted(&words("queue create flaky --retries 1 --retry-delay 100ms")).await;
    let output = fleet.output(&fleet.submit("test/flaky", &fleet.input("flaky"), &["--queue", "flaky"]).await).await;
    assert_eq!(fleet.runs("flaky", ["before", "unreliable"]), [1, 2]);
    assert_eq!(output, json!([fleet.last_result("flaky-before"), fleet.last_result("flaky-unreliable")]));
}

async fn corrected_version_keeps_finished_steps(fleet: &CodeFleet) {
    let failed = fleet.submit_named("mistake").await;
    assert_eq!(fleet.error(&failed).await["title"], "NoSuchCustomer");
    fleet.edit("failures", "CUSTOMER = 7", "CUSTOMER = 1");
    // The correction also moves all lines.
    fleet.edit("failures", "\nimport ", "\n\nimport ");
    fleet.edit("failures", "1.0.0", "1.0.1");
    fleet.deploy("failures").await;
    let retry = fleet.operator.json(&["job", "retry", &failed, "--workflow-version", "latest"]).await;
    let output = fleet.output(&text(&retry["jobId"])).await;
    assert_eq!(fleet.runs("mistake", ["before", "after"]), [1, 1]);
    assert_eq!(output, json!([fleet.last_result("mistake-before"), "Ada", fleet.last_result("mistake-after")]));
}

async fn failures_are_explained_and_continued(language: Language) {
    let fleet = CodeFleet::start("failures", language, 1).await;
    fleet.deploy("failures").await;
    repeated_name_fails(&fleet).await;
    changed_request_fails(&fleet).await;
    error_has_its_stack_trace(&fleet).await;
    timeout_ends_a_step(&fleet).await;
    queue_repeats_only_the_failed_step(&fleet).await;
    corrected_version_keeps_finished_steps(&fleet).await;
}

in_each_language! {
    #[ignore = "slow: runs many jobs; needs Python 3.11 and Node.js 26"]
    failures_are_explained_and_continued
}

async fn code_waits_for_a_robot_that_allows_it(language: Language) {
    let fleet = CodeFleet::start_with("refused", language, 1, &json!({"shell": false}), PATH.clone()).await;
    let job = fleet.submit(&language.file("order"), &fleet.input("order"), &[]).await;
    let is_explained = |job: &fleet_protocol::pb::v1::Job| job.reason.contains("robot.allow.shell");
    assert_eq!(until_job(&fleet.cluster.client(), &job, "explained", is_explained).await.state, "queued");
    assert!(fleet.recorder.requests().is_empty());
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    code_waits_for_a_robot_that_allows_it
}
