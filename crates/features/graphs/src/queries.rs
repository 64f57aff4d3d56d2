//! Walks and comparisons. As in Demon, a walk ignores the direction of edges, and may pass through a node that only edges name.

use std::collections::{BTreeSet, HashMap, HashSet};

use fleet_contracts::graph::{Difference, Item};
use fleet_core::Error;
use fleet_model::graphs::record::ItemKind;

use crate::snapshot::Snapshot;

/// Most nodes and edges of a sample.
const SAMPLE_NODES_MAX: usize = 60;
const SAMPLE_EDGES_MAX: usize = 200;

/// The ids that are at most `depth` edges away from `start`, nearest first and then by id, without `start`. The search ends with
/// the first distance at which it has found `enough`.
pub(crate) fn reached(graph: &Snapshot<'_>, start: &str, depth: u32, enough: usize) -> Result<Vec<String>, Error> {
    let (mut seen, mut found, mut frontier) = (HashSet::from([start.to_owned()]), Vec::new(), vec![start.to_owned()]);
    for _ in 0..depth {
        let mut next = Vec::new();
        for node in &frontier {
            next.extend(
                graph.links(node)?.into_iter().map(|link| link.node).filter(|other| seen.insert(other.clone())),
            );
        }
        next.sort_unstable();
        found.extend_from_slice(&next);
        frontier = next;
        if frontier.is_empty() || found.len() >= enough {
            break;
        }
    }
    Ok(found)
}

/// One side of the search for a path.
struct Side {
    /// Each node that it has reached, with the one before it.
    before: HashMap<String, Option<String>>,
    frontier: Vec<String>,
}

impl Side {
    fn at(node: &str) -> Self {
        Self { before: HashMap::from([(node.to_owned(), None)]), frontier: vec![node.to_owned()] }
    }

    /// Goes one edge further. Returns the first node that the `other` side has reached too.
    fn advance(&mut self, graph: &Snapshot<'_>, other: &Self) -> Result<Option<String>, Error> {
        for node in std::mem::take(&mut self.frontier) {
            for link in graph.links(&node)? {
                if !self.before.contains_key(&link.node) {
                    self.before.insert(link.node.clone(), Some(node.clone()));
                    if other.before.contains_key(&link.node) {
                        return Ok(Some(link.node));
                    }
                    self.frontier.push(link.node);
                }
            }
        }
        Ok(None)
    }

    /// The nodes from `node` back to its beginning.
    fn way_back(&self, node: &str) -> Vec<String> {
        std::iter::successors(Some(node.to_owned()), |node| self.before.get(node)?.clone()).collect()
    }
}

/// The nodes of a shortest path with at most `depth` edges; empty if there is none. The search begins at both ends.
pub(crate) fn path(graph: &Snapshot<'_>, from: &str, to: &str, depth: u32) -> Result<Vec<String>, Error> {
    let (mut first, mut last) = (Side::at(from), Side::at(to));
    let (mut meeting, mut edges) = ((from == to).then(|| from.to_owned()), 0);
    while meeting.is_none() && edges < depth && !first.frontier.is_empty() && !last.frontier.is_empty() {
        let is_first = first.frontier.len() <= last.frontier.len();
        meeting = if is_first { first.advance(graph, &last)? } else { last.advance(graph, &first)? };
        edges += 1;
    }
    let way = |node: String| {
        first.way_back(&node).into_iter().rev().chain(last.way_back(&node).into_iter().skip(1)).collect()
    };
    Ok(meeting.map(way).unwrap_or_default())
}

/// What a small drawing can show: the nodes around `center`, or the first ones, and their edges. Also whether the graph has more.
pub(crate) fn sample(graph: &Snapshot<'_>, center: Option<&str>) -> Result<(Vec<Item>, bool), Error> {
    let (nodes, edges) =
        (graph.first(ItemKind::Node, SAMPLE_NODES_MAX + 1)?, graph.first(ItemKind::Edge, SAMPLE_EDGES_MAX + 1)?);
    let is_small = nodes.len() <= SAMPLE_NODES_MAX && edges.len() <= SAMPLE_EDGES_MAX;
    let (mut shown, mut links) = (nodes.clone(), edges.iter().cloned().collect::<BTreeSet<_>>());
    if let Some(center) = center.or(nodes.first().map(String::as_str).filter(|_| !is_small)) {
        shown = [vec![center.to_owned()], reached(graph, center, 3, SAMPLE_NODES_MAX)?].concat();
        shown.truncate(SAMPLE_NODES_MAX);
        links.clear();
        for node in &shown {
            links
                .extend(graph.links(node)?.into_iter().filter(|link| shown.contains(&link.node)).map(|link| link.edge));
        }
    }
    let ids = shown
        .iter()
        .map(|id| (ItemKind::Node, id))
        .chain(links.iter().take(SAMPLE_EDGES_MAX).map(|id| (ItemKind::Edge, id)));
    let items: Vec<Item> = ids.filter_map(|(kind, id)| graph.item(kind, id).transpose()).collect::<Result<_, _>>()?;
    let is_partial = !is_small || items.len() < nodes.len() + edges.len();
    Ok((items, is_partial))
}

/// The nodes and edges that may differ between two commits. `touched` has the items that the commits between them name.
pub(crate) fn candidates(
    both: [&Snapshot<'_>; 2],
    mut touched: BTreeSet<(ItemKind, String)>,
) -> Result<BTreeSet<(ItemKind, String)>, Error> {
    for (_, node) in touched.split_off(&(ItemKind::Removal, String::new())) {
        for graph in both {
            touched.extend(graph.links(&node)?.into_iter().map(|link| (ItemKind::Edge, link.edge)));
        }
    }
    Ok(touched)
}

/// How an item differs between two commits, if it does.
pub(crate) fn difference(
    [first, second]: [&Snapshot<'_>; 2],
    kind: ItemKind,
    id: String,
) -> Result<Option<Difference>, Error> {
    let (before, after) = (first.item(kind, &id)?, second.item(kind, &id)?);
    let change = match (&before, &after) {
        _ if before == after => return Ok(None),
        (None, _) => "added",
        (_, None) => "removed",
        _ => "changed",
    };
    let kind = if kind == ItemKind::Node { "node" } else { "edge" };
    Ok(Some(Difference { change: change.to_owned(), kind: kind.to_owned(), id, before, after }))
}
