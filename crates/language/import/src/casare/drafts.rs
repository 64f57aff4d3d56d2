//! Decides which workbooks need a draft.
//!
//! Excel keeps changes in memory until a node saves them, while Fleet's tools save every write. So if a file may discard
//! the changes of a workbook, its nodes work on a copy: the draft. A node that saves copies it over the workbook.
//!
//! That needs every write and every close to name its workbook. Otherwise there is no draft, and the file is refused.

use std::collections::BTreeSet;

use serde_json::Value;

use super::graph::{Graph, Vertex};
use super::handle;
use super::settings::Settings;

pub(super) const OPEN: &str = "ExcelOpenNode";
pub(super) const CLOSE: &str = "ExcelCloseNode";
pub(super) const WRITE: &str = "ExcelWriteCellNode";

/// The types that may hand a workbook to another file.
const SHARING: [&str; 2] = ["SubflowNode", "SubflowOutputNode"];

/// The workbooks of a file, each known by the node that opens it.
#[derive(Debug)]
pub(super) struct Drafts {
    /// Those that need a draft.
    all: BTreeSet<usize>,
    /// Those to which a node or another file may write. `None` stands for any.
    written: BTreeSet<Option<usize>>,
}

impl Drafts {
    pub(super) fn find(graph: &Graph, settings: &Settings) -> Self {
        let of_type = |name| (0..graph.vertices.len()).filter(move |index| graph.vertices[*index].type_name == name);
        let mut written: BTreeSet<Option<usize>> = of_type(WRITE).map(|node| opener(graph, node)).collect();
        let is_sharing =
            !settings.outputs.is_empty() || graph.vertices.iter().any(|vertex| SHARING.contains(&vertex.type_name));
        if is_sharing && of_type(OPEN).any(|open| is_passed_on(graph, settings, open)) {
            written.insert(None);
        }
        let closed: BTreeSet<(Option<usize>, bool)> = of_type(CLOSE)
            .map(|node| (opener(graph, node), flag(&graph.vertices[node], "save") != Some(false)))
            .collect();
        let is_certain = !written.contains(&None) && closed.iter().all(|(opener, _)| opener.is_some());
        let needs_draft = |open: &usize| {
            let vertex = &graph.vertices[*open];
            let is_discarded = closed.contains(&(Some(*open), false));
            // A workbook that does not exist yet cannot be copied.
            let must_exist =
                !vertex.parameters.has("create_if_missing") || flag(vertex, "create_if_missing") == Some(false);
            is_certain && must_exist && (is_read_only(vertex) || is_discarded)
        };
        Self { all: written.iter().flatten().copied().filter(needs_draft).collect(), written }
    }

    pub(super) fn contains(&self, open: usize) -> bool {
        self.all.contains(&open)
    }

    /// Whether a node or another file may write to the workbook of this opener.
    pub(super) fn is_written(&self, opener: Option<usize>) -> bool {
        self.written.iter().any(|written| opener.is_none() || written.is_none() || *written == opener)
    }
}

/// Whether anything but the nodes for Excel gets the workbook of `open`. A variable can carry it to another file.
fn is_passed_on(graph: &Graph, settings: &Settings, open: usize) -> bool {
    let id = &graph.vertices[open].id;
    let reads = |other: &Vertex| {
        other.parameters.mentions(&format!("{id}.workbook"))
            || other
                .parameters
                .peek_inputs()
                .iter()
                .any(|input| input.source == open && input.source_port == "workbook")
    };
    settings.outputs.iter().any(|output| output.inner.as_ref().is_some_and(|(source, _)| source == id))
        || graph.vertices.iter().filter(|other| !other.type_name.starts_with("Excel")).any(reads)
}

/// The node that certainly opened the workbook of `node`. A path or a variable may mean any workbook.
pub(super) fn opener(graph: &Graph, node: usize) -> Option<usize> {
    let parameters = &graph.vertices[node].parameters;
    if !parameters.has("workbook file_path") {
        let mut all = (0..graph.vertices.len()).filter(|index| graph.vertices[*index].type_name == OPEN);
        return all.next().filter(|_| all.next().is_none());
    }
    let is_connected = parameters.peek_inputs().iter().any(|input| input.port == "workbook");
    let is_handle = || {
        let reference = parameters.peek_text("workbook")?.strip_prefix("{{")?.strip_suffix("}}")?;
        Some(reference.trim().split_once('.')?.1 == "workbook" && !parameters.has("file_path"))
    };
    handle::linked(graph, node, "workbook", OPEN).filter(|_| is_connected || is_handle() == Some(true))
}

/// Whether a node may copy the draft of `open` over its workbook.
pub(super) fn may_be_saved(graph: &Graph, open: usize) -> bool {
    let saves = |vertex: &Vertex| vertex.type_name == CLOSE && flag(vertex, "save") != Some(false);
    !is_read_only(&graph.vertices[open]) && graph.vertices.iter().any(saves)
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
