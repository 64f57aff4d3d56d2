//! Health, reports, slow steps and streams of real nodes.

mod prometheus;

use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::cluster::{Cluster, free_port};
use crate::harness::raw::{http_get, metric};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, get_json, keys, send, text, until_api};
use crate::harness::wait::until;
use crate::harness::workflows;

const BOUND: Duration = Duration::from_secs(90);

fn failing() -> Vec<u8> {
    let error = json!({ "type": "https://example.com/errors/broken", "status": 500 });
    workflows::document("broken", &json!([{ "fail": { "raise": { "error": error } } }]))
}

/// The same as a test run of the designer.
fn failing_test_run() -> Vec<u8> {
    let mut workflow: Value = serde_json::from_slice(&failing()).expect("it is JSON");
    workflow["document"]["version"] = json!("1.0.0-designer-test");
    workflow.to_string().into_bytes()
}

/// The values of `key` in a list of objects.
fn column(rows: &Value, key: &str) -> Vec<Value> {
    rows.as_array().expect("it is a list").iter().map(|row| row[key].clone()).collect()
}

/// Waits until the daily report has these numbers of completed and failed jobs.
async fn until_reported(operator: &Operator, completed: u64, failed: u64) -> Value {
    until("the jobs in the report", BOUND, || async {
        let report: Value =
            serde_json::from_str(&operator.try_run(&["report", "-o", "json"]).await?).expect("it is JSON");
        let total = &report["total"];
        if total["completed"] == completed && total["failed"] == failed { Ok(report) } else { Err(total.to_string()) }
    })
    .await
}

