//! The tables of `fleetctl` in terminals of several widths, with the longest names.

use std::process::Command;

use serde_json::json;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::until_state;
use crate::harness::node::binary;
use crate::harness::tool::Operator;
use crate::harness::workflows::document;

const WIDTHS: [usize; 3] = [80, 100, 160];

/// Each has at least one row.
const TABLES: [&str; 12] = [
    "status",
    "node list",
    "site list",
    "token list",
    "workflow list",
    "job list",
    "queue list",
    "schedule list",
    "trigger list",
    "approval list",
    "deadletter list",
    "event list",
];

/// What `fleetctl table` prints in a terminal with `width` columns.
fn in_terminal(endpoint: &str, width: usize, table: &str) -> String {
    let line = format!("stty cols {width} && exec \"$FLEETCTL\" {table}");
    let mut command = Command::new("script");
    command.args(["--quiet", "--return", "--command", &line, "/dev/null"]).env_clear();
    command.env("PATH", std::env::var_os("PATH").unwrap_or_default()).env("SHELL", "/bin/sh");
    command.env("FLEETCTL", binary("fleetctl")).env("FLEET_ENDPOINT", endpoint);
    let output = command.output().expect("`script` can be started");
    let text = String::from_utf8(output.stdout).expect("fleetctl writes UTF-8");
    assert!(output.status.success(), "{table}: {text}");
    text
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs script"]
async fn every_table_fits_the_terminal() {
    let cluster = Cluster::start("op-terminals", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let name = "long-name-".repeat(7)[..63].to_owned();
    operator.until_accepted(&["queue", "create", &name, "--retries", "1"]).await;
    operator.must(&["token", "create"]).await;
    operator.must(&["workflow", "deploy", "docs/examples/approval-gate.yaml"]).await;
    operator.must(&["schedule", "create", &name, "docs/examples/hello.yaml", "--every", "1d"]).await;
    operator.must(&["trigger", "create", &name, "--webhook", "--auth", "none"]).await;
    operator.must(&["event", "publish", &format!("org.example.{name}")]).await;
    let error = json!({ "type": "https://example.com/broken", "status": 500, "title": "It is broken. ".repeat(20) });
    let question = json!({ "call": "approval", "with": { "title": "Continue? ".repeat(20), "by": name } });
    for (task, queue, state) in [
        (json!({ "raise": { "error": error } }), name.as_str(), "dead_lettered"),
        (question, "default", "awaiting_approval"),
    ] {
        let workflow = document(&name, &json!([{ "task": task }]));
        let output = operator.run_with(&["submit", "-", "--queue", queue, "-o", "json"], &workflow).await.json(0);
        until_state(&cluster.client(), output["jobId"].as_str().expect("an id"), state).await;
    }
    let mut too_wide = String::new();
    for (table, width) in TABLES.iter().flat_map(|table| WIDTHS.map(|width| (table, width))) {
        let text = in_terminal(&cluster.nodes[0].endpoint(), width, table);
        assert!(text.lines().count() > 1, "{table} has no rows: {text}");
        if text.lines().any(|line| line.trim_end().chars().count() > width) {
            too_wide += &format!("{table} in {width} columns:\n{text}\n");
        }
    }
    assert!(too_wide.is_empty(), "{too_wide}");
}
