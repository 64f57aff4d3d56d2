//! A submit that waits for its job: what it returns, and to whom.

use std::time::Duration;

use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde_json::{Value, json};

use super::fixture::{Teams, listed};
use crate::harness::cluster::START_BOUND;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{send, text, words};
use crate::harness::wait::until;

/// Status and body of a request with `key` to the node of the teams.
async fn request(teams: &Teams, key: &str, path: &str, body: Option<Value>) -> (u16, Value) {
    let (method, body) = body.map_or(("GET", String::new()), |body| ("POST", body.to_string()));
    send(teams.http_port(), method, &format!("/api/v1{path}"), &[("X-API-Key", key)], &body).await
}

/// A submission that waits for a job of team alpha with one `task`.
fn waiting(task: &Value) -> Value {
    let document = json!({ "dsl": "1.0.3", "namespace": "alpha", "name": "order", "version": "1.0.0" });
    json!({ "workflow": { "document": document, "do": [{ "step": task }] }, "input": { "n": 20 }, "wait": true })
}

fn with(mut object: Value, name: &str, value: impl Into<Value>) -> Value {
    object[name] = value.into();
    object
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn response_has_the_end_of_the_job() {
    let teams = Teams::start("teams-wait", 3).await;
    let submit = async |body: Value| request(&teams, &teams.alpha_key, "/jobs", Some(body)).await;
    let adding = with(waiting(&json!({ "set": { "n": "${ .n + 1 }" } })), "idempotencyKey", "k");
    let (status, completed) = submit(adding.clone()).await;
    assert_eq!((status, &completed["state"], &completed["output"]), (200, &json!("completed"), &json!({ "n": 21 })));
    assert_eq!(submit(adding.clone()).await, (200, completed.clone()), "a repeat finds the ended job");
    let (status, other) = submit(with(adding, "input", json!({ "n": 1 }))).await;
    assert!(status == 409 && text(&other["nextStep"]).contains("a new key would start a second one"), "{other}");

    let (_, failed) =
        submit(waiting(&json!({ "raise": { "error": { "type": "https://example.com/no", "status": 418 } } }))).await;
    assert_eq!((&failed["state"], &failed["error"]["status"]), (&json!("failed"), &json!(418)), "{failed}");
    for ended in [completed, failed] {
        let id = text(&ended["jobId"]);
        let whole = teams.admin.json(&["job", "get", &id]).await;
        for (name, value) in ended.as_object().expect("it is an object") {
            assert_eq!(*value, whole[name], "{name}");
        }
        assert_eq!(request(&teams, &teams.alpha_key, &format!("/jobs/{id}/wait"), None).await, (200, whole));
    }

    let (status, unfinished) = submit(with(waiting(&json!({ "wait": "PT1H" })), "timeoutMs", 1_000)).await;
    assert_eq!(
        (status, &unfinished["endedAt"], &unfinished["workflow"]),
        (200, &Value::Null, &json!("alpha/order:1.0.0"))
    );
    let (status, problem) =
        submit(with(with(waiting(&json!({ "set": {"a": 1} })), "timeoutMs", 5), "wait", false)).await;
    assert!(status == 400 && problem.to_string().contains("requires `wait`"), "{problem}");
    assert_eq!(request(&teams, &teams.alpha_key, "/jobs/0123/wait", None).await.0, 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wait_survives_the_death_of_the_leader() {
    let mut teams = Teams::start("teams-wait-failover", 3).await;
    let workflow = std::fs::read(teams.file("alpha/rest", &json!({ "wait": "PT1H" }))).expect("it exists");
    let job_id = fleet_core::JobId::generate();
    let submission =
        v1::SubmitRequest { job_id: job_id.as_bytes().to_vec(), workflow, wait_ms: 60_000, ..Default::default() };
    // One attempt has more time than the wait, so the response is that of the first request.
    let client = teams.cluster.client_with(&[teams.node], 2 * JOB_BOUND, 2 * JOB_BOUND);
    let waiter = tokio::spawn(async move { client.call(FleetClient::submit, submission).await });
    let id = job_id.to_string();
    until("the job", START_BOUND, || async { teams.admin.try_run(&["job", "get", &id]).await }).await;
    teams.until(&id, "waiting").await;
    let leader = teams.cluster.leader(&teams.cluster.up()).await;
    assert_ne!(leader, teams.node);
    teams.cluster.nodes[leader].kill();
    assert!(!waiter.is_finished());
    teams.admin.until_accepted(&["job", "cancel", &id]).await;
    let response = tokio::time::timeout(JOB_BOUND + Duration::from_secs(10), waiter).await.expect("it responds");
    assert_eq!(response.unwrap().unwrap().job.map(|job| job.state).as_deref(), Some("cancelled"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wait_shows_no_job_that_the_caller_may_not_read() {
    let teams = Teams::start("teams-wait-rights", 1).await;
    let private = waiting(&json!({ "set": { "secret": "${ .n * 617 }" } }));
    teams.admin.must(&words("role create feeder --allow job.submit")).await;
    let feeder = teams.admin.create_key("feeder", &words("--role feeder")).await;
    let (status, problem) = request(&teams, &feeder, "/jobs", Some(private.clone())).await;
    assert!(status == 403 && problem.to_string().contains("job.get"), "{problem}");
    assert_eq!(listed(&teams.admin, "--limit 5").await.len(), 0, "a refused wait submits nothing");

    teams.admin.must(&words("queue create payroll --namespaces alpha")).await;
    let narrow = teams.admin.create_key("narrow", &words("--role operator --queues default")).await;
    let private = with(private, "idempotencyKey", "k");
    let (_, of_alpha) =
        request(&teams, &teams.alpha_key, "/jobs", Some(with(private.clone(), "queue", "payroll"))).await;
    assert_eq!(of_alpha["output"], json!({ "secret": 12_340 }));
    let (_, of_narrow) = request(&teams, &narrow, "/jobs", Some(private)).await;
    assert!(of_narrow.get("output").is_none() && of_narrow.to_string().contains("outside your scope"), "{of_narrow}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wait_may_be_longer_or_shorter_than_a_call() {
    let teams = Teams::start("teams-wait-length", 3).await;
    let workflow = std::fs::read(teams.file("alpha/rest", &json!({ "wait": "PT4S" }))).expect("it exists");
    let submit = async |wait_ms: u32| {
        let job_id = fleet_core::JobId::generate().as_bytes().to_vec();
        let submission = v1::SubmitRequest { job_id, workflow: workflow.clone(), wait_ms, ..Default::default() };
        let client = teams.cluster.client_with(&[teams.node], Duration::from_secs(3), Duration::from_secs(3));
        let response = client.call(FleetClient::submit, submission).await.unwrap();
        response.job.unwrap_or_else(|| panic!("{:?}", response.warnings))
    };
    assert_eq!(submit(60_000).await.state, "completed");
    assert_eq!(submit(1).await.ended_ms, 0);
}
