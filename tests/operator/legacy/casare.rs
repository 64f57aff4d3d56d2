//! CasareRPA: sessions, workflows, schedules, robots and metrics.

use serde_json::json;

use super::{CASARE, Client, NATIVE, assert_has, start, workflow};
use crate::harness::tool::{keys, text};

/// A time that no test reaches.
const LEAP_DAY: &str = "0 0 29 2 *";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn casare_client_only_changes_its_base_address() {
    let (_cluster, native) = start("op-casare").await;
    let old = native.at(CASARE);
    sessions(&old).await;
    let job = workflows(&old).await;
    robots_and_metrics(&native, &job).await;
    schedules(&old).await;
    refusals(&old).await;
}

async fn sessions(old: &Client) {
    let user = old.at(NATIVE).post("/users", json!({ "name": "ada", "role": "viewer" })).await;
    let credentials = json!({ "username": "ada", "password": user["password"] });
    let stranger = old.with_key(&json!(""));
    assert_eq!(keys(&stranger.at(NATIVE).post("/auth/login", credentials.clone()).await), "token expiresAt");
    let session = stranger.post("/auth/login", credentials).await;
    assert_eq!(keys(&session), "access_token refresh_token token_type expires_in");
    let ada = old.with_key(&session["access_token"]);
    assert_has(&ada.get("/auth/me").await, json!({ "user_id": "ada", "roles": ["viewer"], "dev_mode": false }));
    assert_eq!(keys(&ada.post("/auth/logout", json!({})).await), "message");
    assert_eq!(stranger.call(401, "GET /robots").await["error"]["code"], "AUTH_INVALID_CREDENTIALS");
}

/// Returns the id of a completed job.
async fn workflows(old: &Client) -> String {
    let (native, mut file) = (old.at(NATIVE), workflow("report", json!({ "set": { "done": true } })));
    let sent = native.post("/workflows", json!({ "workflow_name": "Report", "workflow_json": file })).await;
    assert_has(&sent, json!({ "workflow_id": "shop:report:1.0.0", "status": "success", "schedule_id": null }));
    assert_eq!(native.get("/workflows/shop:report:1.0.0").await["workflow_json"], file);
    assert_eq!(old.get("/workflows").await[0]["workflow_name"], "report");
    assert_eq!(keys(&native.post("/workflows", json!({ "files": [file.to_string()] })).await), "workflows");
    for version in ["2.0.0", "3.0.0"] {
        file["document"]["version"] = version.into();
        let body =
            json!({ "name": "Report", "workflow_data": file, "trigger": { "type": "schedule", "cron": LEAP_DAY } });
        assert_has(&old.post("/workflows", body).await, json!({ "job_id": null, "schedule_id": "shop:report" }));
        assert_eq!(old.get("/schedules/shop:report").await["workflow_id"], format!("shop:report:{version}"));
    }
    old.call(200, "DELETE /schedules/shop:report").await;
    old.call(200, "DELETE /workflows/shop:report:2.0.0").await;
    old.call(404, "GET /workflows/shop:report:2.0.0").await;
    file["document"]["version"] = "4.0.0".into();
    let wrong = json!({ "workflow_json": file, "trigger_type": "scheduled", "schedule_cron": "often" });
    assert_eq!(old.send(422, "POST /workflows", wrong).await["error"]["code"], "VALIDATION_ERROR");
    old.call(404, "GET /workflows/shop:report:4.0.0").await;
    old.send(422, "POST /workflows", json!({ "workflow_json": { "nodes": {} } })).await;
    let job = text(&sent["job_id"]);
    native.until_state(&job, "completed").await;
    job
}

