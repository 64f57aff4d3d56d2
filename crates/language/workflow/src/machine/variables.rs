//! The variables of expressions: their names at each stage, and the format of the descriptors.

use jiff::Timestamp;

use crate::expr::Val;

/// The stage at which an expression is evaluated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// `input.from` of the workflow.
    WorkflowInput,
    /// `output.as` of the workflow.
    WorkflowOutput,
    /// `if` and `input.from` of a task.
    TaskInput,
    /// Inside the task.
    TaskBody,
    /// `output.as` of a task.
    TaskOutput,
    /// `export.as` of a task.
    TaskExport,
}

/// The variables of a stage without `$`, including the local ones of enclosing tasks.
pub fn names(stage: Stage, locals: &[String]) -> Vec<&str> {
    let named: &[&str] = match stage {
        Stage::WorkflowInput => &["secrets", "workflow", "runtime"],
        Stage::WorkflowOutput => &["context", "secrets", "workflow", "runtime"],
        Stage::TaskInput => &["context", "secrets", "task", "workflow", "runtime"],
        Stage::TaskBody | Stage::TaskOutput => {
            &["context", "input", "secrets", "task", "workflow", "runtime", "authorization"]
        }
        Stage::TaskExport => &["context", "input", "output", "secrets", "task", "workflow", "runtime", "authorization"],
    };
    let mut all = named.to_vec();
    // A local variable hides a standard one with the same name.
    for local in locals.iter().map(String::as_str) {
        if !all.contains(&local) {
            all.push(local);
        }
    }
    all
}

/// `{iso8601, epoch: {seconds, milliseconds}}`.
pub(super) fn date_time(at_ms: u64) -> Val {
    let signed = i64::try_from(at_ms).unwrap_or(i64::MAX);
    let epoch = Val::from_members([("seconds", Val::Int(signed / 1000)), ("milliseconds", Val::Int(signed))]);
    Val::from_members([("iso8601", Val::text(iso8601(at_ms))), ("epoch", epoch)])
}

/// Formats a time; empty if it is past the end of the calendar.
pub(super) fn iso8601(at_ms: u64) -> String {
    let signed = i64::try_from(at_ms).unwrap_or(i64::MAX);
    Timestamp::from_millisecond(signed).map(|instant| format!("{instant:.3}")).unwrap_or_default()
}
