//! The pause of one site and of the whole fleet.

use fleet_core::Timestamp;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use super::{operator_of, refused, until_shown, words};
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{create_schedule, read, submit, until_job, until_state};
use crate::harness::node::Machine;
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::workflows::{document, set_only};

const PLAYBOOK: &str = "{document: {dsl: 1.0.0, namespace: fleet, name: a, version: 1.0.0}, do: [{a: {set: {a: 1}}}]}";

/// Waits for the event `go`, and then runs a child.
fn parent() -> Vec<u8> {
    let child = json!({ "namespace": "examples", "name": "hello", "version": "latest", "input": { "name": "Ada" } });
    let listen = json!({ "to": { "one": { "with": { "type": "go" } } } });
    document("parent", &json!([{ "go": { "listen": listen } }, { "child": { "run": { "workflow": child } } }]))
}

async fn claim(port: u16) -> Value {
    let (status, mut claim) = send(port, "POST", "/api/v1/leases", &[], r#"{"worker": "pc"}"#).await;
    assert_eq!(status, 200, "{claim}");
    claim["lease"].take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pause_outlives_its_leader_and_ends_by_itself() {
    let mut cluster = Cluster::start("ops-pause", 3, 4).await;
    let (operator, client) = (operator_of(&cluster), cluster.client());
    operator.must(&words("workflow deploy docs/examples/hello.yaml")).await;
    let running = submit(&client, parent()).await;
    until_job(&client, &running, "listening", |job| job.reason.contains("listens")).await;

    operator.until_accepted(&["maintenance", "enable", "--for", "1h", "--reason", "new <disks>"]).await;
    let waiting = submit(&client, set_only()).await;
    let external = text(&operator.json(&words("submit docs/examples/hello.yaml --tag external")).await["jobId"]);
    create_schedule(&client, "often", v1::SchedulePlan { every_ms: Some(1_000), ..v1::SchedulePlan::default() }).await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();

    until_job(&client, &waiting, "explained", |job| job.reason.contains("paused for maintenance until")).await;
    until_state(&client, submit(&client, PLAYBOOK.into()).await, "completed").await;
    operator.must(&words("event publish go")).await;
    until_state(&client, &running, "completed").await;
    let port = cluster.nodes[(leader + 1) % 3].http_port;
    assert_eq!(claim(port).await, Value::Null);
    until_shown(&operator, "schedule get often", |shown| shown["skipped"].as_u64() > Some(0)).await;
    let queued = operator.json(&words("job list --state queued")).await;
    assert_eq!(queued["jobs"].as_array().map(Vec::len), Some(3), "one job of the schedule: {queued}");
    for command in ["status", "doctor"] {
        let shown = operator.run(&[command]).await.stdout;
        assert!(shown.contains("no job starts until") && shown.contains("new <disks>"), "{shown}");
    }
    let page = send(port, "GET", "/jobs", &[], "").await.1;
    assert!(text(&page).contains("paused for maintenance") && text(&page).contains("new &lt;disks&gt;"), "{page}");

    let shortened = operator.json(&words("maintenance enable --for 1s")).await;
    assert_eq!(shortened["sites"][0]["reason"], "new <disks>");
    let started = Timestamp(until_state(&client, &waiting, "completed").await.started_ms);
    assert!(started.to_string() >= text(&shortened["sites"][0]["until"]), "{started}: {shortened}");
    assert_eq!(claim(port).await["jobId"], external);
    until_shown(&operator, "job list --state completed --workflow test/set-only", |shown| shown["jobs"][1].is_object())
        .await;
    assert_eq!(operator.json(&words("maintenance status")).await["sites"][0]["state"], "active");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn runbook_routes_pause_and_wrong_ends_are_refused() {
    let cluster = Cluster::start("ops-pause-routes", 1, 4).await;
    let (operator, client, port) = (operator_of(&cluster), cluster.client(), cluster.nodes[0].http_port);
    until_api(port).await;
    operator.until_accepted(&words("maintenance enable --for 1s")).await;
    refused(&operator, &words("maintenance enable"), 2, &["--for", "--until"]).await;
    refused(&operator, &words("maintenance enable --until 2020-01-01"), 2, &["not in the future"]).await;

    let (status, paused) = send(port, "POST", "/api/maintenance/enable", &[], "").await;
    assert_eq!((status, &paused["sites"][0]["state"]), (200, &json!("paused")), "{paused}");
    let job = submit(&client, set_only()).await;
    assert!(read(&client, &job).await.expect("it exists").reason.contains("maintenance"));
    assert!(text(&send(port, "GET", "/maintenance", &[], "").await.1).contains("1 site paused"));
    assert_eq!(send(port, "POST", "/api/maintenance/disable", &[], "").await.1["sites"][0]["state"], "active");
    until_state(&client, &job, "completed").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_sites_are_paused_and_a_lost_one_is_named() {
    let mut cluster = Cluster::start_secured("ops-pause-sites", 1, 4).await;
    let token = cluster.token_for("plant", 1).await;
    cluster.add_node_at(Machine::LOOPBACK, Some(token), &["--site", "plant"]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let states = |shown: &Value| [0, 1].map(|site| shown["sites"][site]["state"].clone());
    until_shown(&operator, "maintenance enable --for 1h", |shown| states(shown) == ["paused", "paused"]).await;
    operator.must(&words("node verify node-2 --site plant --test-job --timeout 1m")).await;
    operator.must(&words("maintenance disable --site plant")).await;
    assert_eq!(states(&operator.json(&words("maintenance status")).await), ["paused", "active"]);

    let versions = operator.json(&words("version --all")).await;
    let (plant, newest) = (&versions["nodes"][1], json!(fleet_model::command::COMMAND_VERSION));
    assert_eq!([&plant["site"], &plant["commandVersion"], &plant["gate"]], [&json!("plant"), &newest, &newest]);
    assert_eq!(versions["mixed"], false);

    cluster.nodes[1].kill();
    let disable = words("maintenance disable -o json");
    let output = operator.run(&disable).await;
    assert_eq!(states(&output.json(4)), ["active", "unknown"]);
    assert!(output.stderr.contains("Site plant did not confirm"), "{output:?}");
}
