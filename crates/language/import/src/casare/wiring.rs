//! Rewrites the control connections to one form, in which every port has at most one target.
//!
//! A node continues at [`NEXT`]. A loop also has [`BODY`]; a try or retry has [`BODY`], [`CATCH`], [`SUCCESS`] and
//! [`FINALLY`]; branching nodes and forks keep their ports. Only its opener leads to a catch, finally or join node.

use super::control::Action;
use super::graph::{Exit, Graph, Vertex};
use super::plan::Plan;
use super::report::Report;
use super::types::Role;

pub(super) const NEXT: &str = "exec_out";
pub(super) const BODY: &str = "body";
pub(super) const CATCH: &str = "catch";
pub(super) const SUCCESS: &str = "success";
pub(super) const FINALLY: &str = "finally";
/// The port at which a plain node continues after its own error.
pub(super) const ERROR: &str = "error";

/// Returns the node at which the job begins.
pub(super) fn rewire(graph: &mut Graph, plan: &Plan, report: &mut Report) -> usize {
    let entries = entries(graph, plan, report);
    for index in 0..graph.vertices.len() {
        let has_members = graph.vertices.iter().any(|vertex| vertex.opener == Some(index));
        report_dead_ends(&graph.vertices[index], &plan.nodes[index].action, report);
        rename_ports(&mut graph.vertices[index], has_members, report);
    }
    (0..graph.vertices.len()).for_each(|index| attach(graph, index));
    let mut root = Vertex::new("start".to_owned(), graph.place.clone(), Role::Start);
    root.exits = entries.into_iter().map(|target| Exit { port: NEXT.to_owned(), target }).collect();
    graph.vertices.push(root);
    let root = graph.vertices.len() - 1;
    (0..=root).for_each(|index| insert_fans(graph, index));
    root
}

/// The start nodes, or else all nodes that no connection leads to. Single nodes that read other nodes come last.
fn entries(graph: &Graph, plan: &Plan, report: &mut Report) -> Vec<usize> {
    let sources = graph.sources();
    let has_start = graph.vertices.iter().any(|vertex| vertex.role == Role::Start);
    let is_last = |index: &usize| graph.vertices[*index].exits.is_empty() && !plan.nodes[*index].reads.is_empty();
    let is_entry = |index: &usize| match &graph.vertices[*index] {
        _ if !sources[*index].is_empty() || plan.nodes[*index].is_on_demand => false,
        Vertex { role: Role::Start, .. } => true,
        Vertex { role: Role::Comment, exits, .. } => !has_start && !exits.is_empty(),
        Vertex { role: Role::Reroute, .. } | Vertex { opener: Some(_), .. } => false,
        // The output nodes of a subflow have no control ports.
        vertex => !has_start || vertex.type_name == "SubflowOutputNode",
    };
    let mut entries: Vec<usize> = (0..graph.vertices.len()).filter(is_entry).collect();
    entries.sort_by_key(is_last);
    if entries.is_empty() {
        report.warn(&graph.place, "NO_ENTRY_POINT", "no node can begin the workflow, so a job does nothing");
    }
    entries
}

/// Warns about the control connections of a node that a job never follows.
fn report_dead_ends(vertex: &Vertex, action: &Action, report: &mut Report) {
    let is_followed = |port: &str| match action {
        Action::End => false,
        Action::Choice(cases) => cases.iter().any(|(own, _)| own == port),
        _ => vertex.role != Role::Branch || [NEXT, ERROR].contains(&port),
    };
    for exit in vertex.exits.iter().filter(|exit| !is_followed(&exit.port)) {
        report.warn(&vertex.place, "UNKNOWN_PORT", format!("node `{}` never continues at `{}`", vertex.id, exit.port));
    }
}

