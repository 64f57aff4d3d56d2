//! Lifecycle events of tasks, as defined by the DSL. They are recorded only while there are subscribers.

use serde_json::{Map, Value, json};

use super::Machine;
use super::event::ErrorObject;
use super::plan::TaskId;
use super::state::{ActivationId, Running};
use super::variables::iso8601;
use crate::cloud_event::CloudEvent;

/// The subject in the types of the DSL's task events.
const SUBJECT: &str = "task";

/// The prefix of the types of all lifecycle events.
const TYPE_PREFIX: &str = "io.serverlessworkflow.";
/// The suffix of these types.
const TYPE_SUFFIX: &str = ".v1";

/// Maximum number of recorded changes between two journal records. Further changes, for example of a long loop, are
/// dropped.
const NOTES_MAX: usize = 1_000;

/// The type of the lifecycle event for `subject` (`workflow` or `task`) entering the state `word`.
pub fn event_type(subject: &str, word: &str) -> String {
    format!("{TYPE_PREFIX}{subject}.{word}{TYPE_SUFFIX}")
}

/// The state in such a type; `None` for any other type.
pub fn event_word<'a>(subject: &str, type_name: &'a str) -> Option<&'a str> {
    type_name.strip_prefix(TYPE_PREFIX)?.strip_prefix(subject)?.strip_prefix('.')?.strip_suffix(TYPE_SUFFIX)
}

/// A change of a task for which the DSL defines an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TaskMilestone {
    /// The task is next. Its `if` decides whether it runs.
    Created,
    /// It has started.
    Started,
    /// A `try` has started another attempt.
    Retried,
    /// An enclosing task ended.
    Cancelled,
    /// It ended with an error, whether or not the error was caught.
    Faulted,
    /// It ended with an output.
    Completed,
}

/// A change in one run of a task.
#[derive(Clone, Debug)]
pub(super) struct Note {
    milestone: TaskMilestone,
    task: TaskId,
    run: ActivationId,
    /// The number of the attempt that starts.
    attempt: Option<u32>,
    at_ms: u64,
    error: Option<ErrorObject>,
}

impl TaskMilestone {
    /// All milestones.
    pub const ALL: [Self; 6] =
        [Self::Created, Self::Started, Self::Retried, Self::Cancelled, Self::Faulted, Self::Completed];

    const fn word(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Started => "started",
            Self::Retried => "retried",
            Self::Cancelled => "cancelled",
            Self::Faulted => "faulted",
            Self::Completed => "completed",
        }
    }

    /// The type of its events.
    pub fn type_name(self) -> String {
        event_type(SUBJECT, self.word())
    }

    /// The milestone whose events have this type.
    pub fn of_type(type_name: &str) -> Option<Self> {
        let word = event_word(SUBJECT, type_name)?;
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }
}

impl Machine {
    /// Starts or stops recording changes of tasks. Nothing is recorded for a job that may itself receive task events:
    /// two such jobs would trigger each other endlessly.
    pub fn watch_tasks(&mut self, is_wanted: bool) {
        // Checked on each call, because a function that the job has read since may listen.
        if !is_wanted || self.may_receive_task_events() {
            self.notes = None;
        } else {
            self.notes.get_or_insert_default();
        }
    }

    /// Creates events from `source` for the changes recorded since the last call. A replay gives the same ids.
    pub fn task_events(&mut self, source: &str) -> Vec<CloudEvent> {
        let notes = self.notes.as_mut().map(std::mem::take).unwrap_or_default();
        // None is too large, because the size of errors is limited.
        notes.iter().filter_map(|note| self.task_event(note, source).ok()).collect()
    }

    fn task_event(&self, note: &Note, source: &str) -> Result<CloudEvent, String> {
        let (word, time) = (note.milestone.word(), iso8601(note.at_ms));
        let (job, document) = (&self.context.job_id, &self.workflow.workflow.document);
        let mut data = Map::new();
        data.insert("workflow".to_owned(), format!("{}-{job}.{}", document.name, document.namespace).into());
        data.insert("task".to_owned(), self.workflow.tasks[note.task].pointer.clone().into());
        data.insert(format!("{word}At"), time.clone().into());
        if let Some(error) = &note.error {
            data.insert("error".to_owned(), json!(error));
        }
        let attempt = note.attempt.map(|attempt| format!("/{attempt}")).unwrap_or_default();
        let event = json!({
            "specversion": "1.0",
            "id": format!("{job}/{}/{word}{attempt}", note.run),
            "source": source,
            "type": note.milestone.type_name(),
            "time": time,
            "subject": job,
            "data": data,
        });
        match event {
            Value::Object(members) => CloudEvent::new(members),
            _ => Err("no event".to_owned()),
        }
    }

    /// Records a change of a running task, if there are subscribers.
    pub(super) fn note(&mut self, run: ActivationId, milestone: TaskMilestone, error: Option<&ErrorObject>) {
        let Some(notes) = &mut self.notes else { return };
        let Some(activation) = self.state.activations.get(&run) else { return };
        let attempt = match &activation.running {
            Running::Try(trial) if milestone == TaskMilestone::Retried => Some(trial.attempt),
            _ => None,
        };
        if notes.len() < NOTES_MAX {
            let (task, at_ms) = (activation.task, self.state.now_ms);
            notes.push(Note { milestone, task, run, attempt, at_ms, error: error.cloned() });
        }
    }
}
