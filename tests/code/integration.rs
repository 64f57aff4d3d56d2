//! Code works with the rest of Fleet: secrets, schedules, triggers, and workflows in YAML.

use serde_json::json;

use super::fleet::CodeFleet;
use super::language::Language;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{send, text, until_api, words};
use crate::harness::wait::until;

const PASSWORD: &str = "Zx81-long-pass";
const TOKEN: &str = "Qq42-long-token";

/// A step and a tool each send a secret to the recorder, and return it. The step also prints it. Another step returns a text that
/// equals a part of the secret, which it has not read.
async fn secrets_are_sent_and_masked(fleet: &CodeFleet) {
    let secret = json!({"password": PASSWORD, "token": TOKEN, "database": "orders"}).to_string();
    let stored = fleet.operator.run_with(&words("secret set erp"), secret.as_bytes()).await;
    assert_eq!(stored.code, Some(0), "{stored:?}");
    let job = fleet.submit_named("secrets").await;
    assert_eq!(fleet.output(&job).await, json!({"step": "sent ***", "tool": "sent ***", "unread": "orders"}));
    assert_eq!(fleet.runs("secrets", [PASSWORD, TOKEN]), [1, 1]);
    for (view, expected) in [("journal", "sent ***"), ("get", "sent ***"), ("logs", "signing in with ***")] {
        let shown = fleet.operator.must(&["job", view, &job, "-o", "json"]).await;
        assert!(shown.contains(expected) && !shown.contains(PASSWORD) && !shown.contains(TOKEN), "{view}: {shown}");
    }
    let log = fleet.cluster.nodes[0].log();
    assert!(!log.contains(PASSWORD) && !log.contains(TOKEN), "{log}");
}

/// The deployment has created the schedule that the code declares.
async fn schedule_starts_a_job(fleet: &CodeFleet) {
    let job = until("a job of the schedule", JOB_BOUND, || async {
        let listed = fleet.operator.json(&words("job list --schedule test/scheduled")).await;
        listed["jobs"][0]["jobId"].as_str().map(str::to_owned).ok_or_else(|| listed.to_string())
    });
    let job = job.await;
    fleet.operator.must(&words("schedule pause test/scheduled")).await;
    assert_eq!(fleet.output(&job).await, json!({"job": job}));
}

async fn trigger_starts_a_job(fleet: &CodeFleet) {
    let create = "trigger create orders --webhook --auth none --wait --input body --workflow test/hooked";
    fleet.operator.until_accepted(&words(create)).await;
    let port = fleet.cluster.nodes[0].http_port;
    until_api(port).await;
    let (headers, body) = ([("Content-Type", "application/json")], fleet.input("hooked").to_string());
    let response = send(port, "POST", "/hooks/orders", &headers, &body).await;
    assert_eq!(fleet.runs("hooked", ["receive"]), [1], "{response:?}");
    assert_eq!(response, (200, json!({"received": fleet.last_result("hooked-receive")})));
}

async fn yaml_calls_a_task(fleet: &CodeFleet) {
    let mut input = fleet.input("yaml");
    let output = fleet.output(&fleet.submit("book.yaml", &input, &[]).await).await;
    assert_eq!(output, json!({"position": fleet.last_result("yaml-tool")}));
    input["outside"]["label"] = json!(7);
    let error = fleet.error(&fleet.submit("book.yaml", &input, &[]).await).await;
    assert!(text(&error["detail"]).contains("label"), "the task checks its arguments: {error:#}");
}

async fn secrets_schedules_triggers_and_tasks_work(language: Language) {
    let fleet = CodeFleet::start("integration", language, 1).await;
    // A new site accepts schedules only after it accepts queues.
    fleet.operator.until_accepted(&words("queue create unused")).await;
    fleet.deploy("integration").await;
    schedule_starts_a_job(&fleet).await;
    secrets_are_sent_and_masked(&fleet).await;
    trigger_starts_a_job(&fleet).await;
    yaml_calls_a_task(&fleet).await;
    assert_eq!(fleet.output(&fleet.submit("test/noting", &json!({}), &[]).await).await, json!({"note": "${ text }"}));
}

in_each_language! {
    #[ignore = "needs Python 3.11 and Node.js 26"]
    secrets_schedules_triggers_and_tasks_work
}
