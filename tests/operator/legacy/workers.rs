//! CasareRPA: keys of robots, leases and dead letters.

use serde_json::{Value, json};

use super::{BOUND, CASARE, Client, NATIVE, assert_has, start, workflow};
use crate::harness::tool::text;
use crate::harness::wait::until;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn casare_robot_claims_and_ends_jobs() {
    let (_cluster, native) = start("op-casare-jobs").await;
    let old = native.at(CASARE);
    native.post("/queues", json!({ "name": "orders", "retries": 1, "retryDelayMs": 1000 })).await;
    let created = old.post("/robot-api-keys", json!({ "robot_id": "r1", "name": "first" })).await;
    let rotated = old.post(&format!("/robot-api-keys/{}/rotate", text(&created["key"]["id"])), json!({})).await;
    let robot = native.with_key(&rotated["api_key"]);
    leases(&old, &robot).await;
    dead_letters(&old, &robot).await;
    assert_eq!(old.get("/robot-api-keys?status=active").await["total"], 1);
    old.post(&format!("/robot-api-keys/{}/revoke", text(&rotated["key"]["id"])), json!({})).await;
    assert_eq!(old.get("/robot-api-keys?robot_id=r1&status=revoked").await["total"], 2);
}

async fn submit(client: &Client) -> String {
    let file = workflow("order", json!({ "set": { "done": true } }));
    let job =
        json!({ "workflow": file, "tags": ["external"], "queue": "orders", "input": { "order": 7 }, "priority": 12 });
    text(&client.at(NATIVE).post("/jobs", job).await["jobId"])
}

async fn claim(robot: &Client) -> Value {
    until("a job to claim", BOUND, || async {
        let job = robot.post("/jobs/claim", json!({ "visibility_timeout_seconds": 3600 })).await;
        if job.is_null() { Err("no job waits".to_owned()) } else { Ok(job) }
    })
    .await
}

async fn leases(old: &Client, robot: &Client) {
    assert_eq!(robot.post("/jobs/claim", json!({})).await, Value::Null);
    let job = submit(old).await;
    let first = claim(robot).await;
    assert_has(
        &first,
        json!({ "job_id": job, "workflow_id": "shop:order:1.0.0", "variables": { "order": 7 }, "priority": 12 }),
    );
    assert_eq!(robot.call(200, &format!("POST /jobs/{job}/release")).await["released"], true);
    claim(robot).await;
    assert_eq!(
        robot.post(&format!("/jobs/{job}/extend-lease"), json!({ "extension_seconds": 60 })).await["extended"],
        true
    );
    robot.send(200, &format!("PUT /jobs/{job}/progress"), json!({ "progress": 40, "current_node": "pay" })).await;
    assert!(text(&robot.get(&format!("/jobs/{job}")).await["reason"]).contains("r1: 40 %, pay"));
    let complete = format!("POST /jobs/{job}/complete");
    old.call(409, &complete).await;
    robot.send(409, &complete, json!({ "fence": first["fence"] })).await;
    assert_eq!(robot.send(200, &complete, json!({ "result": { "paid": 7 } })).await["completed"], true);
    assert_eq!(robot.get(&format!("/jobs/{job}")).await["output"], json!({ "paid": 7 }));
    assert_eq!(old.call(200, &format!("POST /jobs/{job}/cancel")).await["cancelled"], false);
    old.call(409, &format!("POST /jobs/{job}/retry")).await;

    let job = submit(old).await;
    let cancelled = old.call(200, &format!("POST /jobs/{job}/cancel")).await;
    assert_has(&cancelled, json!({ "cancelled": true, "previous_status": "pending" }));
    assert_eq!(old.call(200, &format!("POST /jobs/{job}/retry")).await["original_job_id"], job);
}

/// Fails both attempts of the queued job, and returns its id.
async fn fail(robot: &Client) -> String {
    let mut job = String::new();
    for status in ["pending", "failed"] {
        job = text(&claim(robot).await["job_id"]);
        assert_eq!(
            robot.post(&format!("/jobs/{job}/fail"), json!({ "error_message": "closed" })).await["status"],
            status
        );
    }
    job
}

async fn dead_letters(old: &Client, robot: &Client) {
    let first = fail(robot).await;
    assert_has(
        &old.get("/dlq").await["entries"][0],
        json!({ "id": first, "error_message": "closed", "retry_count": 2 }),
    );
    let retried = old.call(200, &format!("POST /dlq/{first}/retry")).await;
    old.call(404, &format!("POST /dlq/{first}/retry")).await;
    assert!(old.get(&format!("/dlq/{first}")).await["reprocessed_at"].is_string());
    let second = fail(robot).await;
    assert_eq!(retried["new_job_id"], second);
    assert_has(&old.get("/dlq/stats").await, json!({ "total": 2, "pending": 1, "reprocessed": 1 }));
    assert_eq!(old.call(200, &format!("DELETE /dlq/{second}")).await["deleted"], true);
    old.call(404, &format!("GET /dlq/{second}")).await;
    assert_has(&old.get("/dlq").await, json!({ "entries": [], "total": 1, "pending": 0 }));
}
