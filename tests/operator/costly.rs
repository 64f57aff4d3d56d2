//! Workflows whose expressions take long: their readers evaluate them at most once, and their schedules lose no event.

use fleet_protocol::pb::v1;
use futures_util::future::join_all;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, cancel, read, submit, until_job};
use crate::harness::raw::metric;
use crate::harness::tool::{Operator, until_api, words};
use crate::harness::wait::until;
use crate::harness::workflows::document;

/// An expression with a few hundred thousand steps.
const SUM: &str = "reduce range(50000) as $number (0; . + $number)";

/// Submits a job that computes for a while before its `last` task, and waits for its `state` without reading its tasks.
async fn computed(cluster: &Cluster, last: Value, state: &str) -> String {
    let each = json!({ "for": { "in": "${ [range(12)] }" }, "do": [{ "sum": { "set": format!("${{ {SUM} }}") } }] });
    let client = cluster.client();
    let job = submit(&client, document("costly", &json!([{ "each": each }, { "last": last }]))).await;
    until(state, JOB_BOUND, || async {
        let request = v1::GetJobRequest { job: job.clone(), brief: true, ..Default::default() };
        let seen = client.get_job(request).await.map_err(|error| error.to_string())?;
        if seen.state == state { Ok(()) } else { Err(format!("{}: {}", seen.state, seen.reason)) }
    })
    .await;
    job
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: runs a costly job"]
async fn readers_of_a_costly_job_do_not_repeat_its_work() {
    let cluster = Cluster::start("op-costly-reads", 1, 4).await;
    let client = cluster.client();
    let port = cluster.nodes[0].http_port;
    until_api(port).await;

    let raise = json!({ "raise": { "error": { "type": "https://shop.example/no", "status": 400 } } });
    let failed = computed(&cluster, raise, "failed").await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let journal = operator.json(&["job", "journal", &failed]).await;
    let last_record = journal["records"].as_array().and_then(|records| records.last()).expect("it has records");
    assert_eq!(last_record["event"]["event"], "checkpoint");
    let states = |job: &v1::Job| job.tasks.iter().map(|task| task.state.clone()).collect::<Vec<_>>();
    let shown = until_job(&client, &failed, "shown", |job| !job.tasks_pending).await;
    assert_eq!(states(&shown), ["completed", "completed", "faulted"]);

    // No robot has this job at its end, so nothing saves its state.
    let parked = computed(&cluster, json!({ "wait": "PT1H" }), "waiting").await;
    cancel(&client, &parked).await;
    let replayed = async || metric(port, "fleet_read_replayed_records_total").await.expect("the node has metrics");
    let before = replayed().await;
    let readers = (0..6).map(|_| until_job(&client, &parked, "shown", |job| !job.tasks_pending));
    for job in join_all(readers).await {
        assert_eq!(states(&job), ["completed", "completed", "cancelled"]);
    }
    let after = replayed().await;
    assert!((1.0..=2.0).contains(&(after - before)), "one short and one long turn at most: {before}, {after}");
    assert_eq!(read(&client, &parked).await.map(|job| job.tasks.len()), Ok(3));
    assert_eq!(replayed().await, after);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_before_the_deletion_of_a_schedule_start_their_jobs() {
    const EVENTS: usize = 8;
    let cluster = Cluster::start("op-costly-events", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let client = cluster.client_with(&[0], JOB_BOUND, JOB_BOUND);
    let mut workflow: Value =
        serde_json::from_slice(&document("paid", &json!([{ "a": { "set": { "a": 1 } } }]))).unwrap();
    // The filter keeps the schedule's reader behind the events.
    let filter = json!({ "type": "paid", "data": "${ ([range(20000) | . + 1] | length) > 0 }" });
    workflow["schedule"] = json!({ "on": { "one": { "with": filter } } });
    let file = cluster.root().join("paid.json");
    std::fs::write(&file, workflow.to_string()).unwrap();
    operator.until_accepted(&["schedule", "create", "paid", file.to_str().unwrap(), "--overlap", "allow"]).await;

    let event = |id: usize| json!({ "specversion": "1.0", "id": id.to_string(), "source": "/shop", "type": "paid", "data": {} });
    let events = (0..EVENTS).map(|id| event(id).to_string().into_bytes()).collect();
    client.publish_events(v1::PublishEventsRequest { events, ..Default::default() }).await.unwrap();
    let action = v1::ScheduleAction::Delete.into();
    client
        .control_schedule(v1::ControlScheduleRequest { name: "paid".to_owned(), action, ..Default::default() })
        .await
        .unwrap();

    assert_eq!(operator.json(&words("job list")).await["jobs"].as_array().map(Vec::len), Some(EVENTS));
}
