//! Converts CasareRPA graphs.
//!
//! `read` builds the graph, `pairs` finds the nodes that belong together, and `plan` converts each node on its own.
//! `wiring` and `regions` turn the connections into nested blocks, `flow` writes their tasks, and `document` the rest.
//! `parameters` records what the conversion uses, and `ignored` warns about everything else.
//!
//! A job keeps its variables in `$context.vars`, and the ports that other nodes read in `$context.nodes`.

mod block;
mod budget;
mod control;
mod data;
mod document;
mod drafts;
mod expr;
mod flow;
mod functions;
mod graph;
mod handle;
mod ignored;
mod node;
mod nodes;
mod pairs;
mod parameters;
mod plan;
mod prelude;
mod python;
mod read;
mod reference;
mod regions;
mod report;
mod scope;
mod settings;
mod step;
mod task;
mod types;
mod wiring;

use fleet_workflow::Problem;
use fleet_workflow::source::{Node, Tree};
use serde_json::Value;

use self::budget::Budget;
use self::plan::Plan;
use self::regions::Regions;
use self::report::{Place, Report};
use self::settings::Settings;
pub use self::types::node_types;
use crate::Converted;

pub(crate) fn convert(tree: &Tree) -> Result<Converted, Vec<Problem>> {
    let mut report = Report::default();
    let workflow = workflow(tree, &mut report);
    let (errors, warnings) = report.finish();
    match workflow {
        Some(workflow) if errors.is_empty() => Ok(Converted { workflow, warnings, format: "CasareRPA" }),
        _ => Err(errors),
    }
}

/// The error for a file of CasareRPA that contains a workflow but is none, if `root` is such a file.
pub(crate) fn refuse_wrapper(root: &Node) -> Option<Vec<Problem>> {
    let wrappers = [
        ("base_workflow", "a project template", "create a project from it there, and use the workflow of its scenario"),
        ("workflow", "a scenario", "save the value of `workflow` as a file of its own"),
    ];
    wrappers.into_iter().find_map(|(key, kind, advice)| {
        let inner = root.get(key).filter(|inner| key == "base_workflow" || inner.get("nodes").is_some())?;
        let (mut report, place) = (Report::default(), Place::root(root).child(key, inner));
        report.error(&place, "NOT_A_WORKFLOW", format!("the file is {kind} of CasareRPA, not a workflow; {advice}"));
        Some(report.finish().0)
    })
}

/// `None` after an error that prevents further checks.
fn workflow(tree: &Tree, report: &mut Report) -> Option<Value> {
    let settings = Settings::read(&tree.root, report);
    let mut graph = read::graph(tree, report)?;
    settings.connect_inputs(&mut graph);
    let order = graph.order(0..graph.vertices.len(), report)?;
    pairs::find(&mut graph, &order, report);
    let budget = Budget::default();
    let plan = Plan::new(&graph, &settings, &budget, report)?;
    if report.has_errors() {
        return None;
    }
    ignored::report_parameters(&graph, report);
    let root = wiring::rewire(&mut graph, &plan, report);
    let order = graph.order([root], report)?;
    wiring::report_unreachable(&graph, &plan, &order, report);
    let regions = Regions::new(&graph, &order, report)?;
    let tasks = flow::tasks(&graph, &plan, &regions, &settings, &budget, report)?;
    Some(document::write(&settings, &plan, tasks))
}