async fn until_metrics(port: u16, expected: &[(&str, f64)]) {
    for (name, expected) in expected {
        until(&format!("{name} to be {expected}"), BOUND, || async {
            let value = metric(port, name).await?;
            if value == *expected { Ok(()) } else { Err(value.to_string()) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_machine_is_degraded_but_stays_ready() {
    let (mut cluster, second) = (Cluster::new("monitor-full", 2), free_port());
    let config = cluster.write_config("health: {disk: {critical: 0}, memory: {warning: 0, critical: 100}}");
    cluster.add_node(&["--config", &config, "--robot-http", &format!("127.0.0.1:{second}")]).await;
    let (node, operator) = (&cluster.nodes[0], Operator::at(cluster.nodes[0].endpoint()));
    until("a ready node with all measurements", BOUND, || async {
        let (ready, (_, health)) = (get_json(second, "/ready").await?.0, get_json(second, "/health").await?);
        (ready == 200 && health["checks"]["cpu"]["cpu_count"].is_u64()).then_some(()).ok_or(health.to_string())
    })
    .await;
    for port in [node.http_port, second] {
        let (code, health) = get_json(port, "/health").await.expect("it responds");
        assert_eq!((code, &health["status"]), (200, &json!("degraded")));
        let checks = &health["checks"];
        assert_eq!(keys(&checks["memory"]), "status detail level message percent_used total_gb available_gb");
        assert_eq!(keys(&checks["disk"]), "status detail level message percent_used total_gb free_gb");
        assert_eq!([&checks["memory"]["level"], &checks["disk"]["level"]], ["degraded", "unhealthy"]);
        assert_eq!(checks["application"]["message"], "Application is running");
    }
    assert!(metric(second, "memory_usage_percent ").await.expect("it responds") > 0.0);
    for path in ["/", "/api/v1/jobs", "/events"] {
        assert_eq!(http_get(second, path).await.expect("it responds").0, 404, "{path}");
    }
    let shown = operator.must(&["health", "--all"]).await;
    assert!(shown.contains("degraded") && shown.contains("Free space on the disk"), "{shown}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn figures_survive_the_leader_and_a_restart() {
    let mut cluster = Cluster::start("monitor-figures", 3, 2).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    let (other, last) = ((leader + 1) % 3, (leader + 2) % 3);
    let (operator, recorder) = (Operator::at(cluster.nodes[other].endpoint()), Recorder::start().await);
    let slow = workflows::calls(&recorder.url(), "slow", 1, 300);
    for workflow in [&failing_test_run(), &slow, &slow, &workflows::set_only(), &failing()] {
        operator.run_with(&["submit", "-", "--wait"], workflow).await;
    }
    let report = until_reported(&operator, 3, 1).await;
    assert_eq!(report["failures"], json!([{ "workflow": "test/broken", "failed": 1 }]));
    assert_eq!((&report["status"], column(&report["disks"], "node").len()), (&json!("degraded"), 3));
    let perf = operator.json(&["perf", "--slower-than", "300ms"]).await;
    assert_eq!((&perf["jobs"], column(&perf["slowSteps"], "task")), (&json!(4), vec![json!("slow0"); 2]));
    assert!(perf["tasks"][0]["count"] == 2 && perf["tasks"][0]["averageMs"].as_u64() >= Some(300), "{perf}");
    assert_eq!(operator.json(&["perf", "--workflow", "test/broken"]).await["jobs"], 1);
    let mut counted = 0.0;
    for node in &cluster.nodes {
        until_metrics(node.http_port, &[("workflow_success_rate ", 75.0)]).await;
        counted += metric(node.http_port, "casare_jobs_completed_total{").await.expect("it responds");
    }
    assert_eq!(counted, 4.0, "the sum over all nodes");

    cluster.nodes[leader].kill();
    let expected = [("robot_availability ", 66.7), ("casare_robots_total{status=\"offline\"}", 1.0)];
    until_metrics(cluster.nodes[other].http_port, &expected).await;
    let health = operator.run(&["health", "--all", "-o", "json"]).await.json(1);
    assert_eq!(health["nodes"][leader]["status"], "down", "{health}");
    assert!(health["nodes"][last]["memoryPercent"].is_f64(), "{health}");

    // One node of three has no leader, and has lost its memory.
    cluster.nodes[last].kill();
    cluster.nodes[other].kill();
    cluster.start_node(other);
    until_reported(&operator, 3, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn report_has_all_jobs_of_a_burst_after_a_kill() {
    let mut cluster = Cluster::start("monitor-burst", 1, 16).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    operator.must(&["workflow", "deploy", "docs/examples/queue-invoice.yaml"]).await;
    operator.until_accepted(&["queue", "create", "invoices", "--workflow", "examples/queue-invoice"]).await;

    let examples = include_str!("../../docs/examples/queue-invoices.jsonl");
    let file = cluster.root().join("invoices.jsonl");
    std::fs::write(&file, examples.repeat(350)).expect("the file can be written");
    operator.must(&["queue", "add", "invoices", "--data", &format!("@{}", file.display())]).await;
    until_reported(&operator, 1_050, 0).await;

    cluster.nodes[0].kill();
    cluster.start_node(0);
    until_reported(&operator, 1_050, 0).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn streams_and_metrics_follow_events_and_approvals() {
    let cluster = Cluster::start("monitor-streams", 1, 4).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    operator.until_accepted(&["schedule", "create", "orders", "docs/examples/schedule-event.yaml"]).await;
    operator.must(&["event", "publish", "com.example.order"]).await;
    until_reported(&operator, 1, 0).await;
    operator.must(&["schedule", "pause", "orders"]).await;
    for kind in ["com.example.order", "com.example.other", "com.example.order"] {
        operator.must(&["event", "publish", kind]).await;
    }
    assert_eq!(operator.must(&["streams", "count", "com.example.order"]).await.trim(), "3");
    let consumer = operator.json(&["streams", "consumer", "events", "orders"]).await;
    assert_eq!((&consumer["state"], &consumer["pending"]), (&json!("paused"), &json!(2)));
    assert_eq!(operator.json(&["streams", "info", "com.example.other"]).await["consumers"], json!([]));
    assert_eq!(operator.run(&["streams", "info", "missing"]).await.code, Some(3));

    let asking = |within| {
        let with = json!({ "title": "Pay?", "within": within });
        workflows::document("asking", &json!([{ "ask": { "call": "approval", "with": with } }]))
    };
    operator.submit(&asking("PT1S")).await;
    let job = operator.submit(&asking("PT1H")).await;
    operator.until_accepted(&["approval", "grant", &job]).await;
    until_reported(&operator, 2, 1).await;
    let stored = operator.json(&["streams", "count", "events"]).await.as_f64().expect("it is a number");
    let expected = [
        ("casare_schedule_runs_total ", 1.0),
        ("fleet_approvals_expired_total ", 1.0),
        ("fleet_approval_response_seconds_count ", 1.0),
        ("fleet_events_total ", stored),
    ];
    until_metrics(port, &expected).await;

    until_api(port).await;
    assert_eq!(send(port, "GET", "/api/v1/streams", &[], "").await.1, operator.json(&["streams"]).await);
    assert_eq!(send(port, "GET", "/api/v1/report?kind=yearly", &[], "").await.0, 400);
    let pages = [
        ("", "node-1"),
        ("report&kind=weekly", "3 jobs ended in 7 days"),
        ("capacity", "needs 6 h of history"),
        ("performance", "test/asking"),
        ("streams", "com.example.other"),
        ("security", "development fleet"),
    ];
    for (tab, part) in pages {
        let (code, page) = send(port, "GET", &format!("/monitoring?tab={tab}"), &[], "").await;
        assert!(code == 200 && text(&page).contains(part), "{tab}: {page}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_admins_read_the_security_report() {
    let cluster = Cluster::start_secured("monitor-security", 2, 2).await;
    let follower = Operator::at(cluster.nodes[1].endpoint());
    let admin = follower.with_credential(cluster.credential_file());
    admin.until_accepted(&["key", "create", "brief", "--role", "viewer", "--ttl", "1h"]).await;
    let viewer = follower.with_key(&admin.create_key("ann", &["--role", "viewer"]).await);
    let root = follower.with_key(&admin.create_key("root", &["--role", "admin"]).await);
    viewer.must(&["report", "capacity"]).await;
    assert_eq!(viewer.run(&["report", "security"]).await.code, Some(5));
    assert_eq!(viewer.run(&["queue", "create", "orders"]).await.code, Some(5));
    for operator in [admin, root] {
        until("all findings", BOUND, || async {
            let report = operator.must(&["report", "security"]).await;
            let parts =
                ["key `brief` expires", "key `root` may do everything", "queue.set by", "have TLS or are local"];
            parts.iter().all(|part| report.contains(part)).then_some(()).ok_or(report)
        })
        .await;
    }
}

/// A node recovers 1,000 jobs at its start. More can only come from the stored history.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: the leader stores only complete minutes"]
async fn stored_history_survives_a_restart() {
    let mut cluster = Cluster::start("monitor-history", 1, 16).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    let file = cluster.root().join("broken.json");
    std::fs::write(&file, failing()).expect("the directory is writable");
    operator.until_accepted(&["workflow", "deploy", &file.display().to_string()]).await;
    operator.until_accepted(&["queue", "create", "many", "--workflow", "test/broken"]).await;
    let added = operator.run_with(&["queue", "add", "many", "--data", "-"], "{}\n".repeat(1_100).as_bytes()).await;
    assert_eq!(added.code, Some(0), "{added:#?}");
    until("the leader to store jobs", BOUND * 4, || async {
        (metric(port, "fleet_history_writes_total ").await? > 0.0).then_some(()).ok_or("no write".to_owned())
    })
    .await;
    until_reported(&operator, 0, 1_100).await;
    cluster.nodes[0].kill();
    cluster.start_node(0);
    until_reported(&operator, 0, 1_100).await;
}
