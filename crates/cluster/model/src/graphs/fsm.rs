//! Graphs. The leader decides what a request means, and this module writes the rows.
//!
//! Invariant: a change applies only to the state that its proposer has read, and a commit applies whole or not at all.

use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_store::codec::Record;
use fleet_store::{Error, StateKey, StateRead, StateTable, StateTransaction};

use crate::command::{ManagedObject, Outcome};
use crate::fsm::scope::{Halt, Scope};
use crate::graphs;
use crate::graphs::command::{GraphCommand, GraphEdit};
use crate::graphs::record::{
    Commit, CommitPlace, Graph, GraphChange, GraphDraft, GraphEvent, GraphMutation, GraphPosition, GraphSize, GraphTag,
    ItemVersion,
};
use crate::graphs::tables::{
    DELETED_GRAPHS, GRAPH_COMMIT_IDS, GRAPH_COMMIT_KEYS, GRAPH_DRAFTS, GRAPH_EVENTS, GRAPH_ITEMS, GRAPH_LINKS,
    GRAPH_MUTATIONS, GRAPH_STREAM, GRAPH_TAG_STREAM, GRAPH_TAGS, GRAPH_TOTALS, GRAPHS,
};

/// Most parts of a draft that are read. The limits of a commit need far fewer.
const PARTS_MAX: usize = 1_000;

/// Applies a command about graphs.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &GraphCommand) -> Result<Outcome, Halt> {
    match command {
        GraphCommand::Draft { part, draft } => {
            if *part == 0 {
                clear_draft(scope.transaction)?;
            }
            scope.transaction.put(&GRAPH_DRAFTS, part, draft)?;
        }
        GraphCommand::Change { after, graph, by, edit } => change(scope, *after, graph, by, edit)?,
        GraphCommand::ChangeOnce { after, graph, by, edit, key } => {
            change(scope, *after, graph, by, edit)?;
            if let Some(changed) = graphs::graph(scope.transaction, graph)? {
                scope.transaction.put(&GRAPH_COMMIT_KEYS, &(changed.number, *key), &GraphPosition(after + 1))?;
            }
        }
        GraphCommand::Purge => return Ok(purge(scope.transaction)?),
    }
    Ok(Outcome::Done)
}

fn clear_draft(state: &mut StateTransaction<'_>) -> Result<(), Error> {
    remove_rows(state, &GRAPH_DRAFTS, &(), &mut { PARTS_MAX }).map(drop)
}

fn change(scope: &mut Scope<'_, '_>, after: u64, name: &String, by: &str, edit: &GraphEdit) -> Result<(), Halt> {
    let (state, changed) = (&mut *scope.transaction, || ManagedObject::Graph.changed(name));
    let (mut totals, known) = (graphs::totals(state)?, graphs::graph(state, name)?);
    if totals.position != after {
        return Err(changed().into());
    }
    let position = after + 1;
    let next = match (edit, known) {
        (GraphEdit::Commit { id, parent, is_parent_implied, drafted, mutations }, _) => {
            let parts = drafted_parts(state, *drafted)?.ok_or_else(changed)?;
            let newest = CommitPlace { position, id: *id };
            let new = Graph { number: position, newest, changed_at: scope.now, size: GraphSize::default() };
            let mut graph = Graph { newest, ..known.unwrap_or(new) };
            let all = parts.iter().flat_map(|part| &part.mutations).chain(mutations);
            let commit = commit(state, &mut graph, *parent, all)?;
            Some((graph, GraphChange::Commit(Commit { is_parent_implied: *is_parent_implied, ..commit })))
        }
        (GraphEdit::Tag { name, commit }, Some(mut graph)) => {
            let value = commit.map(|commit| GraphTag { commit, position, at: scope.now });
            let change = tag(state, &mut graph, name, value)?;
            Some((graph, change))
        }
        (GraphEdit::Delete, Some(graph)) => {
            state.remove(&GRAPHS, name)?;
            state.put(&DELETED_GRAPHS, &graph.number, &())?;
            None
        }
        (_, None) => return Err(changed().into()),
    };
    let mut size = GraphSize::default();
    totals.graphs = totals.graphs + u64::from(next.is_some()) - u64::from(known.is_some());
    if let Some((mut graph, change)) = next {
        (graph.changed_at, graph.size.events) = (scope.now, graph.size.events + 1);
        let event = GraphEvent { graph: name.clone(), at: scope.now, by: by.to_owned(), change };
        state.put(&GRAPH_EVENTS, &(graph.number, position), &event)?;
        state.put(&GRAPH_STREAM, &position, &GraphPosition(graph.number))?;
        state.put(&GRAPHS, name, &graph)?;
        size = graph.size;
    }
    (totals.position, totals.size) =
        (position, exchanged(totals.size, known.map(|graph| graph.size).unwrap_or_default(), size));
    Ok(state.put(&GRAPH_TOTALS, &(), &totals)?)
}

/// `total` after one graph has changed its size from `old` to `new`.
fn exchanged(total: GraphSize, old: GraphSize, new: GraphSize) -> GraphSize {
    GraphSize {
        events: total.events + new.events - old.events,
        commits: total.commits + new.commits - old.commits,
        tags: total.tags + new.tags - old.tags,
        bytes: total.bytes + new.bytes - old.bytes,
    }
}

