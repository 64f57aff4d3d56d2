//! Assistants: the official client of the Model Context Protocol uses a fleet, over HTTP and through `fleetctl mcp`.

use std::process::Command;

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, Output, send, text};
use crate::operator::needs::folder_with;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs the Python package mcp"]
async fn official_client_runs_a_job_over_both_transports() {
    let sdk = folder_with("the Python package `mcp`", "FLEET_MCP_SDK_DIR");
    let cluster = Cluster::start("op-mcp", 1, 4).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    operator.until_accepted(&["queue", "create", "orders"]).await;
    let command = operator.command(&["mcp", "--allow", "job.submit"]);
    let words = [command.get_program()].into_iter().chain(command.get_args());
    let through_fleetctl: Vec<String> = words.map(|word| word.to_string_lossy().into_owned()).collect();
    let over_http = vec![format!("http://127.0.0.1:{port}/mcp?allow=job.submit")];
    // `auto` selects the latest version of the protocol, `legacy` one that begins with a handshake.
    for (mode, server) in
        [("auto", &over_http), ("legacy", &over_http), ("auto", &through_fleetctl), ("legacy", &through_fleetctl)]
    {
        let mut client = Command::new("python3");
        client.args(["tests/operator/mcp_client.py", mode]).args(server).env("PYTHONPATH", &sdk);
        let received = Output::from(client.output().expect("python3 can be started")).json(0);
        assert_eq!(received["ended"]["state"], "completed", "{mode} {server:?}: {received}");
        let tools = received["tools"].as_array().expect("a list");
        assert!(tools.contains(&json!("submit")) && !tools.contains(&json!("job_cancel")), "{received}");
        assert_eq!(received["checked"]["valid"], false);
        assert!(text(&received["missing"]["error"]).contains("does not exist"), "{received}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn assistant_only_reads_unless_its_user_allows_more() {
    let cluster = Cluster::start("op-mcp-reading", 1, 4).await;
    let (port, operator) = (cluster.nodes[0].http_port, Operator::at(cluster.nodes[0].endpoint()));
    operator.until_accepted(&["queue", "create", "orders"]).await;
    let call = async |path: &str, headers: &[(&str, &str)], name: &str, arguments: Value| {
        let params = json!({ "name": name, "arguments": arguments });
        let message = json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": params }).to_string();
        send(port, "POST", path, headers, &message).await
    };
    let orders = json!({ "queue": "orders" });
    let (status, read) = call("/mcp", &[], "queue_get", orders.clone()).await;
    let content = &read["result"]["content"][0]["text"];
    assert!(status == 200 && text(content).contains("\"name\":\"orders\""), "{read}");
    let (_, refused) = call("/mcp", &[], "queue_pause", orders.clone()).await;
    assert!(text(&refused["error"]["message"]).contains("does not allow it `queue.control`"), "{refused}");
    let (_, unknown) = call("/mcp", &[], "queue_get", json!({ "name": "orders" })).await;
    assert_eq!(unknown["result"]["isError"], true, "{unknown}");
    let (_, paused) = call("/mcp?allow=queue.control", &[], "queue_pause", orders.clone()).await;
    assert_eq!(paused["result"]["isError"], false, "{paused}");
    let (status, never) = call("/mcp?allow=approval.decide", &[], "approval_grant", json!({ "approval": "1" })).await;
    assert!(status == 400 && text(&never["detail"]).contains("approval.decide"), "{never}");
    for headers in [[("Origin", "http://evil.example")], [("X-Forwarded-For", "192.0.2.1")]] {
        assert_eq!(call("/mcp", &headers, "queue_get", orders.clone()).await.0, 403, "{headers:?}");
    }
}
