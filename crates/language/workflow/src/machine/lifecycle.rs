//! Lifecycle events of tasks, as defined by the DSL. They are recorded only while there are subscribers.

use serde_json::{Map, Value, json};

use super::event::ErrorObject;
use super::plan::TaskId;
use super::state::{ActivationId, Running};
use super::variables::iso8601;
use super::{Machine, TaskMilestone};
use crate::cloud_event::CloudEvent;

/// Maximum number of recorded changes between two journal records. Further changes, for example of a long loop, are
/// dropped.
const NOTES_MAX: usize = 1_000;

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
