//! Finds the loop, try, retry or fork to which a node belongs.
//!
//! The editor records it in the configuration. In other files it is the nearest one before the node that is still open.

use super::graph::Graph;
use super::report::Report;
use super::types::{Conversion, Role};

/// The keys with which a node names its opener.
const OPENER_KEYS: [&str; 5] =
    ["paired_start_id", "paired_loop_start_id", "paired_try_id", "paired_fork_id", "paired_retry_id"];
/// The keys with which an opener names its nodes.
const MEMBER_KEYS: [&str; 4] = ["paired_end_id", "paired_catch_id", "paired_finally_id", "paired_join_id"];

/// The role of the opener that a node needs, and its name for messages.
fn opener_of(role: Role) -> Option<(Role, &'static str)> {
    match role {
        Role::LoopEnd | Role::Break | Role::Continue => Some((Role::Loop, "loop")),
        Role::Catch | Role::Finally => Some((Role::Try, "TryNode")),
        Role::RetryEnd => Some((Role::Retry, "RetryNode")),
        Role::Join => Some((Role::Fork, "ForkNode")),
        _ => None,
    }
}

/// Sets the `opener` of each node. A node that is disabled, or whose opener is, only passes control on.
pub(super) fn find(graph: &mut Graph, order: &[usize], report: &mut Report) {
    let sources = graph.sources();
    for &index in order {
        let vertex = &graph.vertices[index];
        let Some((role, name)) = opener_of(vertex.role) else { continue };
        let opener = named(graph, index, role)
            .or_else(|| upstream(graph, &sources, index, role))
            .or_else(|| sources[index].is_empty().then(|| preceding(graph, index, role))?);
        if opener.is_none() && !vertex.is_disabled && vertex.role != Role::Join {
            report.error(&vertex.place, "INVALID_CONFIG", format!("node `{}` belongs to no {name}", vertex.id));
        }
        graph.vertices[index].opener = opener;
    }
    accept_names(graph);
    for (index, own_sources) in sources.iter().enumerate() {
        let opener = graph.vertices[index].opener.map(|opener| graph.vertices[opener].is_disabled);
        let vertex = &mut graph.vertices[index];
        let is_orphan = opener_of(vertex.role).is_some() && opener != Some(false);
        if is_orphan || (vertex.is_disabled && vertex.role != Role::Start) {
            let is_entry = own_sources.is_empty() && opener_of(vertex.role).is_none();
            vertex.role = if is_entry { Role::Plain } else { Role::Reroute };
            vertex.exits.retain(|exit| is_orphan || ["exec_out", "completed", "success"].contains(&&*exit.port));
            (vertex.conversion, vertex.opener) = (Conversion::Pass, None);
        }
    }
}

/// Records the settings that name a node of the same loop or block. A setting that names any other has no effect.
fn accept_names(graph: &Graph) {
    let block = |index: usize| graph.vertices[index].opener.unwrap_or(index);
    for (index, vertex) in graph.vertices.iter().enumerate() {
        for key in OPENER_KEYS.iter().chain(&MEMBER_KEYS) {
            let partner = vertex.parameters.peek_text(key).and_then(|id| graph.by_id.get(id));
            if partner.is_some_and(|partner| block(*partner) == block(index)) {
                vertex.parameters.accept(key);
            }
        }
    }
}

fn named(graph: &Graph, index: usize, role: Role) -> Option<usize> {
    let vertex = &graph.vertices[index];
    let own = OPENER_KEYS.iter().find_map(|key| graph.by_id.get(vertex.parameters.peek_text(key)?).copied());
    let names_it = |other: &super::graph::Vertex| {
        MEMBER_KEYS.iter().any(|key| other.parameters.peek_text(key) == Some(&vertex.id))
    };
    own.or_else(|| graph.vertices.iter().position(names_it)).filter(|opener| graph.vertices[*opener].role == role)
}

/// Follows the connections backwards, past loops and blocks that have ended.
fn upstream(graph: &Graph, sources: &[Vec<(usize, String)>], index: usize, role: Role) -> Option<usize> {
    let own = graph.vertices[index].role;
    let mut current = index;
    // A wrong pairing in the file could lead in a circle.
    for _ in 0..graph.vertices.len() {
        let (source, port) = sources[current].first()?;
        let vertex = &graph.vertices[*source];
        if vertex.role == role && port != "completed" {
            return Some(*source);
        }
        let has_ended = vertex.role == own || matches!(vertex.role, Role::LoopEnd | Role::Finally | Role::Join);
        current = match vertex.opener {
            Some(opener) if has_ended => opener,
            Some(opener) if graph.vertices[opener].role == role => return Some(opener),
            // A catch or finally node has no connection to its try.
            Some(opener) if sources[*source].is_empty() => opener,
            _ => *source,
        };
    }
    None
}

/// The last opener before a node without connections, in the order of the file.
fn preceding(graph: &Graph, index: usize, role: Role) -> Option<usize> {
    graph.vertices[..index].iter().rposition(|vertex| vertex.role == role)
}
