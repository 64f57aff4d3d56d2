//! Notifications about the failed jobs of workflows, queues and schedules.

use serde_json::{Value, json};

use super::receivers::Receivers;
use super::webhook;
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::until_state;
use crate::harness::tool::{Operator, send, text, until_api, words};
use crate::harness::wait::until;
use crate::harness::workflows::{document, set_only};

/// Deploys `test/pay`, whose jobs fail.
async fn deploy(cluster: &Cluster, operator: &Operator) {
    let error = json!({ "type": "https://example.com/errors/funds", "status": 402, "detail": "the account is empty" });
    let file = cluster.root().join("pay.json");
    std::fs::write(&file, document("pay", &json!([{ "pay": { "raise": { "error": error } } }])))
        .expect("it is written");
    operator.until_accepted(&["workflow", "deploy", &file.display().to_string()]).await;
}

/// Adds a job to `queue` for each reference.
async fn add(operator: &Operator, queue: &str, references: impl IntoIterator<Item = String>) {
    let lines: String = references.into_iter().map(|id| format!("{}\n", json!({ "id": id }))).collect();
    let arguments = ["queue", "add", queue, "--data", "-", "--reference-field", "id"];
    let added = operator.run_with(&arguments, lines.as_bytes()).await;
    assert_eq!(added.code, Some(0), "{added:?}");
}

/// The messages about `subject`. A repeated delivery has the same id, and counts once.
fn about(receivers: &Receivers, subject: &str) -> Vec<Value> {
    let mut messages = receivers.with("webhook", &[&format!("of {subject} ha")]);
    messages.sort_by_key(|message| text(&message["id"]));
    messages.dedup_by_key(|message| text(&message["id"]));
    messages
}

fn failures(messages: &[Value]) -> u64 {
    messages.iter().map(|message| text(&message["labels"]["failures"]).parse::<u64>().expect("a number")).sum()
}

