//! Demon: runs, their events, and approvals.

use serde_json::json;

use super::{Client, assert_has, start, workflow};
use crate::harness::raw::{local_request, tcp};
use crate::harness::tool::{send, text};

const RUNS: &str = "/v1/rituals/release/runs";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn demon_client_starts_and_approves_runs() {
    let (_cluster, native) = start("op-demon").await;
    let file = workflow("release", json!({ "call": "approval", "with": { "title": "Release?" } }));
    native.post("/workflows", json!({ "files": [file.to_string()] })).await;
    let api = native.at("/api");
    let run = waiting_run(&api).await;
    refusals(&api, &run).await;
    grant(&api, &run).await;
    results(&api, &run).await;
    other_ends(&api).await;
}

async fn waiting_run(api: &Client) -> String {
    let started = api.send(202, &format!("POST {RUNS}"), json!({ "app": "shop", "parameters": { "build": 7 } })).await;
    let run = text(&started["runId"]);
    api.until_state(&run, "awaiting_approval").await;
    assert_eq!(api.at("").get(&text(&started["links"]["run"])).await["status"], "Running");
    run
}

async fn refusals(api: &Client, run: &str) {
    let grant = format!("POST /approvals/{run}/step/grant");
    let viewer = api.with_role("viewer").await;
    viewer.call(403, &grant).await;
    viewer.call(403, &format!("POST {RUNS}")).await;
    api.send(403, &grant, json!({ "approver": "another" })).await;
    api.call(404, &format!("POST /approvals/{run}/other/grant")).await;
    api.call(404, &format!("POST /tenants/other/approvals/{run}/step/grant?tenant=shop")).await;
    api.call(404, &format!("GET {RUNS}/{run}/envelope?app=shop")).await;
    assert_eq!(api.call(404, "GET /runs/unknown").await["error"], "Run not found");
    api.call(400, "GET /runs?limit=0").await;
    api.call(400, "GET /runs?status=asleep").await;
    let key = ("X-API-Key", api.key.as_str());
    assert_eq!(send(api.port, "POST", &format!("/api/approvals/{run}/step/grant"), &[key], "{}").await.0, 400);
    for (version, status) in [("v1", " 200 "), ("v2", " 406 ")] {
        let request = local_request("GET", "/api/runs", &[key, ("X-Demon-API-Version", version)], "");
        let response = String::from_utf8(tcp(api.port, &request).await.expect("a response")).expect("text");
        assert!(response.contains(status) && response.contains("x-demon-api-version: v1"), "{response}");
    }
}

async fn grant(api: &Client, run: &str) {
    assert_has(&api.get("/runs?status=awaiting_approval").await[0], json!({ "runId": run, "ritualId": "release" }));
    assert_eq!(api.get("/tenants/shop/runs?ritual=REL&status=Running").await[0]["runId"], run);
    assert_eq!(api.get("/tenants/other/runs").await, json!([]));
    let (approver, path) = (api.with_role("approver").await, format!("/approvals/{run}/step/grant"));
    let (body, events) = (json!({ "approver": "approver", "note": "fine" }), format!("/runs/{run}/events/stream"));
    let (stream, event) = tokio::join!(api.get(&events), approver.post(&path, body.clone()));
    assert_has(&event, json!({ "event": "approval.granted:v1", "tenantId": "shop", "gateId": "step", "note": "fine" }));
    assert_eq!(approver.post(&path, body).await, json!({ "status": "noop" }));
    let late = approver.send(409, &format!("POST /approvals/{run}/step/deny"), json!({ "reason": "late" })).await;
    assert_eq!(late, json!({ "error": "gate already resolved", "state": "granted" }));
    assert!(text(&stream).contains("event: init"), "{stream}");
    for events in [text(&stream), api.get(&format!("/tenants/shop/runs/{run}")).await.to_string()] {
        for name in
            ["started:v1", "transitioned:v1", "requested:v1", "granted:v1", "completed:v1", r#""outputs":{"build":7}"#]
        {
            assert_eq!(events.matches(name).count(), 1, "{name} in {events}");
        }
    }
}

async fn results(api: &Client, run: &str) {
    assert_has(&api.get(&format!("{RUNS}?app=shop")).await["runs"][0], json!({ "runId": run, "status": "Completed" }));
    let result = json!({ "success": true, "data": { "build": 7 } });
    assert_eq!(api.get(&format!("{RUNS}/{run}/envelope?app=shop")).await["envelope"]["result"], result);
    let stream = text(&api.get(&format!("{RUNS}/{run}/events/stream?app=shop")).await);
    assert!(stream.contains(&result.to_string()), "{stream}");
    assert_eq!(api.call(409, &format!("POST {RUNS}/{run}/cancel?app=shop")).await["canceled"], false);
}

async fn other_ends(api: &Client) {
    for (action, event, status) in
        [("deny", "approval.denied:v1", "Failed"), ("override", "approval.override:v1", "Completed")]
    {
        let run = waiting_run(api).await;
        let path = format!("/tenants/shop/approvals/{run}/step/{action}");
        assert_has(&api.post(&path, json!({ "reason": "no" })).await, json!({ "event": event, "approver": "admin" }));
        api.until(&format!("{RUNS}/{run}?app=shop"), "status", json!(status)).await;
    }
    let run = waiting_run(api).await;
    assert_eq!(api.call(200, &format!("POST {RUNS}/{run}/cancel?app=shop")).await["canceled"], true);
    api.until(&format!("{RUNS}/{run}?app=shop"), "status", json!("Canceled")).await;
}
