//! The runs of a job's tasks.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::jobs::states::TaskState;
use crate::output::descriptions::described_by;
use crate::output::{all, document, text, time};

/// The runs of a job's tasks, in its latest attempt.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::TaskRuns>)]
pub struct TaskRuns {
    pub runs: Vec<TaskRun>,
    pub partial: bool,
    /// The data of the selected run.
    pub selected: Option<TaskRunData>,
}

/// One time that a job has reached a task.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::TaskRun>)]
pub struct TaskRun {
    pub task: String,
    pub number: u32,
    /// A state of a task, or `skipped`.
    pub state: TaskState,
    pub reason: Option<String>,
    pub kept: bool,
    pub iterations: Vec<u32>,
    pub started_at: Option<String>,
    /// When it ended.
    pub ended_at: Option<String>,
}

impl TaskRun {
    /// The state for people, which can also be `kept`.
    pub fn current_state(&self) -> TaskState {
        if self.kept && self.state == TaskState::Completed { TaskState::Kept } else { self.state.clone() }
    }

    /// `2`, or `2.1` in nested loops.
    pub fn iteration(&self) -> String {
        self.iterations.iter().map(u32::to_string).collect::<Vec<_>>().join(".")
    }
}

/// The data of a run.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::TaskRunData>)]
pub struct TaskRunData {
    pub number: u32,
    pub input: Value,
    pub variables: Value,
    pub request: Value,
    pub output: Value,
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
            state: run.state.as_str().into(),
            reason: text(&run.reason),
            kept: run.kept,
            iterations: run.iterations.clone(),
            started_at: time(run.started_ms),
            ended_at: time(run.ended_ms),
        }
    }
}
