//! Schedules: the examples of the manual on real nodes, and the schedules of deployed workflows.

use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of};
use crate::harness::tool::{Operator, Output, words};
use crate::harness::wait::until;

/// Starts a site that accepts schedules, and an operator at its first node.
async fn start(name: &str, slots: u32) -> (Cluster, Operator) {
    let cluster = Cluster::start(name, 3, slots).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let create = ["schedule", "create", "first", "docs/examples/schedule-every.yaml", "--every", "1h"];
    operator.until_accepted(&create).await;
    operator.must(&["schedule", "delete", "first"]).await;
    (cluster, operator)
}

/// The output of a job that the schedule `name` has started.
async fn output_by(client: &FleetConnection, operator: &Operator, name: &str) -> Value {
    let job = until(&format!("schedule {name} to start a job"), JOB_BOUND, || async {
        let schedule = operator.json(&["schedule", "get", name]).await;
        let mut recent = schedule["recent"].as_array().into_iter().flatten();
        let job = recent.find_map(|one| one["jobId"].as_str()).map(str::to_owned);
        job.ok_or_else(|| schedule.to_string())
    })
    .await;
    output_of(client, &job).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn examples_of_the_manual_start_jobs() {
    let (cluster, operator) = start("schedules", 4).await;
    let client = cluster.client();

    operator.must(&["workflow", "deploy", "docs/examples/schedule-cron.yaml"]).await;
    let mut preview =
        operator.command(&["schedule", "preview", "examples/schedule-cron", "--count", "3", "-o", "json"]);
    let preview = preview.env("TZ", "America/New_York").output().expect("fleetctl can be started");
    let preview = Output::from(preview).json(0);
    let has = |index: usize, key: &str, part: &str| {
        preview["ticks"][index][key].as_str().is_some_and(|time| time.contains(part))
    };
    assert!((0..3).all(|index| has(index, "time", "T09:00:00+0")), "{preview}");
    assert!(has(0, "local", ":00:00-0"), "{preview}");
    let job = operator.must(&["schedule", "trigger", "examples/schedule-cron"]).await;
    assert_eq!(output_of(&client, job.trim()).await, json!({ "greeting": "Good morning, Ada!" }));

    let file = "docs/examples/schedule-every.yaml";
    operator.must(&["schedule", "create", "heartbeat", file, "--every", "1s", "--overlap", "skip"]).await;
    assert_eq!(output_by(&client, &operator, "heartbeat").await, json!({ "alive": true }));
    operator.must(&["schedule", "delete", "heartbeat"]).await;

    operator.must(&["workflow", "deploy", "docs/examples/schedule-event.yaml"]).await;
    operator.must(&["event", "publish", "com.example.order", "--data", r#"{"number": 7}"#]).await;
    assert_eq!(output_by(&client, &operator, "examples/schedule-event").await, json!({ "confirmed": 7 }));
}

fn workflow(version: &str, schedule: &str) -> Vec<u8> {
    let document = format!("document: {{dsl: 1.0.3, namespace: shop, name: daily, version: {version}}}");
    format!("{document}\n{schedule}\ndo: [{{s: {{set: {{x: 1}}}}}}]\n").into_bytes()
}

/// Deploys a version on the node at `index`, and returns the reported change of its schedule.
async fn deploy(cluster: &Cluster, index: usize, version: &str, schedule: &str) -> String {
    let request = v1::DeployRequest { files: vec![workflow(version, schedule)], ..Default::default() };
    let response = cluster.client_of(&[index]).deploy(request).await.expect("the file is valid");
    assert_eq!(response.workflows[0].schedule_error, "");
    response.workflows[0].schedule.clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deployments_create_change_and_remove_a_schedule() {
    let (cluster, operator) = start("scheduled-versions", 1).await;
    let (daily, weekly) = ("schedule: {cron: '@daily'}", "schedule: {cron: '@weekly'}");
    assert_eq!(deploy(&cluster, 0, "1.1.0", daily).await, "created");
    assert_eq!(deploy(&cluster, 0, "1.1.0", daily).await, "unchanged");
    assert_eq!(deploy(&cluster, 0, "1.0.0", weekly).await, "", "an older version changes nothing");
    assert_eq!(deploy(&cluster, 1, "1.2.0", weekly).await, "changed");
    let schedule = operator.json(&["schedule", "get", "shop/daily"]).await;
    assert_eq!((&schedule["cron"], &schedule["workflow"]), (&json!("@weekly"), &json!("shop/daily:1.2.0")));
    assert_eq!(deploy(&cluster, 1, "1.3.0", "").await, "removed");
    assert_eq!(operator.json(&["schedule", "list"]).await["schedules"], json!([]));
    let (client, files) = (cluster.client(), vec![workflow("2.0.0", "schedule: {cron: often}")]);
    let refused =
        client.deploy(v1::DeployRequest { files, ..Default::default() }).await.expect_err("the expression is invalid");
    assert!(refused.message.contains("has 1 fields"), "{refused}");
}

const NEEDS_CUSTOMER: &str = "input: {schema: {document: {type: object, required: [customer]}}}";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn input_that_fails_the_schema_is_refused_or_warned_of() {
    let (cluster, operator) = start("scheduled-input", 1).await;
    let files = vec![workflow("1.0.0", &format!("{NEEDS_CUSTOMER}\nschedule: {{cron: '@daily'}}"))];
    let refused = cluster
        .client()
        .deploy(v1::DeployRequest { files, ..Default::default() })
        .await
        .expect_err("each job would fail");
    assert!(refused.message.contains("customer"), "{refused}");
    deploy(&cluster, 0, "1.0.0", NEEDS_CUSTOMER).await;
    let create = "schedule create s shop/daily --every 1h";
    let refused = operator.run(&words(create)).await;
    assert!(refused.code == Some(2) && refused.stderr.contains("customer"), "{refused:#?}");
    operator.must(&words(&format!(r#"{create} --input {{"customer":1}}"#))).await;
    assert_eq!(operator.run(&words("schedule set s --input {}")).await.code, Some(2));

    let job = operator.must(&words("schedule trigger s")).await;
    output_of(&cluster.client(), job.trim()).await;
    let listed = operator.json(&words("schedule list")).await["schedules"][0].take();
    assert_eq!((&listed["lastResult"], &listed["lastJobId"]), (&json!("completed"), &json!(job.trim())));

    let warned = operator.run(&words("submit shop/daily")).await;
    assert!(warned.code == Some(0) && warned.stderr.contains("customer"), "{warned:#?}");
    assert_eq!(operator.json(&words(r#"submit shop/daily --input {"customer":1}"#)).await.get("warnings"), None);
}

/// Waits until the schedule `name` has `value` in `member`.
async fn until_member(operator: &Operator, name: &str, member: &str, value: &str) -> Value {
    until(&format!("{member} of {name} to be {value}"), JOB_BOUND, || async {
        let schedule = operator.json(&["schedule", "get", name]).await;
        if schedule[member] == value { Ok(schedule) } else { Err(schedule.to_string()) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn schedule_follows_releases_or_shows_that_it_is_pinned() {
    let (cluster, operator) = start("scheduled-latest", 1).await;
    deploy(&cluster, 0, "1.0.0", "").await;
    operator.must(&words("schedule create pinned shop/daily --every 1h")).await;
    operator.until_accepted(&words("schedule create follows shop/daily --every 1h --follow-latest")).await;
    let request = v1::DeployRequest { files: vec![workflow("1.1.0", "")], ..Default::default() };
    let deployed = cluster.client_of(&[cluster.leader(&[0, 1, 2]).await]).deploy(request).await.expect("it is valid");
    assert_eq!(deployed.workflows[0].pinned_schedules, ["pinned"]);
    until_member(&operator, "follows", "workflow", "shop/daily:1.1.0").await;
    assert_eq!(until_member(&operator, "pinned", "newerVersion", "1.1.0").await["workflow"], "shop/daily:1.0.0");

    deploy(&cluster, 0, "1.2.0", NEEDS_CUSTOMER).await;
    let kept = until_member(&operator, "follows", "newerVersion", "1.2.0").await;
    assert!(kept["followError"].as_str().is_some_and(|error| error.contains("customer")), "{kept}");
    let changed = operator.json(&words(r#"schedule set follows --input {"customer":1}"#)).await;
    assert_eq!(changed["schedule"]["workflow"], "shop/daily:1.2.0");
    operator.must(&words("workflow delete shop/daily:1.2.0")).await;
    until_member(&operator, "follows", "workflow", "shop/daily:1.1.0").await;

    let pin = "schedule set follows --workflow shop/daily:1.0.0";
    assert_eq!(operator.run(&words(pin)).await.code, Some(2));
    let pinned = operator.json(&words(&format!("{pin} --follow-latest=false"))).await["schedule"].take();
    assert_eq!((&pinned["workflow"], &pinned["followLatest"]), (&json!("shop/daily:1.0.0"), &json!(false)));
}
