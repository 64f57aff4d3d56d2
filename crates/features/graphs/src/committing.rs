//! What a request for a commit means: a new commit, a repeat, or a conflict. And what its author should know afterwards.

use std::collections::BTreeSet;

use fleet_contracts::graph::Code;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_model::graphs;
use fleet_model::graphs::record::{CommitPlace, GraphPosition};
use fleet_model::graphs::tables::GRAPH_COMMIT_KEYS;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::{StateRead, StateReader};

use crate::mutations::Mutations;
use crate::reading::{Found, missing_graph};
use crate::snapshot::Snapshot;
use crate::writing::GRAPHS_MAX;

/// Most nodes that a warning names.
const NAMED_MAX: usize = 10;

/// What a request for a commit means.
pub(crate) enum Plan {
    /// The graph has it at this position.
    Known(u64),
    New {
        id: Digest,
        parent: Option<CommitPlace>,
        /// Whether the id was computed without the parent.
        is_parent_implied: bool,
    },
}

pub(crate) fn plan(state: &StateReader, asked: &v1::CommitGraphRequest, mutations: &Mutations) -> Result<Plan, Error> {
    let name = &asked.graph;
    let Some(found) = Found::optional(state, name, &asked.within)? else {
        if !asked.parent.is_empty() {
            return Err(missing_graph(name, Code::ParentNotFound));
        }
        if !asked.is_first {
            return Err(missing_graph(name, Code::GraphNotFound));
        }
        if graphs::totals(state).map_err(read_failed)?.graphs >= GRAPHS_MAX {
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("a site has at most {GRAPHS_MAX} graphs")));
        }
        return Ok(Plan::New { id: mutations.id(name, None), parent: None, is_parent_implied: false });
    };
    if let Some(key) = key_of(asked)
        && let Some(GraphPosition(position)) =
            state.get(&GRAPH_COMMIT_KEYS, &(found.graph.number, key)).map_err(read_failed)?
    {
        return Ok(Plan::Known(position));
    }

    let parent = found.resolve(&asked.parent, Code::ParentNotFound)?;
    let id = mutations.id(name, (!asked.parent.is_empty()).then_some(parent.id));
    let known = found.by_id(id)?;
    if asked.is_first && known.is_none_or(|known| known.position != found.graph.number) {
        return Err(Code::GraphExists
            .error(format!("graph {name} already exists, with another first commit"))
            .with_next_step("Change it with `fleetctl graph commit`."));
    }

    let newest = found.graph.newest;
    // The key has shown that this is no repeat. So an equal commit is that of another job, which has read the same data.
    if asked.is_linear && parent != newest && (known.is_none() || !asked.key.is_empty()) {
        let message = format!("the parent {} is not the newest commit, which is {}", parent.id, newest.id);
        return Err(Code::CommitConflict.error(message).with_next_step(
            "Read the graph again with `get-newest`, or leave out `parentRef`. To begin a branch, add `branch: true`.",
        ));
    }
    let Some(known) = known else {
        return Ok(Plan::New { id, parent: Some(parent), is_parent_implied: asked.parent.is_empty() });
    };

    let name_the_parent = format!("To apply them now, name the parent: `--parent-ref {}`.", newest.id);
    if asked.parent.is_empty() && !asked.is_first && known != newest {
        // The key shows that this is no repeat, so a value returns to an earlier one.
        if !asked.key.is_empty() {
            return Ok(Plan::New {
                id: mutations.id(name, Some(newest.id)),
                parent: Some(newest),
                is_parent_implied: false,
            });
        }
        let message = format!("the earlier commit {id} has the same mutations, so they would get its id");
        return Err(Code::CommitConflict.error(message).with_next_step(name_the_parent));
    }
    if !mutations.has_effect_of(&Mutations::parse(&found.mutations(known.position)?, Code::EmptyMutations)?) {
        let message = format!("commit {id} has the same mutations in another order, which gives another graph");
        return Err(Code::CommitConflict.error(message).with_next_step(name_the_parent));
    }
    Ok(Plan::Known(known.position))
}

/// The digest of the key of a request, if it has one.
pub(crate) fn key_of(asked: &v1::CommitGraphRequest) -> Option<Digest> {
    (!asked.key.is_empty()).then(|| Digest::of(asked.key.as_bytes()))
}

/// Warnings about a new commit of `mutations` on `parent`, in the state before it.
pub(crate) fn warnings(
    state: &StateReader,
    name: &str,
    parent: Option<CommitPlace>,
    mutations: &Mutations,
) -> Result<Vec<String>, Error> {
    let graph = graphs::graph(state, name).map_err(read_failed)?;
    let mut warnings = Vec::new();
    if let Some(newest) = graph.map(|graph| graph.newest).filter(|newest| Some(*newest) != parent) {
        let id = newest.id;
        warnings.push(format!(
            "The commit begins a branch. Queries of the newest commit no longer see the changes of {id}."
        ));
    }

    let before = Snapshot::at(state, graph.map_or(0, |graph| graph.number), parent.map(|parent| parent.position))?;
    let mut missing = BTreeSet::new();
    for node in mutations.expected_nodes() {
        if missing.len() < NAMED_MAX && !before.has_node(node)? {
            missing.insert(node);
        }
    }
    warnings
        .extend(missing.iter().map(|id| format!("The commit updates or links the node `{id}`, which did not exist.")));
    Ok(warnings)
}
