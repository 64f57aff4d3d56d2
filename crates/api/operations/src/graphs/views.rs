//! Graphs, their commits and tags, and the results of queries.

use fleet_contracts::graph::{Difference, Edge, GraphChange, GraphEvent, Node};
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::text;

/// The JSON that a node has sent about a graph.
pub(crate) fn decode<T: DeserializeOwned>(json: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(json)
        .map_err(|source| Error::new(ErrorKind::Internal, "read a part of a graph").with_source(source))
}

/// A graph.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::GraphInfo>)]
pub struct Graph {
    /// `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// The id of its newest commit.
    pub newest: String,
    pub commits: u64,
    pub tags: u64,
    /// The size of its mutations.
    pub bytes: u64,
    pub changed_at: String,
}

impl From<&v1::GraphInfo> for Graph {
    fn from(info: &v1::GraphInfo) -> Self {
        let v1::GraphInfo { graph, newest, commits, tags, bytes, changed_ms } = info.clone();
        Self { graph, newest, commits, tags, bytes, changed_at: Timestamp(changed_ms).to_string() }
    }
}

/// The graphs of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListGraphsResponse>)]
pub struct Graphs {
    pub graphs: Vec<Graph>,
}

/// A commit of a graph.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::GraphEvent>)]
pub struct GraphCommit {
    pub graph: String,
    /// Id of the commit.
    pub commit_id: String,
    /// The commit that it continues.
    pub parent_commit_id: Option<String>,
    /// Whether its author has named no parent. Its id is then computed without one.
    pub parent_implied: bool,
    /// Its position in the stream `GRAPH_COMMITS`.
    pub position: u64,
    pub at: String,
    pub by: String,
    pub mutations_count: u32,
    /// Its changes, if they were requested.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(with = "Vec<serde_json::Map<String, Value>>")]
    pub mutations: Vec<Value>,
}

impl GraphCommit {
    /// The commit in `event`.
    ///
    /// # Errors
    /// If its mutations are damaged.
    pub fn new(event: v1::GraphEvent) -> Result<Self, Error> {
        Ok(Self {
            mutations: if event.mutations.is_empty() { Vec::new() } else { decode(&event.mutations)? },
            graph: event.graph,
            commit_id: event.commit,
            parent_commit_id: text(&event.previous),
            parent_implied: event.is_parent_implied,
            position: event.position,
            at: Timestamp(event.at_ms).to_string(),
            by: event.by,
            mutations_count: event.mutations_count,
        })
    }

    /// Its event in the form of Demon.
    ///
    /// # Errors
    /// If the name of its graph is damaged.
    pub fn into_event(self) -> Result<GraphEvent, Error> {
        let Self { graph, commit_id, parent_commit_id, parent_implied, at, by, mutations_count, mutations, .. } = self;
        let mutations_count = Some(mutations_count);
        let change = GraphChange::Committed { commit_id, parent_commit_id, parent_implied, mutations, mutations_count };
        Ok(GraphEvent { change, scope: graph.parse()?, ts: at, actor: Some(by) })
    }
}

/// A commit or a change of a tag in the form of Demon.
///
/// # Errors
/// If it is damaged.
pub fn event_of(event: v1::GraphEvent) -> Result<GraphEvent, Error> {
    if event.tag.is_empty() {
        return GraphCommit::new(event)?.into_event();
    }
    let (commit_id, previous_commit_id) = (text(&event.commit), text(&event.previous));
    let action = if commit_id.is_some() { "set" } else { "delete" }.to_owned();
    let change = GraphChange::Tagged { tag: event.tag, action, commit_id, previous_commit_id };
    Ok(GraphEvent {
        change,
        scope: event.graph.parse()?,
        ts: Timestamp(event.at_ms).to_string(),
        actor: Some(event.by),
    })
}

/// A commit that a graph has after a request.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct AddedCommit {
    #[serde(flatten)]
    pub commit: GraphCommit,
    /// False if the graph had it before.
    pub created: bool,
    /// What its author may not have meant, such as a branch or the update of a missing node.
    pub warnings: Vec<String>,
}

/// A page of commits, newest first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct GraphCommits {
    /// The commits.
    pub commits: Vec<GraphCommit>,
    /// The next page, if there are more.
    pub next: Option<u64>,
}

/// A name for a commit.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::GraphTag>)]
pub struct GraphTag {
    pub tag: String,
    #[schemars(transform = comment_of::<v1::GraphTag>("commit"))]
    pub commit_id: String,
    /// The time of its last change.
    pub timestamp: String,
}

impl From<&v1::GraphTag> for GraphTag {
    fn from(tag: &v1::GraphTag) -> Self {
        Self { tag: tag.tag.clone(), commit_id: tag.commit.clone(), timestamp: Timestamp(tag.at_ms).to_string() }
    }
}

/// The tags of a graph, by name.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct GraphTags {
    /// The tags.
    pub tags: Vec<GraphTag>,
}

/// Nodes of one commit.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GraphNodes {
    /// Id of the commit that was read.
    pub commit_id: String,
    /// The nearest first, and then by id.
    pub nodes: Vec<Node>,
    /// Those of the named nodes that do not exist at this commit.
    pub missing: Vec<String>,
}

/// The way between two nodes at one commit.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GraphPath {
    /// Id of the commit that was read.
    pub commit_id: String,
    /// The ids of the nodes of a shortest path, with both ends. Empty if there is none.
    pub path: Vec<String>,
    /// Those of the named nodes that do not exist at this commit.
    pub missing: Vec<String>,
}

/// The differences between two commits.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct GraphDiff {
    /// The id of the first commit; `null` for the empty graph.
    pub from: Option<String>,
    /// The id of the second commit.
    pub to: String,
    /// Nodes before edges, each by id.
    pub differences: Vec<Difference>,
}

/// As much of one commit as a drawing can show.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GraphSample {
    /// Id of the commit that was read.
    pub commit_id: String,
    /// The nodes to draw.
    pub nodes: Vec<Node>,
    /// The edges to draw.
    pub edges: Vec<Edge>,
    /// Whether the graph has further nodes or edges.
    pub partial: bool,
}
