//! Lifecycle events of tasks, as defined by the DSL. They are recorded only while there are subscribers.

use fleet_contracts::cloud::{Attributes, TaskData};
use serde_json::{Value, json};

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

/// Whether `event` is a lifecycle event of a task.
pub(super) fn is_task_event(event: &Value) -> bool {
    event["type"].as_str().and_then(TaskMilestone::of_type).is_some()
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
        let data = TaskData {
            workflow: format!("{}-{job}.{}", document.name, document.namespace),
            task: self.workflow.tasks[note.task].pointer.clone(),
            at: [(format!("{word}At"), time.clone())].into(),
            error: note.error.clone(),
        };
        let attempt = note.attempt.map(|attempt| format!("/{attempt}")).unwrap_or_default();
        let (id, type_name) = (format!("{job}/{}/{word}{attempt}", note.run), note.milestone.type_name());
        let event = json!(
            Attributes { id, source: source.to_owned(), type_name, time, subject: Some(job.to_string()) }.with(data)
        );
        match event {
            Value::Object(members) => Ok(CloudEvent::new(members)?),
            _ => Err("no event".to_owned()),
        }
    }

    /// Records a change of a running task, if there are subscribers.
    pub(super) fn note(&mut self, run: ActivationId, milestone: TaskMilestone, error: Option<&ErrorObject>) {
        let Some(notes) = &mut self.notes else { return };
        let Some(activation) = self.state.activations.get(&run).filter(|activation| !activation.is_lane()) else {
            return;
        };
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
