//! Files of CasareRPA and Demon on a fleet: the commands that accept them, and a killed robot.

use serde_json::{Value, json};

use super::path_text;
use crate::harness::cluster::Cluster;
use crate::harness::jobs::{output_of, submit, until_assigned};
use crate::harness::recorder::Recorder;
use crate::harness::tool::{Operator, text};

fn node(id: &str, node_type: &str, config: Value) -> (String, Value) {
    (id.to_owned(), json!({"node_id": id, "node_type": node_type, "config": config, "position": [0, 0]}))
}

/// A graph that requests a step of `url` for each of three numbers, and adds them. The second request takes three seconds.
fn graph(url: &str) -> Vec<u8> {
    let sum = json!({"a": "{{sum}}", "b": "{{item}}", "operation": "add", "output_var": "sum"});
    let nodes = serde_json::Map::from_iter([
        node("each", "ForLoopStartNode", json!({"items": [1, 3000, 3]})),
        node("fetch", "HttpRequestNode", json!({"method": "POST", "url": url.to_owned() + "/n{{item}}?ms={{item}}"})),
        node("add", "MathOperationNode", sum),
        node("again", "ForLoopEndNode", json!({"paired_start_id": "each"})),
        node("say", "LogNode", json!({"message": "The sum is {{sum}}", "level": "info"})),
    ]);
    let edges = [
        ("each", "body", "fetch"),
        ("fetch", "exec_out", "add"),
        ("add", "exec_out", "again"),
        ("each", "completed", "say"),
    ];
    let connections = edges
        .map(|(from, port, to)| json!({"source_node": from, "source_port": port, "target_node": to, "target_port": "exec_in"}));
    let graph =
        json!({"metadata": {"name": "Add up"}, "nodes": nodes, "connections": connections, "variables": {"sum": 0}});
    graph.to_string().into_bytes()
}

/// A ritual that waits between two functions.
const RITUAL: &str = "docs/examples/demon/reminder.yaml";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imported_files_survive_a_killed_robot() {
    let (recorder, mut cluster) = (Recorder::start().await, Cluster::start("import-kill", 3, 2).await);
    let (client, operator) = (cluster.client(), Operator::at(cluster.nodes[0].endpoint()));
    let ritual = text(&operator.json(&["submit", RITUAL, "--input", r#"{"seconds": 3}"#]).await["jobId"]);
    let job = submit(&client, graph(&recorder.url())).await;
    recorder.until_requested("n3000").await;
    let robot = cluster.index_of(&until_assigned(&client, &job).await);
    cluster.nodes[robot].kill();
    let output = output_of(&client, &job).await;
    assert_eq!(output["sum"], 3004);
    assert_eq!(
        ["n1", "n3000", "n3"].map(|step| recorder.of_step(step).len()),
        [1, 2, 1],
        "only the running step repeats"
    );
    let undisturbed = operator.run_with(&["run", "-"], &graph(&recorder.url())).await;
    assert!(undisturbed.stderr.contains("The sum is 3004"), "{undisturbed:?}");
    assert_eq!(undisturbed.json(0), output);
    assert_eq!(output_of(&client, &ritual).await["echoed_message"], "The invoice is still open.");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deployed_and_converted_files_are_the_same_workflow() {
    let (recorder, cluster) = (Recorder::start().await, Cluster::start("import-convert", 1, 2).await);
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let [original, converted] = ["graph.json", "converted.yaml"].map(|name| path_text(&cluster.root().join(name)));
    std::fs::write(&original, graph(&recorder.url())).expect("the folder is writable");
    operator.must(&["workflow", "convert", &original, &converted]).await;
    assert!(operator.try_run(&["workflow", "convert", &original, &converted]).await.is_err(), "it replaces no file");
    operator.must(&["validate", &original, &converted, RITUAL]).await;
    assert_eq!(operator.json(&["explain", &original]).await, operator.json(&["explain", &converted]).await);
    assert!(operator.must(&["explain", "--svg", &original]).await.contains("fetch"));
    let name = text(&operator.json(&["workflow", "deploy", &original]).await["workflows"][0]["workflow"]);
    assert_eq!(
        operator.must(&["workflow", "get", &name]).await,
        std::fs::read_to_string(&converted).expect("it exists")
    );
    assert_eq!(operator.json(&["submit", &name, "--wait"]).await["sum"], 3004);

    let nodes = serde_json::Map::from_iter([
        node("ask", "AIAgentNode", json!({})),
        node("chat", "TelegramSendMediaGroupNode", json!({})),
    ]);
    let file = json!({"metadata": {"name": "Desktop"}, "nodes": nodes, "connections": []}).to_string();
    let refused = operator.run_with(&["submit", "-"], file.as_bytes()).await;
    let names_both = |line: &str| line.contains("AIAgentNode") && line.contains("TelegramSendMediaGroupNode");
    assert!(refused.code != Some(0) && refused.stderr.lines().any(names_both), "{refused:?}");
}
