//! Converts workflow files of CasareRPA and Demon to standard workflows. Pure: no clock, no I/O.
//!
//! The shape of a file decides its format. Every problem has its position in the original file.

mod casare;
mod checking;
mod demon;
mod finding;
mod jq;
mod yaml;

use fleet_workflow::source::{self, Position};
use fleet_workflow::{Parsed, Problem, Severity};
use serde_json::Value;

pub use casare::node_types as casare_node_types;
pub use checking::{problems, schedule_problem};

/// The standard workflow for a file of another system.
#[derive(Clone, Debug, PartialEq)]
pub struct Converted {
    /// The workflow.
    pub workflow: Value,
    /// Parts of the file that are ignored or behave differently.
    pub warnings: Vec<Problem>,
    /// The name of the other system: `CasareRPA` or `Demon`.
    pub format: &'static str,
}

impl Converted {
    /// The workflow as YAML.
    pub fn yaml(&self) -> String {
        yaml::write(&self.workflow)
    }
}

/// As [`fleet_workflow::parse`], but converts a file of another system. Its warnings are in [`Parsed::notes`].
pub fn parse(file: &[u8]) -> Result<Parsed, Vec<Problem>> {
    fleet_workflow::parse(file).or_else(|problems| parse_foreign(file, problems))
}

/// The same with [`fleet_workflow::parse_without_advice`], for callers that show no warnings.
pub fn parse_without_advice(file: &[u8]) -> Result<Parsed, Vec<Problem>> {
    fleet_workflow::parse_without_advice(file).or_else(|problems| parse_foreign(file, problems))
}

/// Converts a file that has these `problems` as a standard workflow. They stay if it is of no other system.
fn parse_foreign(file: &[u8], problems: Vec<Problem>) -> Result<Parsed, Vec<Problem>> {
    let (converted, parsed) = import(file).ok_or(problems)??;
    Ok(Parsed { notes: converted.warnings, ..parsed })
}

/// Converts a file to a valid standard workflow. `None` if it is not a file of another system.
pub fn convert(file: &[u8]) -> Option<Result<Converted, Vec<Problem>>> {
    Some(import(file)?.map(|(converted, _)| converted))
}

fn import(file: &[u8]) -> Option<Result<(Converted, Parsed), Vec<Problem>>> {
    let tree = source::parse(file).ok()?;
    let has = |key| tree.root.get(key).is_some();
    let converted = if has("document") || has("do") {
        return None;
    } else if has("nodes") || has("connections") || casare::is_template(&tree.root) {
        casare::convert(&tree)
    } else if !has("states") {
        Err(casare::refuse_scenario(&tree.root)?)
    } else if tree.errors.is_empty() {
        demon::convert(&tree.root)
    } else {
        Err(tree.errors.iter().map(|error| finding::error(&error.pointer, error.position, &error.message)).collect())
    };
    Some(converted.and_then(|converted| validate(converted, tree.root.position)))
}

/// Checks the result as a standard workflow, which has its own limits.
fn validate(converted: Converted, start: Position) -> Result<(Converted, Parsed), Vec<Problem>> {
    let restate = |problem: &Problem| {
        let task = task_name(&problem.pointer);
        let place = task.map(|name| format!(" in the task `{name}`")).unwrap_or_default();
        finding::error("", start, format!("the converted workflow is not valid{place}: {}", problem.message))
    };
    match fleet_workflow::parse_definition(converted.workflow.to_string().as_bytes()) {
        Ok(parsed) => Ok((converted, parsed)),
        Err(problems) => {
            Err(problems.iter().filter(|problem| problem.severity == Severity::Error).map(restate).collect())
        }
    }
}

/// The innermost task in a pointer: the key after an index of a list of tasks.
fn task_name(pointer: &str) -> Option<&str> {
    let segments: Vec<&str> = pointer.split('/').collect();
    let is_task = |part: &&[&str]| matches!(part[0], "do" | "try" | "branches") && part[1].parse::<usize>().is_ok();
    segments.windows(3).rfind(is_task).map(|part| part[2])
}

/// The metadata of a converted workflow. Both original systems repeat all work in a retry and after a crash, and catch every error.
fn repeating_metadata() -> serde_json::Value {
    serde_json::json!({"fleet": {"onLost": "retry", "repeat": "all", "catchLost": true, "strict": false}})
}