/// Takes the `count` parts of `attempt`; `None` if another attempt has replaced any of them.
fn drafted_parts(
    state: &mut StateTransaction<'_>,
    (attempt, count): (u128, u32),
) -> Result<Option<Vec<GraphDraft>>, Error> {
    let rows = state.range(&GRAPH_DRAFTS, &0_u32, &count, PARTS_MAX)?;
    let parts: Vec<GraphDraft> =
        rows.into_iter().map(|(_, part)| part).filter(|part| part.attempt == attempt).collect();
    if parts.len() != count as usize {
        return Ok(None);
    }
    clear_draft(state).map(|()| Some(parts))
}

/// Writes the newest commit of `graph`.
fn commit<'a>(
    state: &mut StateTransaction<'_>,
    graph: &mut Graph,
    parent: Option<CommitPlace>,
    mutations: impl Iterator<Item = &'a GraphMutation>,
) -> Result<Commit, Error> {
    let (number, CommitPlace { position, id }) = (graph.number, graph.newest);
    let mut commit = Commit { id, parent, is_parent_implied: false, line: position, is_continued: false, mutations: 0 };
    if let Some(place) = parent {
        let (parent, event) = graphs::commit(state, number, place.position)?;
        if !parent.is_continued {
            commit.line = parent.line;
            let change = GraphChange::Commit(Commit { is_continued: true, ..parent });
            state.put(&GRAPH_EVENTS, &(number, place.position), &GraphEvent { change, ..event })?;
        }
    }
    for (index, mutation) in (0..).zip(mutations) {
        state.put(&GRAPH_MUTATIONS, &(number, position, index), &mutation.text)?;
        for effect in &mutation.effects {
            let version = ItemVersion {
                line: commit.line,
                mutation: effect.is_present.then_some(index),
                ends: effect.ends.clone(),
            };
            state.put(&GRAPH_ITEMS, &((number, effect.kind as u8), effect.id.clone(), position), &version)?;
            for node in effect.ends.iter().flat_map(|(from, to)| [from, to]) {
                state.put(&GRAPH_LINKS, &(number, node.clone(), effect.id.clone()), &())?;
            }
        }
        graph.size.bytes += mutation.text.0.as_slice().len() as u64;
        commit.mutations += 1;
    }
    graph.size.commits += 1;
    state.put(&GRAPH_COMMIT_IDS, &(number, id), &GraphPosition(position)).map(|()| commit)
}

/// Gives the tag `name` its next `value`.
fn tag(
    state: &mut StateTransaction<'_>,
    graph: &mut Graph,
    name: &str,
    value: Option<GraphTag>,
) -> Result<GraphChange, Error> {
    let key = (graph.number, name.to_owned());
    let before = state.take(&GRAPH_TAGS, &key)?;
    if let Some(before) = before {
        state.remove(&GRAPH_TAG_STREAM, &before.position)?;
        graph.size.tags -= 1;
    }
    if let Some(value) = value {
        state.put(&GRAPH_TAGS, &key, &value)?;
        state.put(&GRAPH_TAG_STREAM, &value.position, &GraphPosition(graph.number))?;
        graph.size.tags += 1;
    }
    let commit = |tag: Option<GraphTag>| tag.map(|tag| tag.commit.id);
    Ok(GraphChange::Tag { name: key.1, before: commit(before), after: commit(value) })
}

/// Deletes rows of one deleted graph, within the limit of one entry.
fn purge(state: &mut StateTransaction<'_>) -> Result<Outcome, Error> {
    let Some((number, ())) = state.scan(&DELETED_GRAPHS, &(), None, 1)?.pop() else { return Ok(Outcome::Unchanged) };
    let left = &mut { PURGED_ROWS_PER_ENTRY_MAX };
    for (_, position) in remove_rows(state, &GRAPH_EVENTS, &number, left)? {
        state.remove(&GRAPH_STREAM, &position)?;
        state.remove(&GRAPH_TAG_STREAM, &position)?;
    }
    remove_rows(state, &GRAPH_TAGS, &number, left)?;
    remove_rows(state, &GRAPH_COMMIT_IDS, &number, left)?;
    remove_rows(state, &GRAPH_COMMIT_KEYS, &number, left)?;
    remove_rows(state, &GRAPH_MUTATIONS, &number, left)?;
    remove_rows(state, &GRAPH_ITEMS, &number, left)?;
    remove_rows(state, &GRAPH_LINKS, &number, left)?;
    if *left > 0 {
        state.remove(&DELETED_GRAPHS, &number)?;
    }
    Ok(Outcome::Done)
}

/// Removes rows whose keys begin with `prefix`, as many as are `left`, and returns their keys.
fn remove_rows<Key: StateKey, Row: Record>(
    state: &mut StateTransaction<'_>,
    table: &StateTable<Key, Row>,
    prefix: &impl StateKey,
    left: &mut usize,
) -> Result<Vec<Key>, Error> {
    let keys: Vec<Key> = state.scan(table, prefix, None, *left)?.into_iter().map(|(key, _)| key).collect();
    keys.iter().try_for_each(|key| state.remove(table, key).map(drop))?;
    *left -= keys.len();
    Ok(keys)
}
