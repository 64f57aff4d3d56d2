//! Queues through `fleetctl`: the examples of the manual, and many items while the leader is killed.

use std::collections::BTreeSet;
use std::io::Write;
use std::process::Stdio;

use fleet_protocol::pb::v1;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::{JOB_BOUND, output_of, until_state};
use crate::harness::recorder::Recorder;
use crate::harness::seed::sized;
use crate::harness::tool::{Operator, Output};
use crate::harness::wait::until;

/// An operator with the addresses of all nodes of `cluster`.
fn operator_of(cluster: &Cluster) -> Operator {
    let endpoints: Vec<String> = cluster.nodes.iter().map(|node| node.endpoint()).collect();
    Operator::at(endpoints.join(","))
}

/// Deploys an example and creates the queue `name` for it.
async fn create(operator: &Operator, name: &str, workflow: &str, rules: &[&str]) {
    operator.json(&["workflow", "deploy", &format!("docs/examples/{workflow}.yaml")]).await;
    let workflow = format!("examples/{workflow}");
    let create = [["queue", "create", name, "--workflow", &workflow].as_slice(), rules].concat();
    operator.until_accepted(&create).await;
}

/// The ids of the jobs that `queue add` returned.
fn ids(added: &Value) -> Vec<String> {
    let jobs = added["jobs"].as_array().expect("a list");
    jobs.iter().map(|job| job["jobId"].as_str().expect("an id").to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_invoice_is_checked_once() {
    let cluster = Cluster::start("queue-invoices", 3, 2).await;
    let operator = operator_of(&cluster);
    create(&operator, "invoices", "queue-invoice", &["--concurrency", "5"]).await;
    let data = "@docs/examples/queue-invoices.jsonl";
    let add = ["queue", "add", "invoices", "--data", data, "--reference-field", "invoice"];
    let added = operator.json(&add).await;
    assert_eq!((&added["added"], &added["existing"], &added["refused"]), (&json!(3), &json!(0), &json!(0)));
    for (id, total) in ids(&added).iter().zip([20, 99, 6]) {
        let output = output_of(&cluster.client(), id).await;
        assert_eq!(output["total"].as_f64(), Some(f64::from(total)), "{output}");
    }
    let again = operator.json(&add).await;
    assert_eq!((&again["added"], &again["existing"]), (&json!(0), &json!(3)));
    assert_eq!(ids(&again), ids(&added), "a known reference returns its job");
    let queue = operator.json(&["queue", "get", "invoices"]).await;
    assert_eq!((&queue["rules"]["concurrency"], &queue["jobs"]["completed"]), (&json!(5), &json!(3)), "{queue}");
    operator.json(&["queue", "delete", "invoices", "--yes"]).await;
    assert_eq!(operator.run(&["queue", "get", "invoices"]).await.code, Some(3));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn default_queue_finds_its_oldest_job_behind_those_of_another_queue() {
    let cluster = Cluster::start("queue-oldest", 1, 1).await;
    let operator = operator_of(&cluster);
    create(&operator, "invoices", "queue-invoice", &[]).await;
    operator.json(&["queue", "pause", "invoices"]).await;
    operator.json(&["queue", "pause", "default"]).await;

    let invoice = r#"{"invoice": "a", "items": []}"#;
    let file = cluster.root().join("invoices.jsonl");
    std::fs::write(&file, [invoice; 150].join("\n")).unwrap();
    let added = operator.json(&["queue", "add", "invoices", "--data", &format!("@{}", file.display())]).await;
    assert_eq!(added["added"], 150);
    assert_eq!(operator.json(&["queue", "get", "default"]).await["oldestAt"], Value::Null);

    operator.json(&["submit", "examples/queue-invoice", "--input", invoice]).await;
    let queue = operator.json(&["queue", "get", "default"]).await;
    assert!(queue["oldestAt"].is_string(), "{queue}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_payment_is_retried_then_resolved() {
    let cluster = Cluster::start("queue-payments", 1, 2).await;
    let (operator, recorder) = (operator_of(&cluster), Recorder::start().await);
    let rules = ["--retries", "2", "--retry-delay", "100ms"];
    create(&operator, "payments", "queue-payment", &rules).await;
    let payment = json!({ "bank": format!("{}/fail/pay", recorder.url()), "amount": 7 }).to_string();
    let id = &ids(&operator.json(&["queue", "add", "payments", "--data", &payment]).await)[0];
    until_state(&cluster.client(), id, "dead_lettered").await;
    let keys: Vec<String> = recorder.of_step("pay").into_iter().map(|request| request.key).collect();
    assert_eq!(keys.len(), 3, "{keys:?}");
    assert_eq!(keys.iter().collect::<BTreeSet<_>>().len(), 1, "after a 5xx the payment may have happened");

    let listed = async |more: &[&str]| {
        let list = operator.json(&[["deadletter", "list", "--queue", "payments"].as_slice(), more].concat()).await;
        list["jobs"].as_array().expect("a list").iter().map(|job| job["jobId"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(listed(&[]).await, [json!(id)]);
    let reason = operator.json(&["deadletter", "list"]).await["jobs"][0]["reason"].to_string();
    assert!(!reason.contains("attempts failed"), "the error is more useful: {reason}");
    operator.json(&["deadletter", "resolve", id, "--note", "paid by hand"]).await;
    assert_eq!(listed(&[]).await, [] as [Value; 0]);
    assert_eq!(listed(&["--all"]).await, [json!(id)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_of_one_customer_run_one_after_the_other() {
    let cluster = Cluster::start("queue-reports", 1, 8).await;
    let operator = operator_of(&cluster);
    create(&operator, "reports", "queue-report", &["--key", "${ .customer }", "--per-key", "1"]).await;
    let mut of_ada = Vec::new();
    for id in ids(&operator.json(&["queue", "add", "reports", "--data", "@docs/examples/queue-reports.csv"]).await) {
        let done = until_state(&cluster.client(), &id, "completed").await;
        let output = String::from_utf8_lossy(&done.output).into_owned();
        if output.contains("Ada") {
            of_ada.push((done.started_ms, done.ended_ms));
        }
    }
    of_ada.sort_unstable();
    assert_eq!(of_ada.len(), 3);
    assert!(of_ada.windows(2).all(|pair| pair[0].1 <= pair[1].0), "two ran at the same time: {of_ada:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_leader_loses_and_doubles_no_item() {
    let mut cluster = Cluster::start("queue-items", 3, 1).await;
    let operator = operator_of(&cluster);
    create(&operator, "items", "queue-report", &[]).await;
    operator.json(&["queue", "pause", "items"]).await;
    let count = sized(2_000, 10_000, 10_000);
    let mut adding = operator
        .command(&["queue", "add", "items", "--data", "-", "-o", "json"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the built binary can be run");
    let mut input = adding.stdin.take().expect("a pipe");
    let (half, rest) = (count / 2, count - count / 2);
    let lines = |count: usize| "{\"customer\": \"Ada\", \"month\": \"2026-12\"}\n".repeat(count);
    input.write_all(lines(half).as_bytes()).expect("it reads its input");
    let client = cluster.client();
    until("the first items", JOB_BOUND, || async {
        let response =
            client.list_queues(v1::ListQueuesRequest { name: "items".to_owned(), namespaces: Vec::new() }).await;
        let queues = response.map_err(|error| error.to_string())?.queues;
        if queues[0].jobs["queued"] > 0 { Ok(()) } else { Err("no items yet".to_owned()) }
    })
    .await;
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    input.write_all(lines(rest).as_bytes()).expect("it reads its input");
    drop(input);
    let added = Output::from(adding.wait_with_output().expect("it ends")).json(0);
    assert_eq!(added["added"], json!(count));
    assert_eq!(ids(&added).into_iter().collect::<BTreeSet<_>>().len(), count);
    cluster.start_node(leader);
    cluster.wait_until_serving(leader).await;
    let queue = operator.json(&["queue", "get", "items"]).await;
    assert_eq!(queue["jobs"]["queued"], json!(count), "{queue}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn waiting_job_holds_its_key_also_under_a_new_leader() {
    let mut cluster = Cluster::start("queue-hold", 3, 2).await;
    let (operator, client) = (operator_of(&cluster), cluster.client());
    let file = cluster.root().join("turn.yaml");
    let workflow = "document: {dsl: 1.0.3, namespace: shop, name: turn, version: 1.0.0}\ndo: [{pause: {wait: PT1H}}]";
    std::fs::write(&file, workflow).expect("the file can be written");
    let file = file.to_str().expect("the path is text");
    operator.until_accepted(&["queue", "create", "k", "--key", "${ .c }", "--per-key", "1", "--hold-key"]).await;
    let add = async |key: &str| {
        let data = json!([{ "c": key }]).to_string();
        ids(&operator.json(&["queue", "add", "k", "--workflow", file, "--data", &data]).await).remove(0)
    };
    let (first, second) = (add("a").await, add("a").await);
    until_state(&client, &first, "waiting").await;
    // A later job with another key has started, so the leader has passed over the second one.
    until_state(&client, add("b").await, "waiting").await;
    assert_eq!(operator.json(&["job", "get", &second]).await["attempt"], 0);
    let leader = cluster.leader(&[0, 1, 2]).await;
    cluster.nodes[leader].kill();
    until_state(&client, add("c").await, "waiting").await;
    assert_eq!(operator.json(&["job", "get", &second]).await["attempt"], 0);
    operator.must(&["job", "cancel", &first]).await;
    until_state(&client, &second, "waiting").await;
}
