//! Nodes.

use fleet_core::NodeId;
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{all, text};
use crate::shortlist::Listed;

/// A node.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Node>)]
pub struct Node {
    pub node_id: Option<String>,
    pub name: String,
    pub site: String,
    pub state: NodeState,
    pub leader: bool,
    pub voter: bool,
    pub tags: Vec<String>,
    pub slots: u32,
    pub slots_busy: u32,
    pub version: String,
    pub address: Option<String>,
    pub http_address: Option<String>,
    pub without_copy: bool,
    pub platform: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub load_is_old: bool,
    /// Always empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

impl Node {
    /// Its part in the site's group. It is empty for a node that has a copy, but no vote.
    pub fn role(&self) -> &'static str {
        match (self.leader, self.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) if self.without_copy => "no-copy",
            (false, false) => "",
        }
    }

    /// The busy slots for people: a question mark if the figure is old.
    pub fn busy_text(&self) -> String {
        if self.load_is_old { "?".to_owned() } else { self.slots_busy.to_string() }
    }
}

impl From<&v1::Node> for Node {
    fn from(node: &v1::Node) -> Self {
        Self {
            node_id: NodeId::from_slice(&node.node_id).map(|id| id.to_string()),
            name: node.name.clone(),
            site: node.site.clone(),
            state: node.state.as_str().into(),
            leader: node.leader,
            voter: node.voter,
            tags: node.tags.clone(),
            slots: node.slots,
            slots_busy: node.slots_busy,
            version: node.version.clone(),
            address: text(&node.address),
            http_address: text(&node.http_address),
            without_copy: node.without_copy,
            load_is_old: node.load_is_old,
            warnings: Vec::new(),
            // Earlier releases ran only on Linux.
            platform: text(&node.platform).unwrap_or_else(|| "linux".to_owned()),
        }
    }
}

/// The nodes of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListNodesResponse>)]
pub struct Nodes {
    pub nodes: Vec<Node>,
}

impl From<&v1::ListNodesResponse> for Nodes {
    fn from(response: &v1::ListNodesResponse) -> Self {
        Self { nodes: all(&response.nodes) }
    }
}

/// A node that was removed, as the request named it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RemoveNodeRequest>)]
pub struct RemovedNode {
    pub node: String,
}

impl From<&v1::RemoveNodeRequest> for RemovedNode {
    fn from(request: &v1::RemoveNodeRequest) -> Self {
        Self { node: request.node.clone() }
    }
}

impl Listed for Node {
    const SURVEYED_MAX: usize = 20;

    fn has_problem(&self) -> bool {
        self.state != NodeState::Alive
    }

    fn texts(&self) -> Vec<&str> {
        let tags = self.tags.iter().map(String::as_str);
        tags.chain([
            self.name.as_str(),
            self.state.as_str(),
            self.role(),
            self.platform.as_str(),
            self.version.as_str(),
        ])
        .collect()
    }
}

states! {
    /// The state of a node.
    NodeState {
        Alive = "alive",
        Suspect = "suspect",
        Draining = "draining",
        Isolated = "isolated",
        Down = "down",
        Left = "left",
    }
}
