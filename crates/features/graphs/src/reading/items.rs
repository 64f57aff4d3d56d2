//! Answers a query with a page of its result. Commits never change, so each page can compute the same result again.

use std::collections::BTreeSet;

use fleet_contracts::graph::{Code, Item};
use fleet_core::{Error, ErrorKind};
use fleet_model::graphs::record::{CommitPlace, ItemKind};
use fleet_protocol::pb::v1;
use fleet_store::StateReader;
use serde::Serialize;

use super::{Found, PAGE_BYTES};
use crate::mutations::Mutations;
use crate::queries;
use crate::snapshot::Snapshot;

pub(crate) fn items(state: &StateReader, asked: &v1::GetGraphItemsRequest) -> Result<v1::GraphItems, Error> {
    let found = Found::new(
        state,
        &asked.graph,
        &asked.within,
        if asked.commit.is_empty() { Code::GraphNotFound } else { Code::MaterializationFailed },
    )?;
    let commit = found.resolve(&asked.commit, Code::MaterializationFailed)?;
    let (graph, node) = (Snapshot::at(state, found.graph.number, Some(commit.position))?, asked.node.as_str());
    let mut page = v1::GraphItems { commit: commit.id.to_string(), ..Default::default() };
    let named = match asked.query.as_str() {
        "node" | "neighbors" => vec![node],
        "path" => vec![node, &asked.other],
        "sample" | "diff" => Vec::new(),
        _ => {
            return Err(Error::new(ErrorKind::InvalidInput, "the query must be node, neighbors, path, diff or sample"));
        }
    };
    for id in named {
        if id.is_empty() {
            return Err(Error::new(ErrorKind::InvalidInput, "the id of a node is empty"));
        }
        page.missing.extend((!graph.has_node(id)?).then(|| id.to_owned()));
    }
    let read_node = |id: String| graph.item(ItemKind::Node, &id);
    match asked.query.as_str() {
        _ if !page.missing.is_empty() => {}
        "node" => fill(&mut page, asked.page, [node.to_owned()], read_node)?,
        "neighbors" => {
            fill(&mut page, asked.page, queries::reached(&graph, node, asked.depth, usize::MAX)?, read_node)?
        }
        "path" => {
            fill(&mut page, asked.page, queries::path(&graph, node, &asked.other, asked.depth)?, |id| Ok(Some(id)))?
        }
        "sample" => {
            let (items, is_partial) = queries::sample(&graph, Some(node).filter(|node| !node.is_empty()))?;
            page.is_partial = is_partial;
            fill(&mut page, asked.page, items, |item: Item| Ok(Some(item)))?;
        }
        _ => {
            let other = match asked.other.as_str() {
                "" => found.commit(commit.position)?.0.parent,
                reference => Some(found.resolve(reference, Code::MaterializationFailed)?),
            };
            page.other = other.map(|other| other.id.to_string()).unwrap_or_default();
            let first = Snapshot::at(state, found.graph.number, other.map(|other| other.position))?;
            let mut touched = touched_since(&found, other, &graph)?;
            touched.append(&mut touched_since(&found, Some(commit), &first)?);
            let both = [&first, &graph];
            fill(&mut page, asked.page, queries::candidates(both, touched)?, |(kind, id)| {
                queries::difference(both, kind, id)
            })?;
        }
    }
    Ok(page)
}

/// The items that the commit `last` and its ancestors name, without the commits that `known` has.
fn touched_since(
    found: &Found<'_>,
    mut last: Option<CommitPlace>,
    known: &Snapshot<'_>,
) -> Result<BTreeSet<(ItemKind, String)>, Error> {
    let mut touched = BTreeSet::new();
    while let Some(CommitPlace { position, .. }) = last {
        let (commit, _) = found.commit(position)?;
        if known.has(commit.line, position) {
            break;
        }
        known.charge(commit.mutations as usize)?;
        touched.extend(Mutations::parse(&found.mutations(position)?, Code::EmptyMutations)?.subjects());
        last = commit.parent;
    }
    Ok(touched)
}

/// Adds what `read` finds for `all` from the index `from` on, until the page is full.
fn fill<Key, Found: Serialize>(
    page: &mut v1::GraphItems,
    from: u64,
    all: impl IntoIterator<Item = Key>,
    read: impl Fn(Key) -> Result<Option<Found>, Error>,
) -> Result<(), Error> {
    let mut bytes = 0;
    for (index, key) in (0..).zip(all).skip_while(|(index, _)| *index < from) {
        if bytes >= PAGE_BYTES {
            page.next = index;
            break;
        }
        let json = read(key)?.map(|found| serde_json::to_vec(&found)).transpose();
        let json =
            json.map_err(|source| Error::new(ErrorKind::Internal, "write the result of a query").with_source(source))?;
        bytes += json.as_ref().map_or(0, Vec::len);
        page.items.extend(json);
    }
    Ok(())
}
