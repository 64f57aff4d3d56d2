//! A graph as one commit sees it: of all versions of a node or edge, the latest one that the commit or an ancestor has written.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;

use fleet_contracts::graph::{Code, Item, Mutation};
use fleet_core::{Error, ErrorKind};
use fleet_model::graphs;
use fleet_model::graphs::record::{ItemKind, ItemVersion};
use fleet_model::graphs::tables::{GRAPH_ITEMS, GRAPH_LINKS, GRAPH_MUTATIONS};
use fleet_site_access::read_failed;
use fleet_store::{StateRead, StateReader};

/// Most rows that one query reads from one commit. This takes some seconds.
const ROWS_MAX: usize = 3_000_000;
/// Rows per read of a long list.
const PAGE_ROWS: usize = 1_024;

/// One commit of one graph.
pub(crate) struct Snapshot<'a> {
    state: &'a StateReader,
    graph: u64,
    position: u64,
    /// For each line with the commit or an ancestor, the position of the last of them.
    lines: HashMap<u64, u64>,
    /// The position of the last removal of a node, or 0, as far as it was read.
    removals: RefCell<HashMap<String, u64>>,
    rows_left: Cell<usize>,
}

/// An edge at one of its nodes.
pub(crate) struct Link {
    pub(crate) edge: String,
    /// Its other node.
    pub(crate) node: String,
}

impl<'a> Snapshot<'a> {
    /// The commit at `position` in the graph with the number `graph`. Without one, the graph is empty.
    pub(crate) fn at(state: &'a StateReader, graph: u64, position: Option<u64>) -> Result<Self, Error> {
        let (mut lines, mut next) = (HashMap::new(), position);
        let commit = |position| graphs::commit(state, graph, position).map(|(commit, _)| commit).map_err(read_failed);
        while let Some(last) = next {
            let line = commit(last)?.line;
            lines.insert(line, last);
            next = commit(line)?.parent.map(|parent| parent.position);
        }
        let position = position.unwrap_or(0);
        Ok(Self { state, graph, position, lines, removals: RefCell::default(), rows_left: Cell::new(ROWS_MAX) })
    }

    /// Whether the commit at `position` of `line` is this one or an ancestor.
    pub(crate) fn has(&self, line: u64, position: u64) -> bool {
        self.lines.get(&line).is_some_and(|last| position <= *last)
    }

    /// Counts a read of `rows` towards the limit.
    pub(crate) fn charge(&self, rows: usize) -> Result<(), Error> {
        let too_large = || {
            Code::QueryTooLarge
                .error(format!("the query needs more than {ROWS_MAX} rows"))
                .with_next_step("Use a smaller depth, or compare commits that are closer.")
        };
        self.rows_left.set(self.rows_left.get().checked_sub(rows.max(1)).ok_or_else(too_large)?);
        Ok(())
    }

    /// The latest version of an item, with the position of its commit.
    fn version(&self, kind: ItemKind, id: &str) -> Result<Option<(u64, ItemVersion)>, Error> {
        let mut before = ((self.graph, kind as u8), id.to_owned(), self.position + 1);
        let (first, mut limit) = ((before.0, before.1.clone()), 1);
        loop {
            let rows = self.state.range_back(&GRAPH_ITEMS, &first, &before, limit).map_err(read_failed)?;
            self.charge(rows.len())?;
            let is_last = rows.len() < limit;
            for ((.., position), version) in rows {
                if self.has(version.line, position) {
                    return Ok(Some((position, version)));
                }
                before.2 = position;
            }
            if is_last {
                return Ok(None);
            }
            limit = (limit * 8).min(PAGE_ROWS);
        }
    }

    fn removed_at(&self, node: &str) -> Result<u64, Error> {
        if let Some(known) = self.removals.borrow().get(node) {
            return Ok(*known);
        }
        let position = self.version(ItemKind::Removal, node)?.map_or(0, |(position, _)| position);
        self.removals.borrow_mut().insert(node.to_owned(), position);
        Ok(position)
    }

    /// The version of a node or edge that exists.
    fn present(&self, kind: ItemKind, id: &str) -> Result<Option<(u64, ItemVersion)>, Error> {
        let Some((position, version)) = self.version(kind, id)? else { return Ok(None) };
        let is_dropped = match &version.ends {
            Some((from, to)) => self.removed_at(from)?.max(self.removed_at(to)?) > position,
            None => false,
        };
        Ok((version.mutation.is_some() && !is_dropped).then_some((position, version)))
    }

    pub(crate) fn has_node(&self, id: &str) -> Result<bool, Error> {
        Ok(self.present(ItemKind::Node, id)?.is_some())
    }

    /// The node or edge `id`.
    pub(crate) fn item(&self, kind: ItemKind, id: &str) -> Result<Option<Item>, Error> {
        let Some((position, ItemVersion { mutation: Some(index), .. })) = self.present(kind, id)? else {
            return Ok(None);
        };
        let text = self.state.get(&GRAPH_MUTATIONS, &(self.graph, position, index)).map_err(read_failed)?;
        let mutation = text.and_then(|text| serde_json::from_slice::<Mutation>(text.0.as_slice()).ok());
        let damaged =
            || Error::new(ErrorKind::Internal, format!("read mutation {index} at position {position} of a graph"));
        mutation.and_then(Mutation::into_item).map(Some).ok_or_else(damaged)
    }

    /// The edges at `node` in both directions, by their ids.
    pub(crate) fn links(&self, node: &str) -> Result<Vec<Link>, Error> {
        let (prefix, mut links, mut after) = ((self.graph, node.to_owned()), Vec::new(), None);
        loop {
            let rows = self.state.scan(&GRAPH_LINKS, &prefix, after.as_ref(), PAGE_ROWS).map_err(read_failed)?;
            self.charge(rows.len())?;
            after = rows.get(PAGE_ROWS - 1).map(|(key, ())| key.clone());
            for ((.., edge), ()) in rows {
                // A later version of the edge may have other nodes.
                match self.present(ItemKind::Edge, &edge)?.and_then(|(_, version)| version.ends) {
                    Some((from, other) | (other, from)) if from == node => links.push(Link { edge, node: other }),
                    _ => {}
                }
            }
            if after.is_none() {
                return Ok(links);
            }
        }
    }

    /// The first `limit` nodes or edges by id.
    pub(crate) fn first(&self, kind: ItemKind, limit: usize) -> Result<Vec<String>, Error> {
        let (prefix, mut ids, mut after) = ((self.graph, kind as u8), Vec::new(), None);
        while ids.len() < limit {
            let next = self.state.scan(&GRAPH_ITEMS, &prefix, after.as_ref(), 1).map_err(read_failed)?.pop();
            let Some(((_, id, _), _)) = next else { break };
            ids.extend(self.present(kind, &id)?.map(|_| id.clone()));
            after = Some((prefix, id, u64::MAX));
        }
        Ok(ids)
    }
}
