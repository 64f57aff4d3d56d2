//! The graph of a workflow in a page.

use std::collections::BTreeMap;

use fleet_graph::{Graph, Mark, View};
use maud::{Markup, PreEscaped, html};

use crate::visit::Visit;

/// The graph of `file` with the states in `marks`. If `links`, a click on a task sets the parameter `task`.
pub(crate) fn graph(
    visit: &Visit,
    file: &[u8],
    marks: BTreeMap<String, Mark>,
    selected: Option<&str>,
    links: bool,
) -> Markup {
    let Ok(graph) = Graph::from_file(file) else { return html! { p.quiet { "The definition cannot be drawn." } } };
    let link = |task: &str| visit.here().with("task", task).to_string();
    let view = View { marks, selected, link: links.then_some(&link), ..View::default() };
    html! { div.drawing { (PreEscaped(graph.svg(&view))) } }
}
