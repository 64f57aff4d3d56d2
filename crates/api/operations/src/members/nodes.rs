//! Nodes.

pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{Node, Nodes, RemovedNode};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::shortlist::Shortlist;

operations! {
    /// List the nodes of a site
    LIST: Shortlist => Nodes = "node list", FleetListNodes, Get "/nodes", list;
    /// Show a node
    GET: Which => Node = "node get", FleetListNodes, Get "/nodes/{node}", get;
    /// Stop placing jobs on a node, and move its jobs when their running steps have ended
    DRAIN: Drain => Node = "node drain", FleetDrainNode, Post "/nodes/{node}/drain", drain;
    /// Place jobs on a drained or isolated node again
    RESUME: Which => Node = "node resume", FleetDrainNode, Post "/nodes/{node}/resume", resume;
    /// Remove a node from the fleet permanently and revoke its certificate
    REMOVE: Which => RemovedNode = "node remove", FleetRemoveNode, Delete "/nodes/{node}", remove;
}

async fn list(calls: Calls, shortlist: Shortlist) -> Result<Nodes, Error> {
    let mut found = Nodes::from(&calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?);
    shortlist.apply(&mut found.nodes);
    Ok(found)
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name or id of the node.
    pub node: String,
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
pub struct Drain {
    /// Name or id of the node.
    pub node: String,
    /// Interrupt the steps that still run after this time, milliseconds. The default is to let them finish.
    pub deadline_ms: Option<u64>,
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
