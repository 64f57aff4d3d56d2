//! Decides which workbooks need a draft.
//!
//! Excel keeps changes in memory until a node saves them, while Fleet's tools save every write. So if a file may discard
//! its changes, its nodes work on a copy of the workbook: the draft.

use std::collections::BTreeSet;

use serde_json::Value;

use super::graph::{Graph, Vertex};
use super::handle;
use super::settings::Settings;

pub(super) const OPEN: &str = "ExcelOpenNode";
pub(super) const CLOSE: &str = "ExcelCloseNode";

/// The workbooks of a file, each known by the node that opens it.
#[derive(Debug)]
pub(super) struct Drafts {
    /// Those that need a draft.
    all: BTreeSet<usize>,
    /// Those to which a node writes. `None` stands for any.
    written: BTreeSet<Option<usize>>,
    /// Those that another file receives, whose nodes may write and save.
    shared: BTreeSet<usize>,
}

impl Drafts {
    pub(super) fn find(graph: &Graph, settings: &Settings) -> Self {
        let of_type = |name| (0..graph.vertices.len()).filter(move |index| graph.vertices[*index].type_name == name);
        let written = of_type("ExcelWriteCellNode").map(|node| opener(graph, node)).collect();
        let closed: Vec<(Option<usize>, bool)> = of_type(CLOSE)
            .map(|node| (opener(graph, node), flag(&graph.vertices[node], "save") == Some(false)))
            .collect();
        // A node that may close any workbook could not save the right draft.
        let can_save = closed.iter().all(|(opener, _)| opener.is_some());
        let shared = of_type(OPEN).filter(|open| is_shared(graph, settings, *open)).collect();
        let drafts = Self { all: BTreeSet::new(), written, shared };
        let may_discard = |open: usize| {
            is_read_only(&graph.vertices[open])
                || (can_save && !drafts.is_shared(open) && closed.contains(&(Some(open), true)))
        };
        let all = of_type(OPEN).filter(|open| may_discard(*open) && drafts.is_written(Some(*open))).collect();
        Self { all, ..drafts }
    }

    /// Whether a node with this opener may work on a draft.
    pub(super) fn may_contain(&self, opener: Option<usize>) -> bool {
        opener.map_or(!self.all.is_empty(), |open| self.contains(open))
    }

    pub(super) fn contains(&self, open: usize) -> bool {
        self.all.contains(&open)
    }

    pub(super) fn is_shared(&self, open: usize) -> bool {
        self.shared.contains(&open)
    }

    /// Whether a node of this file may write to the workbook of this opener.
    pub(super) fn is_written(&self, opener: Option<usize>) -> bool {
        self.written.iter().any(|written| opener.is_none() || written.is_none() || *written == opener)
    }
}

/// The node that opened the workbook of `node`. `None` if there is none, or if only the job can tell which.
pub(super) fn opener(graph: &Graph, node: usize) -> Option<usize> {
    handle::linked(graph, node, "workbook", OPEN).or_else(|| {
        let has_several = graph.vertices.iter().filter(|vertex| vertex.type_name == OPEN).count() > 1;
        let vertex = &graph.vertices[node];
        let may_mean_any = vertex.type_name == CLOSE || vertex.parameters.has("workbook file_path");
        handle::nearest(graph, node, OPEN).filter(|_| !(has_several && may_mean_any))
    })
}

/// Whether a subflow or the caller of this file reads a port of the node `open`.
fn is_shared(graph: &Graph, settings: &Settings, open: usize) -> bool {
    let id = &graph.vertices[open].id;
    let reference = format!("{{{{{id}.");
    let reads = |vertex: &Vertex| {
        let parameters = &vertex.parameters;
        parameters.peek_inputs().iter().any(|input| input.source == open)
            || parameters
                .peek_names()
                .filter_map(|name| parameters.peek_text(name))
                .any(|text| text.starts_with(&reference))
    };
    settings.outputs.iter().any(|output| output.inner.as_ref().is_some_and(|(inner, _)| inner == id))
        || graph.vertices.iter().filter(|vertex| vertex.type_name.starts_with("Subflow")).any(reads)
}

pub(super) fn is_read_only(open: &Vertex) -> bool {
    flag(open, "read_only") == Some(true)
}

/// A setting that is plainly true or false, and that no connection overrides.
fn flag(vertex: &Vertex, name: &str) -> Option<bool> {
    let is_connected = vertex.parameters.peek_inputs().iter().any(|input| input.port == name);
    match vertex.parameters.peek(name).filter(|_| !is_connected)? {
        Value::String(text) => text.trim().to_lowercase().parse().ok(),
        other => other.as_bool(),
    }
}
