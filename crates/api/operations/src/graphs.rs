//! Versioned property graphs.

pub mod capsule;
pub mod views;

use fleet_contracts::graph::Item;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::graphs_client::GraphsClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::views::{
    AddedCommit, Graph, GraphCommit, GraphCommits, GraphDiff, GraphNodes, GraphPath, GraphSample, GraphTag, GraphTags,
    Graphs, decode,
};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

/// Most bytes of a result that is put together from pages.
pub const RESULT_BYTES_MAX: usize = 64 << 20;

operations! {
    /// List the graphs
    LIST: Nothing => Graphs = "graph list", GraphsListGraphs, Get "/graphs", list;
    /// Create a graph with its first commit
    CREATE: Seed => AddedCommit = "graph create", GraphsCommitGraph, Post "/graphs", create;
    /// Delete a graph with all its commits and tags
    DELETE: Which => Graph = "graph delete", GraphsDeleteGraph, Delete "/graphs/{graph}", delete;
    /// Add a commit to a graph
    COMMIT: NewCommit => AddedCommit = "graph commit", GraphsCommitGraph, Post "/graphs/{graph}/commits", commit;
    /// List the commits of a graph, newest first
    LOG: Log => GraphCommits = "graph log", GraphsListGraphCommits, Get "/graphs/{graph}/commits", log;
    /// Show a commit of a graph with its mutations
    GET_COMMIT: OneCommit => GraphCommit = "graph get-commit", GraphsListGraphCommits, Get "/graphs/{graph}/commits/{commit}", get_commit;
    /// List the tags of a graph
    LIST_TAGS: Which => GraphTags = "graph list-tags", GraphsListGraphTags, Get "/graphs/{graph}/tags", list_tags;
    /// Give a commit of a graph a name
    TAG: Tagging => GraphTag = "graph tag", GraphsSetGraphTag, Put "/graphs/{graph}/tags/{tag}", set_tag;
    /// Show a tag of a graph
    GET_TAG: OneTag => GraphTag = "graph get-tag", GraphsListGraphTags, Get "/graphs/{graph}/tags/{tag}", get_tag;
    /// Delete a tag of a graph
    DELETE_TAG: OneTag => GraphTag = "graph delete-tag", GraphsDeleteGraphTag, Delete "/graphs/{graph}/tags/{tag}", delete_tag;
    /// Compare two commits of a graph
    DIFF: Comparison => GraphDiff = "graph diff", GraphsGetGraphItems, Get "/graphs/{graph}/diff", diff;
    /// Show a node of a graph
    NODE: OneNode => GraphNodes = "graph query node", GraphsGetGraphItems, Get "/graphs/{graph}/node", node;
    /// List the nodes of a graph that are near one node
    NEIGHBORS: Neighborhood => GraphNodes = "graph query neighbors", GraphsGetGraphItems, Get "/graphs/{graph}/neighbors", neighbors;
    /// Find a shortest path between two nodes of a graph
    PATH: Way => GraphPath = "graph query path", GraphsGetGraphItems, Get "/graphs/{graph}/path", path;
    /// Show up to 60 nodes of a graph with their edges
    SAMPLE: Sampling => GraphSample = "graph query sample", GraphsGetGraphItems, Get "/graphs/{graph}/sample", sample;
}

/// The text of an optional parameter, as messages have it.
fn given(text: Option<Text>) -> String {
    text.unwrap_or_default().0
}

async fn list(calls: Calls, _: Nothing) -> Result<Graphs, Error> {
    let found = calls.fleet(GraphsClient::list_graphs, v1::ListGraphsRequest::default()).await?;
    Ok(Graphs { graphs: found.graphs.iter().map(Graph::from).collect() })
}

#[derive(Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
}

async fn delete(calls: Calls, Which { graph }: Which) -> Result<Graph, Error> {
    Ok(Graph::from(
        &calls.fleet(GraphsClient::delete_graph, v1::DeleteGraphRequest { graph, within: Vec::new() }).await?,
    ))
}

#[derive(Deserialize, JsonSchema)]
pub struct Seed {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// The changes, in order. Each has an `op`, such as `add-node`.
    #[schemars(with = "Vec<serde_json::Map<String, Value>>")]
    pub mutations: Vec<Value>,
}

#[derive(Deserialize, JsonSchema)]
pub struct NewCommit {
    #[serde(flatten)]
    pub changes: Seed,
    /// Id or tag of the commit that it continues. The default is the newest one.
    pub parent: Option<Text>,
    /// The step of a job that commits.
    #[serde(skip)]
    pub step: Option<CommittingStep>,
}

