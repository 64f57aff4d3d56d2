//! Reads the connections of a file, and separates those for control from those for data.

use std::collections::BTreeSet;

use fleet_workflow::source::{Content, Node};

use super::super::graph::{Exit, Graph};
use super::super::parameters::Input;
use super::super::report::Report;
use super::super::source::Source;
use super::super::types::Role;
use super::text;

const CONNECTIONS_MAX: usize = 5_000;

/// A node and one of its ports.
type End<'a> = (usize, &'a str);

pub(super) fn read(file: &Source<'_>, graph: &mut Graph, report: &mut Report) {
    let Some(list) = file.workflow.get("connections") else { return };
    let place = file.place.child("connections", list);
    let Content::Array(items) = &list.content else {
        return report.error(&place, "INVALID_TYPE", format!("`connections` must be an array, not {}", list.kind()));
    };
    if items.len() > CONNECTIONS_MAX {
        let message = format!("the file has {} connections; the maximum is {CONNECTIONS_MAX}", items.len());
        return report.error(&place, "LIMIT_EXCEEDED", message);
    }
    let (mut connections, mut seen) = (Vec::new(), BTreeSet::new());
    for (index, item) in items.iter().enumerate() {
        let place = place.child(&index.to_string(), item);
        let ends = [["source", "from", "exec_out"], ["target", "to", "exec_in"]].map(|side| end(item, side, graph));
        let ends = ends.map(|end| end.map(|end| if file.template.is_some() { usual_port(end, graph) } else { end }));
        match ends {
            [Err((code, message)), _] | [_, Err((code, message))] => report.error(&place, code, message),
            [Ok(source), Ok(target)] if source.0 == target.0 => {
                let message = format!("node `{}` is connected to itself", graph.vertices[source.0].id);
                report.error(&place, "SELF_CONNECTION", message);
            }
            [Ok(source), Ok(target)] if seen.insert((source, target)) => connections.push((source, target)),
            _ => report.warn(&place, "DUPLICATE_CONNECTION", "the connection repeats an earlier one and is ignored"),
        }
    }
    let reroutes = control_reroutes(&connections, graph);
    for (source, target) in connections {
        if is_control(source, target, &reroutes) {
            graph.vertices[source.0].exits.push(Exit { port: source.1.to_owned(), target: target.0 });
        } else {
            let input = Input { port: target.1.to_owned(), source: source.0, source_port: source.1.to_owned() };
            graph.vertices[target.0].parameters.connect(input);
        }
    }
}

/// One end of a connection: `source_node` with `source_port`, or `source` as `node.port`.
fn end<'a>(item: &'a Node, side: [&'static str; 3], graph: &Graph) -> Result<End<'a>, (&'static str, String)> {
    if !matches!(item.content, Content::Object(_)) {
        return Err(("INVALID_TYPE", format!("a connection must be an object, not {}", item.kind())));
    }
    let [side, alias, default_port] = side;
    let field = |part: &str| text(item, &[&format!("{side}_{part}"), &format!("{alias}_{part}")]);
    let missing = |part: &str| ("MISSING_REQUIRED_FIELD", format!("the connection has no `{side}_{part}`"));
    let (id, port) = match (field("node"), text(item, &[side, alias])) {
        (Some(id), _) => (id, field("port").ok_or_else(|| missing("port"))?),
        (None, Some(id)) if graph.by_id.contains_key(id) => (id, field("port").unwrap_or(default_port)),
        (None, Some(both)) => both.rsplit_once('.').unwrap_or((both, default_port)),
        (None, None) => return Err(missing("node")),
    };
    match graph.by_id.get(id) {
        Some(index) => Ok((*index, port)),
        None => Err(("ORPHANED_CONNECTION", format!("the {side} `{id}` is not a node of the file"))),
    }
}

/// Templates have names of their own for control ports.
fn usual_port<'a>((node, port): End<'a>, graph: &Graph) -> End<'a> {
    match (graph.vertices[node].role, port) {
        (Role::Reroute, _) => (node, port),
        (_, "in") => (node, "exec_in"),
        (_, "out") => (node, "exec_out"),
        (Role::Loop, "loop") => (node, "body"),
        _ => (node, port),
    }
}

fn is_control(source: End<'_>, target: End<'_>, reroutes: &BTreeSet<usize>) -> bool {
    source.1 == "exec_out"
        || target.1.starts_with("exec_in")
        || [source.0, target.0].iter().any(|node| reroutes.contains(node))
}

/// The reroute nodes that pass on control. They have the same ports as those that pass on data.
fn control_reroutes(connections: &[(End<'_>, End<'_>)], graph: &Graph) -> BTreeSet<usize> {
    let mut reroutes = BTreeSet::new();
    loop {
        let count = reroutes.len();
        for (source, target) in connections {
            if is_control(*source, *target, &reroutes) {
                let ends = [source.0, target.0].into_iter();
                reroutes.extend(ends.filter(|node| graph.vertices[*node].role == Role::Reroute));
            }
        }
        if reroutes.len() == count {
            return reroutes;
        }
    }
}
