//! The operations on graphs with the arguments and results that they have in Demon, for `call: graph` and `fleetctl graph`.

use fleet_contracts::graph::{Code, GraphScope};
use fleet_core::Error;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::views::{AddedCommit, GraphCommit, GraphTag};
use super::{CommittingStep, Log, Neighborhood, NewCommit, OneNode, OneTag, Seed, Tagging, Version, Way, Which};
use crate::calls::Calls;
use crate::input::Text;

/// An operation on one graph.
#[derive(Debug, Deserialize)]
pub struct Call {
    pub scope: GraphScope,
    #[serde(flatten)]
    pub operation: Operation,
}

/// An operation with its arguments. Without `commit_id`, it means the newest commit.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(tag = "operation", rename_all = "kebab-case", rename_all_fields = "camelCase", deny_unknown_fields)]
pub enum Operation {
    Create {
        #[serde(alias = "mutations")]
        seed: Vec<Value>,
    },
    Commit {
        parent_ref: Option<Text>,
        mutations: Vec<Value>,
        /// Whether `parentRef` may be older than the newest commit.
        #[serde(default)]
        branch: bool,
    },
    GetNewest {},
    Tag {
        tag: Text,
        commit_id: Option<Text>,
    },
    GetTag {
        tag: Text,
    },
    DeleteTag {
        tag: Text,
    },
    ListTags {},
    GetNode {
        commit_id: Option<Text>,
        node_id: String,
    },
    Neighbors {
        commit_id: Option<Text>,
        node_id: String,
        depth: Option<u32>,
    },
    Path {
        commit_id: Option<Text>,
        from: String,
        to: String,
        max_depth: Option<u32>,
    },
    PathExists {
        commit_id: Option<Text>,
        from: String,
        to: String,
        max_depth: Option<u32>,
    },
}

/// What an operation has returned.
#[derive(Debug)]
pub struct Reply {
    pub data: Value,
    /// What a person should know, because `data` may not show it.
    pub warnings: Vec<String>,
}

impl Reply {
    fn of(data: Value) -> Self {
        Self { data, warnings: Vec::new() }
    }

    fn of_commit(commit: &GraphCommit) -> Self {
        Self::of(json!({
            "commit_id": commit.commit_id,
            "parent_commit_id": commit.parent_commit_id,
            "mutations_count": commit.mutations_count,
            "timestamp": commit.at,
        }))
    }

    fn of_added(AddedCommit { commit, created, mut warnings }: AddedCommit) -> Self {
        warnings.extend((!created).then(|| "The graph already had this commit.".to_owned()));
        Self { warnings, ..Self::of_commit(&commit) }
    }

    fn of_tag(GraphTag { tag, commit_id, timestamp }: GraphTag, action: &str) -> Self {
        Self::of(json!({ "tag": tag, "commit_id": commit_id, "timestamp": timestamp, "action": action }))
    }

    fn of_query(data: Value, missing: &[String]) -> Self {
        Self {
            data,
            warnings: missing.iter().map(|id| format!("The node `{id}` does not exist at this commit.")).collect(),
        }
    }
}

/// Runs an operation for the caller of `calls`. `step_key` is the idempotency key of the step, if a job calls.
///
/// # Errors
/// Those of the operation, with their [`Code`].
pub async fn run(calls: Calls, Call { scope, operation }: Call, step_key: Option<String>) -> Result<Reply, Error> {
    let (graph, is_test) = (scope.name()?, matches!(operation, Operation::PathExists { .. }));
    Ok(match operation {
        Operation::Create { seed } => {
            Reply::of_added(super::CREATE.call(calls, Seed { graph, mutations: seed }).await?)
        }
        Operation::Commit { parent_ref, mutations, branch } => {
            let step = step_key.map(|key| CommittingStep { key, may_branch: branch });
            let commit = NewCommit { changes: Seed { graph, mutations }, parent: parent_ref, step };
            Reply::of_added(super::COMMIT.call(calls, commit).await?)
        }
        Operation::GetNewest {} => {
            let log = super::LOG.call(calls, Log { graph, limit: 1, ..Log::default() }).await?;
            Reply::of_commit(log.commits.first().ok_or_else(|| Code::CommitNotFound.error("the graph has no commit"))?)
        }
        Operation::Tag { tag, commit_id } => Reply::of_tag(
            super::TAG.call(calls, Tagging { which: OneTag { graph, tag }, commit: commit_id }).await?,
            "set",
        ),
        Operation::GetTag { tag } => Reply::of(json!(super::GET_TAG.call(calls, OneTag { graph, tag }).await?)),
        Operation::DeleteTag { tag } => {
            Reply::of_tag(super::DELETE_TAG.call(calls, OneTag { graph, tag }).await?, "delete")
        }
        Operation::ListTags {} => match super::LIST_TAGS.call(calls, Which { graph }).await {
            Err(error) if Code::of(&error) == Some(Code::GraphNotFound) => {
                Reply { data: json!([]), warnings: vec![format!("The graph {scope} does not exist.")] }
            }
            found => Reply::of(json!(found?.tags)),
        },
        Operation::GetNode { commit_id, node_id } => {
            let found =
                super::NODE.call(calls, OneNode { at: Version { graph, commit: commit_id }, node: node_id }).await?;
            Reply::of_query(json!(found.nodes.first()), &found.missing)
        }
        Operation::Neighbors { commit_id, node_id, depth } => {
            let start = OneNode { at: Version { graph, commit: commit_id }, node: node_id };
            let found = super::NEIGHBORS.call(calls, Neighborhood { start, depth }).await?;
            Reply::of_query(json!(found.nodes), &found.missing)
        }
        Operation::Path { commit_id, from, to, max_depth }
        | Operation::PathExists { commit_id, from, to, max_depth } => {
            let found =
                super::PATH.call(calls, Way { at: Version { graph, commit: commit_id }, from, to, max_depth }).await?;
            Reply::of_query(if is_test { json!(!found.path.is_empty()) } else { json!(found.path) }, &found.missing)
        }
    })
}
