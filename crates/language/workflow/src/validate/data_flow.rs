//! Refuses an expression that reads a member of `.` which is certainly missing, because a `set` has replaced the data.
//!
//! The check follows the data from task to task, as far as the file determines it. Evaluation finds the other cases.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::expression::bodies;
use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::reader::{FoundExpression, Reader};
use crate::dsl::set::Set;
use crate::dsl::task::{Task, TaskKind, TaskList, Then};
use crate::expr::syntax::input_keys;

/// The fields of a task in which `.` is its transformed input.
const BODY_FIELDS: [&str; 8] = ["/with", "/set", "/switch", "/for/in", "/run", "/emit", "/wait", "/raise"];

/// What is known about `.`.
#[derive(Clone, Copy, PartialEq)]
enum Data<'a> {
    Unknown,
    /// The output of the `set` task with this name.
    Set(&'a str, &'a Map<String, Value>),
}

/// The data of one task.
struct Inputs<'a> {
    /// Before `input.from`.
    raw: Data<'a>,
    /// After it.
    transformed: Data<'a>,
}

/// The data of all tasks.
struct Flow<'a> {
    /// By the pointer of the task.
    tasks: BTreeMap<&'a str, Inputs<'a>>,
}

/// Checks all `expressions` of `workflow`.
pub(super) fn check(workflow: &Workflow, expressions: &[FoundExpression], reader: &mut Reader) {
    // An extension may replace the output of any task.
    if !workflow.components.extensions.is_empty() {
        return;
    }
    let mut flow = Flow { tasks: BTreeMap::new() };
    flow.list(&workflow.tasks, Data::Unknown);
    for function in workflow.components.functions.values() {
        flow.task(function, Data::Unknown);
    }
    for found in expressions {
        if let Some(message) = flow.mistake(found) {
            reader.refuse(found.pointer.clone(), found.position, message);
        }
    }
}

impl<'a> Flow<'a> {
    /// Follows `data` through a list of tasks, and returns their output.
    fn list(&mut self, tasks: &'a TaskList, mut data: Data<'a>) -> Data<'a> {
        let jumps: Vec<&Then> = tasks.iter().flat_map(|(_, task)| jumps(task)).collect();
        let name = |then: &&'a Then| if let Then::Task(name) = *then { Some(name) } else { None };
        let targets: BTreeSet<&String> = jumps.iter().filter_map(name).collect();
        for (name, task) in tasks {
            let output = self.task(task, if targets.contains(name) { Data::Unknown } else { data });
            data = if task.then == Then::Continue { output } else { Data::Unknown };
        }
        if jumps.contains(&&Then::Exit) { Data::Unknown } else { data }
    }

    /// Follows the data through one task, and returns its output.
    fn task(&mut self, task: &'a Task, raw: Data<'a>) -> Data<'a> {
        let input = if task.input.as_ref().is_some_and(|input| input.from.is_some()) { Data::Unknown } else { raw };
        self.tasks.insert(&task.pointer, Inputs { raw, transformed: input });
        let output = match &task.kind {
            TaskKind::Set(Set::Object(Value::Object(members))) => Data::Set(&task.name, members),
            TaskKind::Do(inner) => self.list(&inner.tasks, input),
            TaskKind::Try(inner) => {
                self.list(&inner.tasks, input);
                self.list(&inner.catch.tasks, Data::Unknown);
                Data::Unknown
            }
            TaskKind::Fork(fork) => {
                for (_, branch) in &fork.branches {
                    self.task(branch, input);
                }
                Data::Unknown
            }
            kind if passes_data_on(kind) => input,
            kind => {
                for tasks in kind.task_lists() {
                    self.list(tasks, Data::Unknown);
                }
                Data::Unknown
            }
        };
        let may_be_skipped = task.condition.is_some() && output != raw;
        if may_be_skipped || transforms_output(task) { Data::Unknown } else { output }
    }

    /// The mistake in an expression, if it has one.
    fn mistake(&self, found: &FoundExpression) -> Option<String> {
        let mut ends = found.pointer.rmatch_indices('/').map(|(end, _)| found.pointer.split_at(end));
        let (inputs, field) = ends.find_map(|(task, field)| Some((self.tasks.get(task)?, field)))?;
        let data = match field {
            _ if field == "/if" || field.starts_with("/input/from") => inputs.raw,
            // These expressions read messages.
            _ if field.starts_with("/with/subscription") => return None,
            _ if BODY_FIELDS.iter().any(|start| field.starts_with(start)) => inputs.transformed,
            _ => return None,
        };
        let Data::Set(task, members) = data else { return None };
        let mut keys = bodies(found).into_iter().flat_map(input_keys);
        let key = keys.find(|key| !key.has_default && !members.contains_key(key.name))?.name;
        Some(format!(
            "`.{key}` is missing here, because the output of `{task}` replaces the data; add it there, or read it from a \
             variable, as in `$workflow.input.{key}`"
        ))
    }
}

/// Where the flow may go after `task`.
fn jumps(task: &Task) -> Vec<&Then> {
    let cases = if let TaskKind::Switch(switch) = &task.kind { switch.cases.as_slice() } else { &[] };
    cases.iter().map(|(_, case)| &case.then).chain([&task.then]).collect()
}

/// Whether the raw output of such a task is its input.
fn passes_data_on(kind: &TaskKind) -> bool {
    match kind {
        TaskKind::Call(Call::Approval(approval)) => approval.form.is_none(),
        kind => matches!(kind, TaskKind::Call(Call::Log(_)) | TaskKind::Switch(_) | TaskKind::Wait(_)),
    }
}

fn transforms_output(task: &Task) -> bool {
    task.output.as_ref().is_some_and(|output| output.transform.is_some())
}