/// A step of a job that commits. Several jobs may write at the same time, and a step may run again.
#[derive(Clone, Debug)]
pub struct CommittingStep {
    /// Its idempotency key.
    pub key: String,
    /// Whether it may begin a branch.
    pub may_branch: bool,
}

async fn create(calls: Calls, changes: Seed) -> Result<AddedCommit, Error> {
    add(calls, NewCommit { changes, parent: None, step: None }, true).await
}

async fn commit(calls: Calls, commit: NewCommit) -> Result<AddedCommit, Error> {
    add(calls, commit, false).await
}

async fn add(
    calls: Calls,
    NewCommit { changes, parent, step }: NewCommit,
    is_first: bool,
) -> Result<AddedCommit, Error> {
    let mutations = Value::from(changes.mutations).to_string().into_bytes();
    let request = v1::CommitGraphRequest {
        graph: changes.graph,
        mutations,
        parent: given(parent),
        is_first,
        within: Vec::new(),
        is_linear: step.as_ref().is_some_and(|step| !step.may_branch),
        key: step.map(|step| step.key).unwrap_or_default(),
    };
    let response = calls.fleet(GraphsClient::commit_graph, request).await?;
    Ok(AddedCommit {
        commit: GraphCommit::new(response.commit.unwrap_or_default())?,
        created: response.is_new,
        warnings: response.warnings,
    })
}

#[derive(Default, Deserialize, JsonSchema)]
pub struct Log {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// Only the commit with this id or tag, and its ancestors.
    pub from: Option<Text>,
    /// Maximum number of commits, 1 to 1000. The default is 50.
    #[serde(default)]
    pub limit: u32,
    /// `next` of the previous page.
    #[serde(default)]
    pub page: u64,
    /// Include the mutations. A page of large commits then has fewer.
    #[serde(default)]
    pub mutations: bool,
}

async fn log(calls: Calls, Log { graph, from, limit, page, mutations }: Log) -> Result<GraphCommits, Error> {
    let request = v1::ListGraphCommitsRequest {
        graph,
        from: given(from),
        page,
        limit,
        with_mutations: mutations,
        within: Vec::new(),
    };
    let found = calls.fleet(GraphsClient::list_graph_commits, request).await?;
    let commits = found.events.into_iter().map(GraphCommit::new).collect::<Result<_, _>>()?;
    Ok(GraphCommits { commits, next: Some(found.next).filter(|next| *next > 0) })
}

#[derive(Deserialize, JsonSchema)]
pub struct OneCommit {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// Id or tag of the commit.
    pub commit: Text,
}

fn empty_response() -> Error {
    Error::new(ErrorKind::Internal, "read a graph: the response is empty")
}

async fn get_commit(calls: Calls, OneCommit { graph, commit }: OneCommit) -> Result<GraphCommit, Error> {
    log(calls, Log { graph, from: Some(commit), limit: 1, page: 0, mutations: true })
        .await?
        .commits
        .pop()
        .ok_or_else(empty_response)
}

#[derive(Deserialize, JsonSchema)]
pub struct OneTag {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// Name of the tag.
    pub tag: Text,
}

impl From<OneTag> for v1::GraphTagRequest {
    fn from(OneTag { graph, tag }: OneTag) -> Self {
        Self { graph, tag: tag.0, ..Self::default() }
    }
}

#[derive(Deserialize, JsonSchema)]
pub struct Tagging {
    #[serde(flatten)]
    pub which: OneTag,
    /// Id or tag of the commit. The default is the newest one.
    pub commit: Option<Text>,
}

async fn list_tags(calls: Calls, Which { graph }: Which) -> Result<GraphTags, Error> {
    let found = calls.fleet(GraphsClient::list_graph_tags, v1::GraphTagRequest { graph, ..Default::default() }).await?;
    Ok(GraphTags { tags: found.tags.iter().map(GraphTag::from).collect() })
}

async fn set_tag(calls: Calls, Tagging { which, commit }: Tagging) -> Result<GraphTag, Error> {
    Ok(GraphTag::from(
        &calls
            .fleet(GraphsClient::set_graph_tag, v1::GraphTagRequest { commit: given(commit), ..which.into() })
            .await?,
    ))
}

async fn get_tag(calls: Calls, which: OneTag) -> Result<GraphTag, Error> {
    calls
        .fleet(GraphsClient::list_graph_tags, which.into())
        .await?
        .tags
        .first()
        .map(GraphTag::from)
        .ok_or_else(empty_response)
}

