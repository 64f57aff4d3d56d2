//! Why a retry cannot begin at the task that an operator has named.

/// Why a job cannot be repeated from a task. Each variant names that task.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RepeatError {
    /// No task has this name or pointer.
    #[error("it has no task `{0}`")]
    Unknown(String),
    /// Several tasks have this name.
    #[error("several tasks match `{0}`; use the JSON pointer of one")]
    Ambiguous(String),
    /// The job has not reached the task.
    #[error("task {0} did not run")]
    NotRun(String),
    /// The task has run for several items, and none of them is the latest.
    #[error("task `{0}` is in a collecting or parallel loop; use `--from failed-task`, or name the loop")]
    InLoop(String),
}

/// The message, for callers that only show it.
impl From<RepeatError> for String {
    fn from(error: RepeatError) -> Self {
        error.to_string()
    }
}
