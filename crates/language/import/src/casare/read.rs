//! Reads the nodes of a file, in either variant, and checks its structure and limits.

mod connections;

use std::collections::BTreeMap;

use fleet_workflow::source::{Content, Node, SyntaxError};
use serde_json::Value;

use super::graph::{Graph, Vertex};
use super::report::{Place, Report};
use super::source::Source;
use super::types::{self, Role};
use super::{ignored, unsupported};

const NODES_MAX: usize = 1_000;
const ID_CHARACTERS_MAX: usize = 256;
const CONFIG_DEPTH_MAX: usize = 10;
const TEXT_CHARACTERS_MAX: usize = 10_000;

/// The members of a node that Fleet reads or that only describe it, apart from its configuration.
const NODE_KEYS: &str = "node_id id node_type type position name display_name label description category color status";

/// CasareRPA refuses a file with one of these in a configuration.
const FORBIDDEN: [&str; 11] = [
    "__import__",
    "eval(",
    "exec(",
    "compile(",
    "os.system",
    "subprocess.",
    "open(",
    "pickle.",
    "marshal.",
    "__builtins__",
    "__globals__",
];

pub(super) fn graph(source: &Source<'_>, errors: &[SyntaxError], report: &mut Report) -> Option<Graph> {
    let root = &source.place;
    for error in errors {
        let pointer = error.pointer.strip_prefix(&root.pointer).unwrap_or_default();
        let is_node = pointer.starts_with("/nodes") && pointer.matches('/').count() <= 2;
        let place = Place { pointer: error.pointer.clone(), position: error.position };
        report.error(&place, if is_node { "DUPLICATE_NODE_ID" } else { "INVALID_TYPE" }, &error.message);
    }
    let Some(nodes) = source.workflow.get("nodes") else {
        report.error(root, "MISSING_REQUIRED_KEY", "the file has no `nodes`");
        return None;
    };
    let mut graph = Graph { place: root.child("nodes", nodes), vertices: Vec::new(), by_id: BTreeMap::new() };
    let mut unsupported: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (key, place, node) in entries(nodes, &graph.place, report)? {
        let Some(id) = id(key, node, &place, report) else { continue };
        let index = graph.vertices.len();
        if graph.by_id.insert(id.to_owned(), index).is_some() {
            report.error(&place, "DUPLICATE_NODE_ID", format!("two nodes have the id `{id}`"));
        }
        let mut vertex = Vertex::new(id.to_owned(), place, Role::Plain);
        configure(&mut vertex, node, report);
        match text(node, &["node_type", "type"]).map(|name| (name, types::find(name))) {
            None => report.error(&vertex.place, "MISSING_REQUIRED_FIELD", format!("node `{id}` has no `node_type`")),
            Some((_, Some((_, role, _)))) if vertex.is_disabled => vertex.role = role,
            Some((_, Some(found))) => (vertex.type_name, vertex.role, vertex.conversion) = found,
            Some(_) if vertex.is_disabled => {}
            Some((name, None)) => unsupported.entry(name).or_default().push(index),
        }
        graph.vertices.push(vertex);
    }
    if let Some(first) = unsupported.values().flatten().min() {
        let named = unsupported.iter().map(|(name, nodes)| format!("{name} ({})", graph.ids(nodes.iter().copied())));
        let named = named.collect::<Vec<_>>().join(", ");
        let reasons = unsupported::reasons(unsupported.keys().copied());
        let message = format!("Fleet cannot run these nodes: {named}; replace or disable them{reasons}");
        report.error(&graph.vertices[*first].place, "UNKNOWN_NODE_TYPE", message);
    }
    connections::read(source, &mut graph, report);
    Some(graph)
}

/// The first of these members that is a text and not empty.
pub(super) fn text<'a>(object: &'a Node, keys: &[&str]) -> Option<&'a str> {
    keys.iter().find_map(|key| match &object.get(key)?.content {
        Content::Text(text) if !text.trim().is_empty() => Some(text.as_str()),
        _ => None,
    })
}

/// A node with its key, if `nodes` is an object.
type Entry<'a> = (Option<&'a str>, Place, &'a Node);