fn rename_ports(vertex: &mut Vertex, has_members: bool, report: &mut Report) {
    const BODIES: [&str; 6] = [BODY, "loop_body", "try", "try_body", "protected_body", "retry_body"];
    let has_body = vertex.exits.iter().any(|exit| BODIES.contains(&exit.port.as_str()));
    for exit in &mut vertex.exits {
        let port = match (vertex.role, exit.port.as_str()) {
            (Role::Branch, _) => continue,
            (Role::Fork, port) if port.starts_with("branch") => continue,
            (Role::Loop | Role::Try | Role::Retry, port) if BODIES.contains(&port) => BODY,
            (Role::Loop | Role::Try | Role::Retry, NEXT) if !has_body && has_members => BODY,
            (Role::Try | Role::Retry, CATCH | ERROR | "catch_body" | "on_error" | "failed") => CATCH,
            (Role::Try | Role::Retry, SUCCESS) => SUCCESS,
            (Role::Try, FINALLY | "finally_body") => FINALLY,
            (Role::Plain, ERROR | "on_error" | "failed" | "fallback") => ERROR,
            (Role::Reroute, _) | (Role::Catch, "catch_body") | (Role::Finally, "finally_body") => NEXT,
            (_, NEXT | SUCCESS | "completed") => NEXT,
            (_, port) => {
                let message = format!("node `{}` has no control port `{port}`; Fleet treats it as `{NEXT}`", vertex.id);
                report.warn(&vertex.place, "UNKNOWN_PORT", message);
                NEXT
            }
        };
        port.clone_into(&mut exit.port);
    }
}

/// Connects a node to its opener.
fn attach(graph: &mut Graph, index: usize) {
    let Some(opener) = graph.vertices[index].opener else { return };
    let role = graph.vertices[index].role;
    let (port, targets) = match role {
        Role::Catch | Role::Finally | Role::Join => {
            graph.vertices.iter_mut().for_each(|vertex| vertex.exits.retain(|exit| exit.target != index));
            (
                if role == Role::Join {
                    NEXT
                } else if role == Role::Catch {
                    CATCH
                } else {
                    FINALLY
                },
                vec![index],
            )
        }
        // The nodes after the end of a block follow the whole block.
        Role::LoopEnd | Role::RetryEnd => {
            let targets = graph.vertices[index].exits.drain(..).map(|exit| exit.target).collect();
            graph.vertices[opener].exits.retain(|exit| exit.target != index || exit.port == BODY);
            (if role == Role::LoopEnd { NEXT } else { SUCCESS }, targets)
        }
        _ => return graph.vertices[index].exits.clear(),
    };
    graph.vertices[opener].exits.extend(targets.into_iter().map(|target| Exit { port: port.to_owned(), target }));
}

/// Replaces the targets of each port that has several by one new node.
fn insert_fans(graph: &mut Graph, index: usize) {
    let mut rest = std::mem::take(&mut graph.vertices[index].exits);
    while let Some(Exit { port, mut target }) = rest.first().cloned() {
        let mut exits: Vec<Exit> = Vec::new();
        for exit in rest.extract_if(.., |exit| exit.port == port) {
            if !exits.contains(&exit) {
                exits.push(exit);
            }
        }
        if exits.len() > 1 {
            let Vertex { id, place, .. } = &graph.vertices[index];
            let fan = Vertex { exits, ..Vertex::new(id.clone(), place.clone(), Role::Fan) };
            target = graph.vertices.len();
            graph.vertices.push(fan);
        }
        graph.vertices[index].exits.push(Exit { port, target });
    }
}

/// Warns about the nodes that never run. `order` has those that the entry leads to.
pub(super) fn report_unreachable(graph: &Graph, plan: &Plan, order: &[usize], report: &mut Report) {
    let is_unreachable = |index: &usize| {
        let vertex = &graph.vertices[*index];
        let is_passive = matches!(vertex.role, Role::Comment | Role::Reroute | Role::LoopEnd) || vertex.is_disabled;
        !is_passive && !plan.nodes[*index].is_on_demand && !order.contains(index)
    };
    let nodes: Vec<usize> = (0..plan.nodes.len()).filter(is_unreachable).collect();
    if let Some(first) = nodes.first() {
        let message = format!("these nodes never run: {}", graph.ids(nodes.iter().copied()));
        report.warn(&graph.vertices[*first].place, "UNREACHABLE_NODES", message);
    }
}