async fn delete_tag(calls: Calls, which: OneTag) -> Result<GraphTag, Error> {
    Ok(GraphTag::from(&calls.fleet(GraphsClient::delete_graph_tag, which.into()).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Version {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// Id or tag of the commit. The default is the newest one.
    pub commit: Option<Text>,
}

impl Version {
    fn request(self, query: &str, node: String) -> v1::GetGraphItemsRequest {
        v1::GetGraphItemsRequest {
            graph: self.graph,
            commit: given(self.commit),
            query: query.to_owned(),
            node,
            ..Default::default()
        }
    }
}

/// The whole result of a query, and its last page.
async fn query<Found: DeserializeOwned>(
    calls: Calls,
    mut request: v1::GetGraphItemsRequest,
) -> Result<(Vec<Found>, v1::GraphItems), Error> {
    let (mut found, mut bytes) = (Vec::new(), 0);
    loop {
        let page = calls.fleet(GraphsClient::get_graph_items, request.clone()).await?;
        for item in &page.items {
            found.push(decode(item)?);
            bytes += item.len();
        }
        if page.next == 0 {
            return Ok((found, page));
        }
        if bytes > RESULT_BYTES_MAX {
            let error = fleet_contracts::graph::Code::QueryTooLarge
                .error(format!("the result has more than {RESULT_BYTES_MAX} bytes"));
            return Err(error.with_next_step("Use a smaller depth, or compare commits that are closer."));
        }
        // A tag or the newest commit may change between two pages.
        (request.commit, request.page) = (page.commit, page.next);
        if !page.other.is_empty() {
            request.other = page.other;
        }
    }
}

#[derive(Deserialize, JsonSchema)]
pub struct Comparison {
    /// Name of the graph: `TENANT/PROJECT/NAMESPACE/GRAPH`.
    pub graph: String,
    /// Id or tag of the first commit. The default is the parent of the second one.
    pub from: Option<Text>,
    /// Id or tag of the second commit. The default is the newest one.
    pub to: Option<Text>,
}

async fn diff(calls: Calls, Comparison { graph, from, to }: Comparison) -> Result<GraphDiff, Error> {
    let request =
        v1::GetGraphItemsRequest { other: given(from), ..Version { graph, commit: to }.request("diff", String::new()) };
    let (differences, page) = query(calls, request).await?;
    Ok(GraphDiff { from: Some(page.other).filter(|id| !id.is_empty()), to: page.commit, differences })
}

#[derive(Deserialize, JsonSchema)]
pub struct OneNode {
    #[serde(flatten)]
    pub at: Version,
    /// Id of the node.
    pub node: String,
}

async fn nodes(calls: Calls, request: v1::GetGraphItemsRequest) -> Result<GraphNodes, Error> {
    let (nodes, page) = query(calls, request).await?;
    Ok(GraphNodes { commit_id: page.commit, nodes, missing: page.missing })
}

async fn node(calls: Calls, OneNode { at, node }: OneNode) -> Result<GraphNodes, Error> {
    nodes(calls, at.request("node", node)).await
}

#[derive(Deserialize, JsonSchema)]
pub struct Neighborhood {
    #[serde(flatten)]
    pub start: OneNode,
    /// Most edges between that node and another one, in any direction. The default is 1.
    pub depth: Option<u32>,
}

async fn neighbors(calls: Calls, Neighborhood { start, depth }: Neighborhood) -> Result<GraphNodes, Error> {
    nodes(calls, v1::GetGraphItemsRequest { depth: depth.unwrap_or(1), ..start.at.request("neighbors", start.node) })
        .await
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Way {
    #[serde(flatten)]
    pub at: Version,
    /// Id of the first node.
    pub from: String,
    /// Id of the last node.
    pub to: String,
    /// Most edges of the path, in any direction. The default is no limit.
    pub max_depth: Option<u32>,
}

async fn path(calls: Calls, Way { at, from, to, max_depth }: Way) -> Result<GraphPath, Error> {
    let request =
        v1::GetGraphItemsRequest { other: to, depth: max_depth.unwrap_or(u32::MAX), ..at.request("path", from) };
    let (path, page) = query(calls, request).await?;
    Ok(GraphPath { commit_id: page.commit, path, missing: page.missing })
}

#[derive(Deserialize, JsonSchema)]
pub struct Sampling {
    #[serde(flatten)]
    pub at: Version,
    /// Id of the node in the middle. The default is the whole graph, or the first node of a large one.
    pub node: Option<Text>,
}

async fn sample(calls: Calls, Sampling { at, node }: Sampling) -> Result<GraphSample, Error> {
    let (items, page) = query(calls, at.request("sample", given(node))).await?;
    let mut sample =
        GraphSample { commit_id: page.commit, nodes: Vec::new(), edges: Vec::new(), partial: page.is_partial };
    for item in items {
        match item {
            Item::Node(node) => sample.nodes.push(node),
            Item::Edge(edge) => sample.edges.push(edge),
        }
    }
    Ok(sample)
}
