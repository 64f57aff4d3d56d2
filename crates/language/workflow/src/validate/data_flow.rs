//! Warns about expressions that read a member of `.` which is probably not there. A missing member is `null` and no
//! error, so such a mistake silently skips an approval or sends an empty value.
//!
//! The check follows the data from task to task, as far as the file determines it. Where it does not, there is no warning.

mod loops;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use self::loops::Loop;
use super::expression::bodies;
use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::reader::{FoundExpression, Reader};
use crate::dsl::set::Set;
use crate::dsl::task::{Task, TaskKind, TaskList, Then};
use crate::expr::syntax::input_keys;
use crate::problem::Severity;

/// The fields of a task in which `.` is its transformed input.
const BODY_FIELDS: [&str; 8] = ["/with", "/set", "/switch", "/for/in", "/run", "/emit", "/wait", "/raise"];

/// What is known about `.`.
#[derive(Clone, Copy, PartialEq)]
enum Data<'a> {
    Unknown,
    /// The output of the `set` task with this name.
    Set(&'a str, &'a Map<String, Value>),
    /// The data with which the iteration of the innermost loop began.
    Iteration,
}

/// The data of one task.
struct Inputs<'a> {
    /// Before `input.from`.
    raw: Data<'a>,
    /// After it.
    transformed: Data<'a>,
    /// The index of the innermost loop around the task.
    around: Option<usize>,
}

/// The data of all tasks.
struct Flow<'a> {
    workflow: &'a Workflow,
    /// By the pointer of the task.
    tasks: BTreeMap<&'a str, Inputs<'a>>,
    loops: Vec<Loop<'a>>,
}

/// Checks all `expressions` of `workflow`.
pub(super) fn check(workflow: &Workflow, expressions: &[FoundExpression], reader: &mut Reader) {
    // An extension may replace the output of any task.
    if !workflow.components.extensions.is_empty() {
        return;
    }
    let mut flow = Flow { workflow, tasks: BTreeMap::new(), loops: Vec::new() };
    flow.list(&workflow.tasks, Data::Unknown, None);
    for function in workflow.components.functions.values() {
        flow.task(function, Data::Unknown, None);
    }
    for found in expressions {
        if let Some(message) = flow.mistake(found) {
            reader.note(found.pointer.clone(), found.position, Severity::Warning, message);
        }
    }
}

impl<'a> Flow<'a> {
    /// Follows `data` through a list of tasks, and returns their output.
    fn list(&mut self, tasks: &'a TaskList, mut data: Data<'a>, around: Option<usize>) -> Data<'a> {
        let jumps: Vec<&Then> = tasks.iter().flat_map(|(_, task)| jumps(task)).collect();
        let name = |then: &&'a Then| if let Then::Task(name) = *then { Some(name) } else { None };
        let targets: BTreeSet<&String> = jumps.iter().filter_map(name).collect();
        for (name, task) in tasks {
            let output = self.task(task, if targets.contains(name) { Data::Unknown } else { data }, around);
            data = if task.then == Then::Continue { output } else { Data::Unknown };
        }
        if jumps.contains(&&Then::Exit) { Data::Unknown } else { data }
    }

    /// Follows the data through one task, and returns its output.
    fn task(&mut self, task: &'a Task, raw: Data<'a>, around: Option<usize>) -> Data<'a> {
        let input = if task.input.as_ref().is_some_and(|input| input.from.is_some()) { Data::Unknown } else { raw };
        self.tasks.insert(&task.pointer, Inputs { raw, transformed: input, around });
        let output = match &task.kind {
            TaskKind::Set(Set::Object(Value::Object(members))) => Data::Set(&task.name, members),
            TaskKind::Do(inner) => self.list(&inner.tasks, input, around),
            TaskKind::Try(inner) => {
                self.list(&inner.tasks, input, around);
                self.list(&inner.catch.tasks, Data::Unknown, around);
                Data::Unknown
            }
            TaskKind::Fork(fork) => {
                for (_, branch) in &fork.branches {
                    self.task(branch, input, around);
                }
                Data::Unknown
            }
            TaskKind::For(each) => {
                let before = if let Data::Set(_, members) = input { Some(members) } else { None };
                self.loops.push(Loop::new(self.workflow, task, each, before));
                let first = if each.collects { Data::Unknown } else { Data::Iteration };
                self.list(&each.tasks, first, Some(self.loops.len() - 1));
                Data::Unknown
            }
            kind if passes_data_on(kind) => input,
            kind => {
                for tasks in kind.task_lists() {
                    self.list(tasks, Data::Unknown, around);
                }
                Data::Unknown
            }
        };
        let may_be_skipped = task.condition.is_some() && output != raw;
        if may_be_skipped || transforms_output(task) { Data::Unknown } else { output }
    }

    /// The warning about an expression, if it needs one.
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
        if data == Data::Unknown {
            return None;
        }
        let around = inputs.around.and_then(|index| self.loops.get(index));
        let keys = bodies(found).into_iter().flat_map(input_keys).filter(|key| !key.has_default);
        keys.map(|key| key.name).find_map(|key| match data {
            Data::Set(task, members) if !members.contains_key(key) => {
                let meant = around.and_then(|around| around.member(key));
                let advice = meant.unwrap_or_else(|| format!("$workflow.input.{key}"));
                Some(format!(
                    "`.{key}` is null here, because the output of `{task}` replaces the data; did you mean `{advice}`?"
                ))
            }
            Data::Iteration => around?.mistake(key, &found.text, field.starts_with("/set")),
            _ => None,
        })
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