async fn until_reported(receivers: &Receivers, subject: &str, count: u64) -> Vec<Value> {
    until(&format!("{count} failures of {subject}"), START_BOUND * 8, || async {
        let messages = about(receivers, subject);
        if failures(&messages) >= count { Ok(messages) } else { Err(format!("{messages:?}")) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_job_notifies_with_error_and_link() {
    let (mut cluster, receivers) = (Cluster::new("alerts-failures", 2), Receivers::start().await);
    // Its filter would keep every other message away.
    let mut receiver = webhook(&receivers);
    (receiver["name"], receiver["kinds"]) = (json!("team"), json!(["approval"]));
    cluster
        .add_node(&["--config", &cluster.write_config(&json!({ "alerts": { "receivers": [receiver] } }).to_string())])
        .await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    deploy(&cluster, &operator).await;
    operator.until_accepted(&words("queue create orders --workflow test/pay")).await;
    let earlier = text(&operator.json(&words("submit test/pay")).await["jobId"]);
    until_state(&cluster.client(), &earlier, "failed").await;

    operator.until_accepted(&words("alert notification add queue orders --receiver team")).await;
    operator.must(&words("alert notification add workflow test/pay --receiver team")).await;
    for (line, next_step) in [
        ("queue order --receiver team", "fleetctl queue list"),
        ("schedule nightly --receiver team", "fleetctl schedule list"),
        ("workflow pay --receiver team", "namespace/name"),
        ("queue orders --receiver nobody", "fleetctl alert receiver create"),
    ] {
        let refusal = operator.try_run(&words(&format!("alert notification add {line}"))).await.unwrap_err();
        assert!(refusal.contains(next_step), "{line}: {refusal}");
    }
    until_state(&cluster.client(), operator.submit(&set_only()).await, "completed").await;
    let document = json!({ "dsl": "1.0.3", "namespace": "test", "name": "pay", "version": "1.0.0-designer-test" });
    let child = json!({ "run": { "workflow": { "namespace": "test", "name": "pay", "version": "1.0.0" } } });
    let draft = json!({ "document": document, "do": [{ "child": child }] }).to_string();
    let test_run = operator.submit(draft.as_bytes()).await;
    until_state(&cluster.client(), test_run, "failed").await;
    add(&operator, "orders", ["INV-7".to_owned()]).await;

    let message = receivers.until("webhook", &["Job INV-7 of queue orders has failed"]).await;
    let job = text(&message["labels"]["job"]);
    assert_eq!(message["link"], format!("http://127.0.0.1:{port}/jobs/{job}?site=default"));
    for part in ["Workflow: test/pay", "Reference: INV-7", "Error: the account is empty"] {
        assert!(text(&message["text"]).contains(part), "{message}");
    }
    let of_workflow = until_reported(&receivers, "workflow test/pay", 1).await;
    assert_eq!(
        (failures(&of_workflow), &of_workflow[0]["labels"]["job"]),
        (1, &json!(job)),
        "not the earlier job, the test run or its child"
    );

    operator.must(&words("schedule create nightly test/pay --every 1d")).await;
    operator.must(&words("alert notification add schedule nightly --receiver team")).await;
    operator.must(&words("schedule trigger nightly")).await;
    let scheduled = receivers.until("webhook", &["of schedule nightly has failed"]).await;
    let mut retry = text(&scheduled["labels"]["job"]);
    for _ in 0..2 {
        retry = text(&operator.json(&["job", "retry", &retry]).await["jobId"]);
        until_state(&cluster.client(), &retry, "failed").await;
    }
    let messages = until_reported(&receivers, "schedule nightly", 3).await;
    assert!(messages.iter().any(|message| text(&message["text"]).contains(&retry)), "{messages:?}");

    until_api(port).await;
    let path = "/api/v1/alerts/notifications";
    let removed = send(port, "DELETE", &format!("{path}?kind=queue&name=orders&receiver=team"), &[], "").await;
    assert!(removed.0 == 200 && removed.1["notifiedAt"].is_string(), "{removed:?}");
    let left = send(port, "GET", path, &[], "").await.1["notifications"].take();
    let names: Vec<_> = left.as_array().unwrap().iter().map(|rule| text(&rule["name"])).collect();
    assert_eq!(names, ["nightly", "test/pay"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_that_fails_at_another_site_notifies_here() {
    let (mut cluster, receivers) = (Cluster::start("alerts-elsewhere", 1, 2).await, Receivers::start().await);
    cluster.add_node(&["--site", "plant"]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    deploy(&cluster, &operator).await;
    super::stored::create_webhook(&cluster, &operator, &receivers, "team").await;
    operator.must(&words("alert notification add workflow test/pay --receiver team")).await;
    operator.until_accepted(&words("submit test/pay --site plant")).await;
    let message = receivers.until("webhook", &["A job of workflow test/pay has failed"]).await;
    assert!(text(&message["text"]).contains("Site: plant\nError: the account is empty"), "{message}");
    let job = until_state(&cluster.client_of(&[0]), text(&message["labels"]["job"]), "failed").await;
    assert_eq!(job.site, "plant");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for the pauses between messages"]
async fn batch_of_failures_is_summed_up_across_leaders() {
    let (mut cluster, receivers) = (Cluster::new("alerts-batch", 8), Receivers::start().await);
    let config = cluster.write_config("alerts: {interval-ms: 400}");
    for _ in 0..3 {
        cluster.add_node(&["--config", &config]).await;
    }
    cluster.wait_for_voters(3).await;
    let operator = Operator::at(cluster.nodes.iter().map(|node| node.endpoint()).collect::<Vec<_>>().join(","));
    deploy(&cluster, &operator).await;
    operator.until_accepted(&words("queue create orders --workflow test/pay")).await;
    super::stored::create_webhook(&cluster, &operator, &receivers, "team").await;
    operator.must(&words("alert notification add queue orders --receiver team")).await;

    add(&operator, "orders", (0..200).map(|number| format!("INV-{number}"))).await;
    until_reported(&receivers, "queue orders", 1).await;
    // The later failures are only in the memory of this leader, or have not happened yet.
    let leader = cluster.leader(&cluster.up()).await;
    cluster.nodes[leader].kill();
    cluster.leader(&cluster.up()).await;
    add(&operator, "orders", ["last".to_owned()]).await;
    let messages = until_reported(&receivers, "queue orders", 201).await;
    assert!(failures(&messages) == 201 && messages.len() <= 5, "{messages:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedule_that_starts_no_job_notifies() {
    let (mut cluster, receivers) = (Cluster::new("alerts-unstarted", 2), Receivers::start().await);
    let mut receiver = webhook(&receivers);
    receiver["name"] = json!("team");
    let config = cluster.write_config(&json!({ "alerts": { "receivers": [receiver] } }).to_string());
    cluster.add_node(&["--config", &config]).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    deploy(&cluster, &operator).await;
    operator.until_accepted(&words("schedule create often test/pay --every 1s --overlap allow")).await;
    operator.must(&words("queue pause schedules")).await;
    operator.must(&words("alert notification add schedule often --receiver team")).await;

    until_api(port).await;
    for _ in 0..fleet_core::limits::SCHEDULED_JOBS_MAX {
        let (status, response) = send(port, "POST", "/api/v1/schedules/often/trigger", &[], "{}").await;
        assert_eq!(status, 200, "{response}");
    }
    let message = receivers.until("webhook", &["Schedule often has started no job"]).await;
    assert!(text(&message["text"]).contains("too many jobs had not ended"), "{message}");
}
