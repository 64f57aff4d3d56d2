//! Tests of a workflow: dry runs with stated replies, and checks of their results.
//!
//! A test never passes by accident. It checks something, every name in it exists, every call has a reply, and every
//! reply is used.

mod difference;
mod file;

use fleet_workflow::Workflow;
use fleet_workflow::dsl::call::Call;
use fleet_workflow::dsl::run::{Run, RunTarget};
use fleet_workflow::dsl::task::{Task, TaskKind};
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::{TaskReport, TaskState};
use serde_json::{Map, Value, json};

use self::difference::differences;
pub use self::file::TestFile;
use crate::dry_run::{self, DryRun, End, STEPS_MAX, Samples};

/// One test.
#[derive(Clone, Debug)]
pub struct Test {
    /// What it shows.
    pub name: String,
    input: Value,
    /// The time at which the job starts, milliseconds since the epoch.
    now_ms: u64,
    replies: Samples,
    ending: Ending,
    /// How often the tasks with these names run.
    runs: Vec<(String, u64)>,
}

/// The expected end of a workflow.
#[derive(Clone, Debug)]
enum Ending {
    /// It completes with any output.
    Completion,
    /// It completes with this output.
    Output(Value),
    /// It fails with an error that has these members. `task` is the name of the task that failed.
    Error(Map<String, Value>),
}

impl Test {
    /// Runs the test, and returns what differs from its expectations. Call it on a big stack.
    pub fn run(&self, workflow: &Workflow) -> Vec<String> {
        let mut replies = self.replies.clone();
        let run = dry_run::run(workflow, &self.input, &mut replies, self.now_ms, &|| false);
        // After a missing reply, the rest of the run means nothing.
        let run = match (replies.unanswered(), run) {
            (Some((task, 0)), _) => return vec![format!("`{task}` ran, but `replies` has no reply for it")],
            (Some((task, count)), _) => {
                return vec![format!("`{task}` needs more replies than the {count} in its list")];
            }
            (None, Err(error)) => return vec![error.to_string()],
            (None, Ok(run)) => run,
        };
        let mut found = self.compare_end(&run.end, &run.tasks);
        for (name, expected) in &self.runs {
            match count_runs(name, &run) {
                Some(count) if count == *expected => {}
                Some(count) => found.push(format!("runs of `{name}`: expected {expected}, got {count}")),
                None => {
                    found.push(format!("runs of `{name}`: a test does not run the tasks for the messages of a call"))
                }
            }
        }
        for (name, used, stated) in replies.unused() {
            if !self.runs.iter().any(|(task, count)| task == name && *count == 0) {
                found.push(format!("replies for `{name}`: {stated} stated, {used} used"));
            }
        }
        found
    }

    fn compare_end(&self, end: &End, tasks: &[TaskReport]) -> Vec<String> {
        match (end, &self.ending) {
            (End::Completed(_), Ending::Completion) => Vec::new(),
            (End::Completed(output), Ending::Output(expected)) => differences("output", expected, output),
            (End::Completed(output), Ending::Error(_)) => {
                vec![format!("expected an error, but the workflow completed with {}", difference::short(output))]
            }
            (End::Failed(error), Ending::Error(expected)) => {
                let actual = members(error, tasks);
                expected
                    .iter()
                    .flat_map(|(key, value)| differences(&format!("error.{key}"), value, &actual[key]))
                    .collect()
            }
            (End::Failed(error), _) => {
                let place = failed_task(error, tasks).map(|task| format!(" in `{task}`")).unwrap_or_default();
                vec![format!("the workflow failed{place} with status {}: {}", error.status, error.summary())]
            }
            (End::Waiting, _) => {
                let task = tasks.iter().rfind(|task| task.state == TaskState::Waiting);
                let name = task.map_or("listen", |task| task.name.as_str());
                vec![format!("`{name}` still waits: its replies have no event that it accepts")]
            }
            (End::Stopped, _) => vec![format!("the workflow has not ended after {STEPS_MAX} replies and timers")],
        }
    }
}

/// The members of an error that a test can check.
fn members(error: &ErrorObject, tasks: &[TaskReport]) -> Value {
    let ErrorObject { type_uri, status, title, detail, .. } = error;
    json!({ "type": type_uri, "status": status, "title": title, "detail": detail, "task": failed_task(error, tasks) })
}

fn failed_task<'a>(error: &ErrorObject, tasks: &'a [TaskReport]) -> Option<&'a str> {
    tasks.iter().find(|task| Some(&task.pointer) == error.instance.as_ref()).map(|task| task.name.as_str())
}

/// How often the tasks `name` ran. A cancelled run counts too, because it may have had its effect.
fn count_runs(name: &str, run: &DryRun) -> Option<u64> {
    let count = |task: &TaskReport| {
        let cancelled = run.trace.runs().filter(|one| one.task == task.pointer && one.state == TaskState::Cancelled);
        task.runs + cancelled.count() as u64
    };
    run.tasks.iter().filter(|task| task.name == name).map(count).reduce(|sum, count| sum + count)
}

/// The parts of `workflow` that its tests do not check, one sentence for each.
pub fn limits(workflow: &Workflow) -> Vec<String> {
    let is_replaced = |task: &&Task| match &task.kind {
        TaskKind::Call(Call::Function(call)) => !workflow.components.functions.contains_key(&call.function),
        TaskKind::Call(call) => matches!(call, Call::OpenApi(_) | Call::AsyncApi(_)),
        kind => matches!(kind, TaskKind::Run(Run { target: RunTarget::Workflow(_), awaits: false, .. })),
    };
    let tasks = workflow.callable_tasks().into_iter().filter(is_replaced);
    let limit = |task: &Task| format!("`{}` is not checked, and its reply is used as its output", task.name);
    let schemas = has_external_schema(&workflow.source).then(|| "schemas in other files are not checked".to_owned());
    tasks.map(limit).chain(schemas).collect()
}

fn has_external_schema(value: &Value) -> bool {
    match value {
        Value::Object(members) => {
            value["schema"].get("resource").is_some() || members.values().any(has_external_schema)
        }
        Value::Array(items) => items.iter().any(has_external_schema),
        _ => false,
    }
}