async fn robots_and_metrics(client: &Client, job: &str) {
    let robot = text(&client.get("/robots").await["robots"][0]["robot_id"]);
    assert_eq!(client.get(&format!("/robots/{robot}")).await["max_concurrent_jobs"], 4);
    assert_has(&client.get("/metrics/fleet").await, json!({ "total_robots": 1, "queue_depth": 0 }));
    assert_eq!(client.get("/metrics/robots").await[0]["robot_id"], robot);
    assert_eq!(client.get(&format!("/metrics/robots/{robot}")).await["jobs_failed_today"], 0);
    assert_has(&client.get("/metrics/jobs?status=completed").await[0], json!({ "job_id": job, "robot_id": robot }));
    for status in ["pending", "running", "failed", "timeout"] {
        assert_eq!(client.get(&format!("/metrics/jobs?status={status}")).await, json!([]));
    }
    assert_eq!(client.get(&format!("/metrics/jobs/{job}")).await["node_executions"][0]["node_id"], "step");
    for (status, drained) in [("maintenance", 1), ("online", 0)] {
        client.send(200, &format!("PUT /robots/{robot}/status"), json!({ "status": status })).await;
        client.until("/robots?status=maintenance", "total", json!(drained)).await;
    }
}

async fn schedules(old: &Client) {
    let native = old.at(NATIVE);
    let new = json!({ "workflow_id": "shop:report:1.0.0", "schedule_name": "leap", "cron_expression": LEAP_DAY, "enabled": false });
    assert_has(&native.post("/schedules", new).await, json!({ "schedule_id": "leap", "enabled": false }));
    assert_eq!(old.get("/schedules?enabled=true").await, json!([]));
    assert_eq!(native.call(200, "PUT /schedules/leap/enable").await["enabled"], true);
    assert_has(&old.get("/schedules/upcoming").await[0], json!({ "workflow_name": "report", "type": "cron" }));
    let job = text(&native.call(200, "PUT /schedules/leap/trigger").await["job_id"]);
    native.until_state(&job, "completed").await;
    assert_eq!(old.call(200, "PUT /schedules/leap/disable").await["enabled"], false);
    assert_eq!(native.get("/schedules/leap").await["paused"], true);
    let line = "0 9 1-7 2 1";
    let new = json!({ "workflow_id": "shop:report:1.0.0", "schedule_name": "days", "cron_expression": line, "enabled": false });
    let created = old.post("/schedules", new).await;
    assert_eq!(created["cron_expression"], line);
    assert!(text(&created["warnings"][0]).contains("--cron '0 9 * 2 TUE#1'"), "{created}");
    old.call(200, "DELETE /schedules/days").await;
}

async fn refusals(old: &Client) {
    let viewer = old.with_role("viewer").await;
    viewer.get("/dlq/stats").await;
    let changes = "POST /workflows, DELETE /workflows/a:b:1.0.0, POST /jobs/claim, POST /jobs/1/complete, POST /jobs/1/cancel, \
        PUT /robots/a/status, POST /schedules, PUT /schedules/leap/enable, DELETE /dlq/1, POST /robot-api-keys";
    for route in changes.split(", ") {
        let refusal = viewer.send(403, route, json!("not read")).await;
        assert_eq!(refusal["error"]["code"], "AUTH_INSUFFICIENT_PERMISSIONS", "{route}");
    }
    let missing = "POST /auth/refresh, POST /workflows/upload, POST /robots/register, POST /robots/a/heartbeat, PUT /robots/a, \
        DELETE /robots/a, POST /dlq/purge, GET /metrics/activity, GET /analytics/traces/1, POST /analytics/traces";
    for route in missing.split(", ") {
        assert!(old.call(501, route).await["error"]["details"]["next_step"].is_string(), "{route}");
    }
    assert_eq!(keys(&old.call(404, "GET /nothing").await), "success data error meta detail");
    for route in ["GET /nothing", "GET /workflows/shop/nothing", "GET /schedules/upcoming"] {
        assert_eq!(old.at(NATIVE).call(404, route).await["kind"], "not_found", "{route} stays native");
    }
    assert_eq!(old.at(NATIVE).call(405, "DELETE /schedules/leap/trigger").await["status"], 405);
}
