//! The nodes of a file and their connections. Nodes refer to each other by their index.

use std::collections::BTreeMap;

use super::parameters::Parameters;
use super::report::{Place, Report};
use super::types::{Conversion, Role};

/// A node.
#[derive(Debug)]
pub(super) struct Vertex {
    pub(super) id: String,
    pub(super) place: Place,
    /// The first name of its type, or nothing if the node is disabled.
    pub(super) type_name: &'static str,
    pub(super) role: Role,
    pub(super) conversion: Conversion,
    pub(super) parameters: Parameters,
    pub(super) is_disabled: bool,
    /// Its outgoing control connections.
    pub(super) exits: Vec<Exit>,
    /// The loop, try, retry or fork to which this node belongs.
    pub(super) opener: Option<usize>,
}

/// A control connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Exit {
    pub(super) port: String,
    pub(super) target: usize,
}

impl Vertex {
    /// A node that does nothing.
    pub(super) fn new(id: String, place: Place, role: Role) -> Self {
        Self {
            id,
            place,
            type_name: "",
            role,
            conversion: Conversion::Pass,
            parameters: Parameters::default(),
            is_disabled: false,
            exits: Vec::new(),
            opener: None,
        }
    }

    /// The first node that a control port leads to.
    pub(super) fn exit(&self, port: &str) -> Option<usize> {
        self.exits.iter().find(|exit| exit.port == port).map(|exit| exit.target)
    }
}

#[derive(Debug)]
pub(super) struct Graph {
    /// The place of `nodes`.
    pub(super) place: Place,
    pub(super) vertices: Vec<Vertex>,
    pub(super) by_id: BTreeMap<String, usize>,
}

impl Graph {
    /// For each node, its incoming control connections as source and port.
    pub(super) fn sources(&self) -> Vec<Vec<(usize, String)>> {
        let mut sources = vec![Vec::new(); self.vertices.len()];
        for (source, vertex) in self.vertices.iter().enumerate() {
            vertex.exits.iter().for_each(|exit| sources[exit.target].push((source, exit.port.clone())));
        }
        sources
    }

    /// The nodes that `roots` lead to, each after all of its sources. The nodes of a chain stay together. Reports a cycle.
    pub(super) fn order(&self, roots: impl IntoIterator<Item = usize>, report: &mut Report) -> Option<Vec<usize>> {
        let (mut order, mut is_seen) = (Vec::new(), vec![false; self.vertices.len()]);
        for root in roots {
            let mut path = Vec::new();
            if !std::mem::replace(&mut is_seen[root], true) {
                path.push((root, self.vertices[root].exits.iter()));
            }
            while let Some((index, exits)) = path.last_mut() {
                let Some(&Exit { target, .. }) = exits.next_back() else {
                    order.push(*index);
                    path.pop();
                    continue;
                };
                if !std::mem::replace(&mut is_seen[target], true) {
                    path.push((target, self.vertices[target].exits.iter()));
                } else if let Some(start) = path.iter().position(|(index, _)| *index == target) {
                    let ids = self.ids(path[start..].iter().map(|(index, _)| *index));
                    let message =
                        format!("the nodes {ids} form a cycle; repeat nodes with a loop start and a loop end");
                    report.error(&self.vertices[target].place, "CIRCULAR_DEPENDENCY", message);
                    return None;
                }
            }
        }
        order.reverse();
        Some(order)
    }

    /// The ids of some nodes, for a message.
    pub(super) fn ids(&self, nodes: impl Iterator<Item = usize>) -> String {
        nodes.map(|index| format!("`{}`", self.vertices[index].id)).collect::<Vec<_>>().join(", ")
    }
}
