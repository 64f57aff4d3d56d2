//! Jobs in ordinary operation: a node dies and restarts, stops, or a job only waits.

use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_protocol::pb::v1;
use serde_json::json;

use crate::harness::cluster::Cluster;
use crate::harness::history::{History, SubmitResult};
use crate::harness::jobs::{JOB_BOUND, until_state};
use crate::harness::judge::finish_and_judge;
use crate::harness::recorder::Recorder;
use crate::harness::workflows;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_node_resumes_its_job() {
    let mut cluster = Cluster::start("one", 1, 4).await;
    let recorder = Recorder::start().await;
    let mut history = History::default();
    let (_, result) = history.submit_calls(&cluster.client(), &recorder, "s", 4, 300).await;
    assert_eq!(result, SubmitResult::Accepted);
    recorder.until_requested("s1").await;
    cluster.nodes[0].kill();
    cluster.start_node(0);
    cluster.wait_until_serving(0).await;
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    assert_eq!(recorder.of_step("s0").len(), 1, "a finished step ran again");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stopped_node_returns_its_jobs_and_exits_with_0() {
    let mut cluster = Cluster::start("stop", 3, 4).await;
    let recorder = Recorder::start().await;
    let client = cluster.client();
    let mut history = History::default();
    for number in 0..6 {
        history.submit_calls(&client, &recorder, &format!("j{number}-"), 3, 200).await;
    }
    let leader = cluster.leader(&[0, 1, 2]).await;
    let other = (leader + 1) % 3;
    let code = cluster.nodes[other].terminate(Duration::from_secs(25)).await;
    assert_eq!(code, Some(0), "{}", cluster.nodes[other].log_tail());
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn repeated_submit_returns_the_same_job() {
    let cluster = Cluster::start("again", 1, 4).await;
    let client = cluster.client();
    let request = |workflow: Vec<u8>| v1::SubmitRequest {
        workflow,
        idempotency_key: "order-7".to_owned(),
        ..v1::SubmitRequest::default()
    };
    let first = client.submit(request(workflows::set_only())).await.expect("accepted");
    let second = client.submit(request(workflows::set_only())).await.expect("accepted again");
    assert_eq!(first.job_id, second.job_id);
    let other = workflows::document("other", &json!([{ "a": { "set": { "a": 1 } } }]));
    let error = client.submit(request(other)).await.expect_err("other content under the same key");
    assert_eq!(error.kind, ErrorKind::Conflict, "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_job_frees_its_slot_and_wakes_on_time() {
    let cluster = Cluster::start("wait", 1, 1).await;
    let recorder = Recorder::start().await;
    let client = cluster.client();
    let mut history = History::default();
    let waits = workflows::wait_then_call(&recorder.url(), "late", 3_000);
    let (job, _) = history.submit(&client, waits, Vec::new()).await;
    until_state(&client, job, "waiting").await;
    history.submit_calls(&client, &recorder, "quick", 1, 0).await;
    finish_and_judge(&cluster, &history, &recorder, JOB_BOUND).await;
    let seen: Vec<String> = recorder.requests().into_iter().map(|request| request.step).collect();
    assert_eq!(seen, ["quick0", "late"], "the only slot was free while the first job waited");
}