fn entries<'a>(nodes: &'a Node, place: &Place, report: &mut Report) -> Option<Vec<Entry<'a>>> {
    let entries: Vec<Entry<'a>> = match &nodes.content {
        Content::Object(members) => {
            members.iter().map(|node| (Some(&*node.key), place.child(&node.key, &node.value), &node.value)).collect()
        }
        Content::Array(items) => {
            items.iter().enumerate().map(|(index, node)| (None, place.child(&index.to_string(), node), node)).collect()
        }
        _ => {
            report.error(place, "INVALID_TYPE", format!("`nodes` must be an object or an array, not {}", nodes.kind()));
            return None;
        }
    };
    match entries.len() {
        0 => report.error(place, "EMPTY_WORKFLOW", "the file has no nodes"),
        1..=NODES_MAX => return Some(entries),
        count => {
            report.error(place, "LIMIT_EXCEEDED", format!("the file has {count} nodes; the maximum is {NODES_MAX}"))
        }
    }
    None
}

fn id<'a>(key: Option<&'a str>, node: &'a Node, place: &Place, report: &mut Report) -> Option<&'a str> {
    if !matches!(node.content, Content::Object(_)) {
        report.error(place, "INVALID_TYPE", format!("a node must be an object, not {}", node.kind()));
        return None;
    }
    let own = text(node, &["node_id", "id"]);
    match (key, own) {
        (None, None) => report.error(place, "MISSING_REQUIRED_FIELD", "the node has no `id`"),
        (Some(key), None) => report.error(place, "MISSING_REQUIRED_FIELD", format!("node `{key}` has no `node_id`")),
        (Some(key), Some(own)) if key != own => {
            report.error(place, "NODE_ID_MISMATCH", format!("node `{key}` has the `node_id` `{own}`"));
        }
        (_, Some(own)) if own.chars().count() > ID_CHARACTERS_MAX => {
            report.error(place, "LIMIT_EXCEEDED", format!("the id has more than {ID_CHARACTERS_MAX} characters"));
        }
        _ => {}
    }
    key.or(own)
}

fn configure(vertex: &mut Vertex, node: &Node, report: &mut Report) {
    let id = &vertex.id;
    if let Some(position) = node.get("position") {
        let value = position.to_value();
        let is_point = |x: &Value, y: &Value| x.is_number() && y.is_number();
        if !is_point(&value[0], &value[1]) && !is_point(&value["x"], &value["y"]) {
            let message = format!("the position of node `{id}` is not two numbers");
            report.warn(&vertex.place.child("position", position), "INVALID_POSITION", message);
        }
    }
    // Subflow files have `properties`.
    let found = ["config", "properties"].into_iter().find_map(|key| Some((key, node.get(key)?)));
    let known = format!("{NODE_KEYS} {}", found.map_or("", |(key, _)| key));
    ignored::report_members(node, &known, &format!("node `{id}`, outside of its configuration"), &vertex.place, report);
    let Some((key, config)) = found else { return };
    let place = vertex.place.child(key, config);
    match config.to_value() {
        Value::Object(members) => members.into_iter().for_each(|(name, value)| vertex.parameters.set(name, value)),
        Value::Null => {}
        _ => report.error(&place, "INVALID_CONFIG", format!("`{key}` of node `{id}` must be an object")),
    }
    vertex.is_disabled = vertex.parameters.peek("_disabled") == Some(&Value::Bool(true));
    check_value(config, &place, 0, report);
}

fn check_value(value: &Node, place: &Place, depth: usize, report: &mut Report) {
    let mut check = |key: &str, inner: &Node| check_value(inner, &place.child(key, inner), depth + 1, report);
    match &value.content {
        _ if depth > CONFIG_DEPTH_MAX => {
            report.error(place, "LIMIT_EXCEEDED", format!("the configuration has more than {CONFIG_DEPTH_MAX} levels"));
        }
        Content::Object(members) => members.iter().for_each(|member| check(&member.key, &member.value)),
        Content::Array(items) => items.iter().enumerate().for_each(|(index, item)| check(&index.to_string(), item)),
        Content::Text(text) if text.chars().count() > TEXT_CHARACTERS_MAX => {
            report.error(place, "LIMIT_EXCEEDED", format!("the text has more than {TEXT_CHARACTERS_MAX} characters"));
        }
        Content::Text(text) => {
            let text = text.to_lowercase();
            if let Some(word) = FORBIDDEN.iter().find(|word| text.contains(*word)) {
                report.error(place, "INVALID_CONFIG", format!("a configuration must not contain `{word}`"));
            }
        }
        Content::Null | Content::Boolean(_) | Content::Number(_) => {}
    }
}
