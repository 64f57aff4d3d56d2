//! The graph of a workflow in a page, with zoom and search. The groups that the visitor has toggled are in the address.

use std::collections::BTreeMap;

use fleet_diagram::{Canvas, Graph, Mark, View};
use fleet_operations::jobs::views::{Job, Task};
use fleet_workflow::Problem;
use maud::{Html, html};

use crate::address::Address;
use crate::visit::Visit;

/// The parameter with the key of a group that the visitor has opened or closed. It may be repeated.
const GROUP: &str = "group";
/// Toggled groups in one address. Beyond this, the oldest returns to its default.
const GROUPS_MAX: usize = 40;

/// The states of the tasks of `job`.
pub(crate) fn marks(job: &Job) -> BTreeMap<String, Mark> {
    job.tasks.iter().map(|task| (task.task.clone(), mark(task))).collect()
}

pub(crate) fn mark(task: &Task) -> Mark {
    Mark { state: task.current_state().to_string(), runs: task.runs, iteration: task.iteration.zip(task.iterations) }
}

/// The graph of `file` with the states in `marks`, for a side panel. If `links`, a click on a task sets the parameter `task`.
pub(crate) fn graph(
    visit: &Visit,
    file: &[u8],
    marks: BTreeMap<String, Mark>,
    selected: Option<&str>,
    links: bool,
) -> Html {
    drawn(visit, Graph::from_file(file).map(Graph::narrow), marks, selected, links)
}

/// The same for a graph that may be wide, because it is the main content of its page.
pub(crate) fn drawn(
    visit: &Visit,
    graph: Result<Graph, Vec<Problem>>,
    marks: BTreeMap<String, Mark>,
    selected: Option<&str>,
    links: bool,
) -> Html {
    render(visit, graph, View { marks, selected, ..View::default() }, links)
}

/// The graph of `file` in the designer, with a `+` at each place for a new task.
pub(crate) fn editable(
    visit: &Visit,
    file: &[u8],
    marks: BTreeMap<String, Mark>,
    selected: Option<&str>,
    canvas: &Canvas<'_>,
) -> Html {
    let view = View { marks, selected, canvas: Some(canvas), ..View::default() };
    render(visit, Graph::from_file(file).map(Graph::narrow), view, true)
}

fn render(visit: &Visit, graph: Result<Graph, Vec<Problem>>, view: View<'_>, links: bool) -> Html {
    let graph = match graph {
        Ok(graph) => graph,
        Err(problems) => {
            let reason = problems.first().map(|problem| problem.message.as_str()).unwrap_or_default();
            return html! { p.quiet { "The definition cannot be drawn: " (super::text::message(reason)) } };
        }
    };
    let here = visit.here();
    let link = |task: &str| here.clone().with("task", task).to_string();
    let toggle_link = |key: &str| toggle(&here, key).to_string();
    let toggled = here.all(GROUP).take(GROUPS_MAX).map(str::to_owned).collect();
    let View { marks, selected, canvas, .. } = view;
    let view = View { marks, selected, link: links.then_some(&link), toggled, toggle_link: Some(&toggle_link), canvas };
    html! {
        div.graph-part {
            div.graph-tools.scripted {
                input type="search" placeholder="Find a task" aria-label="Find a task in the graph";
                output data-keep {}
                button.small type="button" data-zoom="-1" aria-label="Zoom out" { "−" }
                button.small type="button" data-zoom="1" aria-label="Zoom in" { "+" }
                button.small type="button" data-zoom="fit" { "Fit" }
            }
            div.drawing data-keep tabindex="0" role="group" aria-label="Graph" { (Html::from_already_escaped(graph.svg(&view))) }
        }
    }
}

/// `here` with the group `key` added or removed.
fn toggle(here: &Address, key: &str) -> Address {
    let mut keys: Vec<&str> = here.all(GROUP).filter(|other| *other != key).collect();
    if here.all(GROUP).all(|other| other != key) {
        keys.push(key);
    }
    let newest = &keys[keys.len().saturating_sub(GROUPS_MAX)..];
    newest.iter().fold(here.clone().without(GROUP), |address, key| address.and(GROUP, key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn toggling_twice_restores_the_address() {
        let here = Address::new("/jobs/1?tab=logs&group=a");
        assert_eq!(toggle(&here, "b").to_string(), "/jobs/1?tab=logs&group=a&group=b");
        assert_eq!(toggle(&toggle(&here, "b"), "b"), here);
        let many = (0..100).fold(here, |address, key| toggle(&address, &key.to_string()));
        assert_eq!((many.all(GROUP).count(), many.all(GROUP).last()), (GROUPS_MAX, Some("99")));
    }
}
