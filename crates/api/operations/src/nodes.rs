//! Nodes.

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{Node, Nodes, RemovedNode};
use schemars::JsonSchema;
use serde::Deserialize;

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::{Delete, Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("node list", Method::FleetListNodes, (Get, "/nodes"), "List the nodes of a site", list),
        Operation::new("node get", Method::FleetListNodes, (Get, "/nodes/{node}"), "Show a node", get),
        Operation::new("node drain", Method::FleetDrainNode, (Post, "/nodes/{node}/drain"), "Stop placing jobs on a node", drain),
        Operation::new("node resume", Method::FleetDrainNode, (Post, "/nodes/{node}/resume"), "Place jobs on a drained or isolated node again", resume),
        Operation::new("node remove", Method::FleetRemoveNode, (Delete, "/nodes/{node}"), "Remove a node from the fleet permanently and revoke its certificate", remove),
    ]
}

async fn list(calls: Calls, _: Nothing) -> Result<Nodes, Error> {
    Ok(Nodes::from(&calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Which {
    /// Name or id of the node.
    node: String,
}

async fn get(calls: Calls, which: Which) -> Result<Node, Error> {
    let nodes = calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?.nodes;
    let has_id = |node: &&v1::Node| NodeId::from_slice(&node.node_id).is_some_and(|id| id.to_string() == which.node);
    let found = nodes.iter().find(|node| node.name == which.node).or_else(|| nodes.iter().find(has_id));
    let missing = || Error::new(ErrorKind::NotFound, format!("node `{}` does not exist at this site", which.node));
    found.map(Node::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Drain {
    /// Name or id of the node.
    node: String,
    /// Move running jobs to other nodes after this time, milliseconds. The default is to let them finish.
    deadline_ms: Option<u64>,
}

async fn drain(calls: Calls, drain: Drain) -> Result<Node, Error> {
    let request = v1::DrainNodeRequest { node: drain.node, drain: true, deadline_ms: drain.deadline_ms };
    Ok(Node::from(&calls.fleet(FleetClient::drain_node, request).await?))
}

async fn resume(calls: Calls, which: Which) -> Result<Node, Error> {
    let request = v1::DrainNodeRequest { node: which.node, drain: false, deadline_ms: None };
    Ok(Node::from(&calls.fleet(FleetClient::drain_node, request).await?))
}

async fn remove(calls: Calls, which: Which) -> Result<RemovedNode, Error> {
    let request = v1::RemoveNodeRequest { node: which.node };
    calls.fleet_once(FleetClient::remove_node, request.clone()).await?;
    Ok(RemovedNode::from(&request))
}
