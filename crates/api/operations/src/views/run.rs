//! The runs of a job's tasks.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::{all, document, text, time};

/// The runs of a job's tasks, in its latest attempt.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct TaskRuns {
    /// The runs in the order of their start.
    pub runs: Vec<TaskRun>,
    /// Whether later runs are missing, because there are too many.
    pub partial: bool,
    /// The data of the selected run.
    pub selected: Option<TaskRunData>,
}

/// One time that a job has reached a task.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct TaskRun {
    /// JSON pointer of the task.
    pub task: String,
    /// Its position among the runs of the task, from 1.
    pub number: u32,
    /// A state of a task, or `skipped`.
    pub state: String,
    /// Why it was skipped or has failed, or what is unknown after it was cancelled.
    pub reason: Option<String>,
    /// Whether its result is from the job that this one continues.
    pub kept: bool,
    /// The iteration of each loop around it, from 1, the outermost first.
    pub iterations: Vec<u32>,
    /// When it started.
    pub started_at: Option<String>,
    /// When it ended.
    pub ended_at: Option<String>,
}

impl TaskRun {
    /// The state for people, which can also be `kept`.
    pub fn current_state(&self) -> &str {
        if self.kept && self.state == "completed" { "kept" } else { &self.state }
    }

    /// `2`, or `2.1` in nested loops.
    pub fn iteration(&self) -> String {
        self.iterations.iter().map(u32::to_string).collect::<Vec<_>>().join(".")
    }
}

/// The data of a run.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct TaskRunData {
    /// The number of the run.
    pub number: u32,
    /// Its input.
    pub input: Value,
    /// `context` and the variables of the tasks around it, by name.
    pub variables: Value,
    /// What it has sent, without credentials and secrets.
    pub request: Value,
    /// Its output.
    pub output: Value,
    /// Its error.
    pub error: Value,
    /// Whether a value above 256 KiB is `null` or missing.
    pub partial: bool,
}

impl From<&v1::TaskRuns> for TaskRuns {
    fn from(runs: &v1::TaskRuns) -> Self {
        let selected = runs.selected.as_ref().map(|data| TaskRunData {
            number: data.number,
            input: document(&data.input),
            variables: document(&data.variables),
            request: document(&data.request),
            output: document(&data.output),
            error: document(&data.error),
            partial: data.partial,
        });
        Self { runs: all(&runs.runs), partial: runs.partial, selected }
    }
}

impl From<&v1::TaskRun> for TaskRun {
    fn from(run: &v1::TaskRun) -> Self {
        Self {
            task: run.task.clone(),
            number: run.number,
            state: run.state.clone(),
            reason: text(&run.reason),
            kept: run.kept,
            iterations: run.iterations.clone(),
            started_at: time(run.started_ms),
            ended_at: time(run.ended_ms),
        }
    }
}
