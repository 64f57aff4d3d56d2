//! Terminal controls and direction marks in the data of jobs.

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::until_state;
use crate::harness::tool::{Operator, Output, text};
use crate::harness::workflows::document;

/// Controls that clear a screen, and marks that reverse text.
const HOSTILE: &str = "pay\u{9b}2J \u{1b}[2J\u{7f} \u{202e}0001\u{2066}\u{200f} \\u202e é";

fn assert_harmless(output: &Output) {
    let all = [output.stdout.as_str(), &output.stderr].concat();
    assert!(all.contains("pay"), "the text is missing: {output:?}");
    assert!(!all.contains(['\u{9b}', '\u{1b}', '\u{7f}', '\u{202e}', '\u{2066}', '\u{200f}']), "{output:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn output_has_no_controls_and_keeps_its_data() {
    let cluster = Cluster::start("op-escapes", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let input = json!({ "text": HOSTILE, "mark": "pay\u{202e}" });
    let (given, echo) = (input.to_string(), document("echo", &json!([{ "echo": { "set": "${ . }" } }])));
    for format in ["table", "json", "yaml"] {
        let output = operator.run_with(&["submit", "-", "--input", &given, "--wait", "-o", format], &echo).await;
        assert_harmless(&output);
        let read = fleet_workflow::source::parse(output.stdout.as_bytes()).expect("JSON is YAML too");
        assert_eq!(read.root.to_value(), input, "{format}");
    }
    let exported = operator.run(&["job", "export"]).await;
    assert_harmless(&exported);
    let first: Value = serde_json::from_str(exported.stdout.lines().next().expect("a job")).expect("JSON");
    assert_eq!(first["output"], input);

    let ask =
        json!([{ "ask": { "call": "approval", "with": { "title": "${ .mark }", "description": "${ .text }" } } }]);
    let asking = operator.run_with(&["submit", "-", "--input", &given], &document("ask", &ask)).await.stdout;
    until_state(&cluster.client(), asking.trim(), "awaiting_approval").await;
    let approval = text(&operator.json(&["approval", "list"]).await["approvals"][0]["approvalId"]);
    for command in [["approval", "get", &approval], ["job", "get", asking.trim()], ["queue", "get", HOSTILE]] {
        assert_harmless(&operator.run(&command).await);
    }

    let file = String::from_utf8(document("marked", &json!([{ "echo": { "set": { "a": "\u{202e}" } } }])));
    let file = file.expect("text");
    let deployed = operator.run_with(&["workflow", "deploy", "-"], file.as_bytes()).await.stdout;
    assert_eq!(operator.must(&["workflow", "get", deployed.trim()]).await.trim_end(), file, "a pipe gets the file");
}
