//! The robot's part of a cancellation with cleanup: it tells the machine, and asks running work to stop.

use fleet_core::Timestamp;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::{Event, LIMIT_PATH};

use super::ExecutionState;
use crate::Error;

/// What remains to be done.
#[derive(Debug, Default)]
pub(super) struct PendingStops {
    /// Whether the leader has sent a request that the journal lacks.
    pub(super) is_requested: bool,
    /// The child jobs that need the record which cancels them.
    pub(super) children: Vec<String>,
    /// The effects that must be asked to stop, each with the end of its grace period.
    effects: Vec<(EffectPath, Timestamp)>,
}

/// Whether `command` sets the time limit of a cleanup.
pub(super) fn begins_cleanup(command: &Command) -> bool {
    matches!(command, Command::SetTimer { path, .. } if path.0 == LIMIT_PATH)
}

impl ExecutionState {
    /// Whether the machine must receive [`Event::Cancelled`] now. After the job has left, the group writes that record.
    pub(in crate::execution) fn must_cancel(&self) -> bool {
        self.cancellation.is_requested && self.end.is_none() && !self.has_left
    }

    /// Asks the child job or effect at `path` to stop. An effect that has not started never does.
    pub(super) fn ask_to_stop(&mut self, path: EffectPath, due: Timestamp) {
        if let Some(job) = self.children.awaited().get(&path) {
            self.cancellation.children.push(job.clone());
        } else {
            self.withhold_effect(&path);
            self.cancellation.effects.push((path, due));
        }
    }

    /// Takes the interrupted effects that still need a result.
    pub(in crate::execution) fn take_interrupted(&mut self) -> Vec<(EffectPath, Timestamp)> {
        let mut effects = std::mem::take(&mut self.cancellation.effects);
        effects.retain(|(path, _)| self.required.contains(path));
        effects
    }

    /// Journals the cancellation of the interrupted child jobs.
    pub(super) fn journal_child_cancellations(&mut self, now: Timestamp) -> Result<(), Error> {
        for job in std::mem::take(&mut self.cancellation.children) {
            self.append_own(Event::ChildCancelled { at_ms: now.0, job })?;
        }
        Ok(())
    }
}
