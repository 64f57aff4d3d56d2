//! Nodes.

use fleet_core::NodeId;
use schemars::JsonSchema;
use serde::Serialize;

use super::{all, text};
use crate::pb::v1;

/// A node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Node {
    node_id: Option<String>,
    name: String,
    site: String,
    state: String,
    leader: bool,
    voter: bool,
    tags: Vec<String>,
    slots: u32,
    slots_busy: u32,
    version: String,
    address: Option<String>,
    http_address: Option<String>,
}

impl From<&v1::Node> for Node {
    fn from(node: &v1::Node) -> Self {
        Self {
            node_id: NodeId::from_slice(&node.node_id).map(|id| id.to_string()),
            name: node.name.clone(),
            site: node.site.clone(),
            state: node.state.clone(),
            leader: node.leader,
            voter: node.voter,
            tags: node.tags.clone(),
            slots: node.slots,
            slots_busy: node.slots_busy,
            version: node.version.clone(),
            address: text(&node.address),
            http_address: text(&node.http_address),
        }
    }
}

/// The nodes of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Nodes {
    nodes: Vec<Node>,
}

impl From<&v1::ListNodesResponse> for Nodes {
    fn from(response: &v1::ListNodesResponse) -> Self {
        Self { nodes: all(&response.nodes) }
    }
}

/// A node that was removed, as the request named it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct RemovedNode {
    node: String,
}

impl From<&v1::RemoveNodeRequest> for RemovedNode {
    fn from(request: &v1::RemoveNodeRequest) -> Self {
        Self { node: request.node.clone() }
    }
}
