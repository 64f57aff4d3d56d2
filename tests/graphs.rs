//! Graphs, contracts and streams, with real processes.

mod commits;
mod contracts;
mod judges;

use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, Output, until_api, words};

const GRAPH: &str = "acme/shop/prod/team";
/// The same in the routes of Demon.
const QUERY: &str = "tenantId=acme&projectId=shop&namespace=prod&graphId=team";

fn node(id: &str) -> Value {
    json!({ "op": "add-node", "nodeId": id, "labels": ["Person"], "properties": [{ "key": "name", "value": id }] })
}

fn edge(from: &str, to: &str) -> Value {
    json!({ "op": "add-edge", "edgeId": format!("{from}-{to}"), "from": from, "to": to, "label": "knows", "properties": [] })
}

/// Runs `fleetctl graph LINE` for [`GRAPH`], with `mutations` as its standard input.
async fn graph(operator: &Operator, line: &str, mutations: &Value) -> Output {
    let line = format!("graph {line} -g {GRAPH} -o json");
    operator
        .run_with(&words(&line), if mutations.is_null() { String::new() } else { mutations.to_string() }.as_bytes())
        .await
}

/// The data in the envelope of a command that must succeed.
async fn written(operator: &Operator, line: &str, mutations: &Value) -> Value {
    graph(operator, line, mutations).await.json(0)["result"]["data"].take()
}

/// Waits until the site accepts the commands of this version.
async fn until_current(operator: &Operator) {
    operator
        .until_accepted(&words(
            "contracts publish --name probe --version 1.0.0 --json-schema docs/examples/hello.json --dry-run",
        ))
        .await;
}

/// A development fleet of one node, with its operator and its HTTP port.
async fn one_node(name: &str) -> (Cluster, Operator, u16) {
    let cluster = Cluster::start(name, 1, 4).await;
    let (operator, port) = (Operator::at(cluster.nodes[0].endpoint()), cluster.nodes[0].http_port);
    until_current(&operator).await;
    until_api(port).await;
    (cluster, operator, port)
}
