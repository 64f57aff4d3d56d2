//! Finds the node that opened a workbook or a database.
//!
//! CasareRPA passes such handles through ports. Fleet's tools take a path or an address instead, which that node has.

use super::graph::Graph;
use super::types::Role;

/// The node of a type to which the connections or references at `port` lead from the node `own`.
pub(super) fn linked(graph: &Graph, own: usize, port: &str, type_name: &str) -> Option<usize> {
    let source = |index: &usize| {
        let vertex = &graph.vertices[*index];
        let mut inputs = vertex.parameters.peek_inputs().iter();
        let named = || {
            let reference = vertex.parameters.peek_text(port)?.trim_matches(['{', '}', ' ']);
            graph.by_id.get(reference.split('.').next()?).copied()
        };
        inputs.find(|input| input.port == port || vertex.role == Role::Reroute).map(|input| input.source).or_else(named)
    };
    // Data connections may form a circle.
    let mut chain = std::iter::successors(Some(own), source).take(graph.vertices.len());
    chain.find(|index| graph.vertices[*index].type_name == type_name)
}

/// The last node of a type before the node `own` in the file, or else the first after it.
pub(super) fn nearest(graph: &Graph, own: usize, type_name: &str) -> Option<usize> {
    (0..own).rev().chain(own..graph.vertices.len()).find(|index| graph.vertices[*index].type_name == type_name)
}
