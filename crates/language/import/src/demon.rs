//! Converts a Demon ritual to a standard workflow. Pure.
//!
//! Each state becomes a task with the same name. The data of the ritual is the input and output of these tasks.
//! `$context` has the pending timers and compensations, so they are in the journal like any other value.

mod action;
mod event;
mod flow;
mod limits;
mod place;
mod ritual;
mod state;
mod task;

use fleet_workflow::dsl::document::is_semantic_version;
use fleet_workflow::source::{Content, Node};
use fleet_workflow::{Problem, Severity};
use serde_json::{Map, Value, json};

use self::flow::Flow;
use self::place::Place;
use self::ritual::Ritual;
use crate::Converted;

const KEYS: [&str; 13] = [
    "id",
    "key",
    "version",
    "name",
    "description",
    "specVersion",
    "expressionLang",
    "annotations",
    "start",
    "states",
    "events",
    "errors",
    "timeouts",
];

/// The longest name of a workflow.
const NAME_BYTES_MAX: usize = 63;

/// Converts a ritual, or returns all its problems.
pub(crate) fn convert(root: &Node) -> Result<Converted, Vec<Problem>> {
    let root = Place::root(root);
    limits::check(&root).map_err(|problem| vec![problem])?;
    let mut ritual = Ritual::read(&root);
    ritual.only(&root, &KEYS);
    let mut workflow = json!({ "document": document(&root, &mut ritual) });
    if let Some(timeouts) = root.get("timeouts") {
        ritual.only(&timeouts, &["workflowExecTimeout"]);
        let limit = timeouts.get("workflowExecTimeout").map(|limit| limit.get("duration").unwrap_or(limit));
        if let Some(limit) = limit {
            workflow["timeout"] = json!({ "after": ritual.duration(&limit) });
        }
    }
    if ritual.has_compensation() {
        workflow["use"] = json!({ "functions": { flow::COMPENSATE: Flow::compensation(&mut ritual) } });
    }
    let start = root.get("start").map(|start| start.get("stateName").unwrap_or(start));
    workflow["do"] = Flow::main(start.as_ref(), &mut ritual);
    let mut problems = ritual.problems;
    problems.sort_by_key(|problem| (problem.line, problem.column));
    let is_valid = problems.iter().all(|problem| problem.severity != Severity::Error);
    if is_valid { Ok(Converted { workflow, warnings: problems, format: "Demon" }) } else { Err(problems) }
}

fn document(root: &Place<'_>, ritual: &mut Ritual<'_>) -> Value {
    let id = root.get("key").or_else(|| root.get("id")).or_else(|| ritual.required(root, "id"));
    let name = id.map(|id| workflow_name(&id, ritual));
    let mut document = Map::new();
    document.insert("dsl".to_owned(), json!("1.0.3"));
    document.insert("namespace".to_owned(), json!("default"));
    document.insert("name".to_owned(), json!(name));
    document.insert("version".to_owned(), json!(version(root.get("version").as_ref(), ritual)));
    for (ours, theirs) in [("title", "name"), ("summary", "description")] {
        if let Some(text) = root.get(theirs).and_then(|place| ritual.text(&place)) {
            document.insert(ours.to_owned(), json!(text));
        }
    }
    document.insert("metadata".to_owned(), crate::repeating_metadata());
    document.into()
}

/// The name of a workflow for the id of a ritual or the name of a function: other characters become hyphens.
fn workflow_name(place: &Place<'_>, ritual: &mut Ritual<'_>) -> String {
    let Some(text) = ritual.text(place) else { return String::new() };
    let words = text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let name = words.collect::<Vec<_>>().join("-");
    if name.is_empty() || name.len() > NAME_BYTES_MAX {
        ritual.error(place, format!("write a name of 1 to {NAME_BYTES_MAX} letters, digits and hyphens"));
    }
    name
}

/// Completes a version such as `1.0` to three numbers.
fn version(place: Option<&Place<'_>>, ritual: &mut Ritual<'_>) -> String {
    let Some(place) = place else { return "1.0.0".to_owned() };
    let written = match &place.node.content {
        Content::Number(number) => number.to_string(),
        _ => ritual.text(place).unwrap_or("1").to_owned(),
    };
    let numbers = written.trim_start_matches('v');
    let mut completed = ["", ".0", ".0.0"].into_iter().map(|zeros| format!("{numbers}{zeros}"));
    completed.find(|version| is_semantic_version(version)).unwrap_or_else(|| {
        ritual.error(place, format!("`{written}` is not a version; write it like 1.0 or 1.0.0"));
        written.clone()
    })
}
