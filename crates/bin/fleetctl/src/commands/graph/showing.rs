//! The tables about graphs. Pure.

use fleet_contracts::graph::{Difference, Edge, Item, Node, Property};
use fleet_operations::graphs::views::{Graph, GraphCommit, GraphSample, GraphTag};
use fleet_protocol::text::size;

use crate::render::{self, minute};
use crate::sections::paragraphs;

/// The digits of an id that a table shows.
const DIGITS: usize = 12;

fn short(id: &str) -> String {
    id.chars().take(DIGITS).collect()
}

pub(super) fn graphs(graphs: &[Graph]) -> String {
    let row = |one: &Graph| {
        let (commits, tags) = (one.commits.to_string(), one.tags.to_string());
        vec![one.graph.clone(), short(&one.newest), commits, tags, size(one.bytes), minute(Some(&one.changed_at))]
    };
    render::table(&["GRAPH", "NEWEST", "COMMITS", "TAGS", "SIZE", "CHANGED UTC"], graphs.iter().map(row))
}

pub(super) fn commits(commits: &[GraphCommit], tags: &[GraphTag]) -> String {
    let row = |one: &GraphCommit| {
        let tags: Vec<&str> =
            tags.iter().filter(|tag| tag.commit_id == one.commit_id).map(|tag| tag.tag.as_str()).collect();
        let (id, parent) = (short(&one.commit_id), one.parent_commit_id.as_deref().map(short).unwrap_or_default());
        vec![id, parent, one.mutations_count.to_string(), minute(Some(&one.at)), one.by.clone(), tags.join(", ")]
    };
    render::table(&["COMMIT", "PARENT", "MUTATIONS", "TIME UTC", "BY", "TAGS"], commits.iter().map(row))
}

fn properties(properties: &[Property]) -> String {
    properties.iter().map(|Property { key, value }| format!("{key}={value}")).collect::<Vec<_>>().join(" ")
}

pub(super) fn nodes(nodes: &[Node]) -> String {
    let row = |node: &Node| vec![node.node_id.clone(), node.labels.join(", "), properties(&node.properties)];
    render::wrapped(&["NODE", "LABELS", "PROPERTIES"], nodes.iter().map(row))
}

pub(super) fn path(ids: &[String]) -> String {
    if ids.is_empty() { "There is no such path.".to_owned() } else { render::one_line(&ids.join(" - ")) }
}

pub(super) fn sample(sample: &GraphSample) -> String {
    let row = |edge: &Edge| {
        vec![
            edge.edge_id.clone(),
            edge.from.clone(),
            edge.to.clone(),
            edge.label.clone().unwrap_or_default(),
            properties(&edge.properties),
        ]
    };
    let edges = render::wrapped(&["EDGE", "FROM", "TO", "LABEL", "PROPERTIES"], sample.edges.iter().map(row));
    paragraphs([
        nodes(&sample.nodes),
        edges,
        if sample.partial { "The graph has more.".to_owned() } else { String::new() },
    ])
}

fn content(item: Option<&Item>) -> String {
    let text = match item {
        None => String::new(),
        Some(Item::Node(node)) => format!("[{}] {}", node.labels.join(", "), properties(&node.properties)),
        Some(Item::Edge(edge)) => {
            format!(
                "{} -> {} [{}] {}",
                edge.from,
                edge.to,
                edge.label.as_deref().unwrap_or_default(),
                properties(&edge.properties)
            )
        }
    };
    text.trim_end().to_owned()
}

pub(super) fn differences(differences: &[Difference]) -> String {
    if differences.is_empty() {
        return "Both commits have the same nodes and edges.".to_owned();
    }
    let row = |one: &Difference| {
        vec![
            one.change.clone(),
            one.kind.clone(),
            one.id.clone(),
            content(one.before.as_ref()),
            content(one.after.as_ref()),
        ]
    };
    render::wrapped(&["CHANGE", "KIND", "ID", "BEFORE", "AFTER"], differences.iter().map(row))
}
