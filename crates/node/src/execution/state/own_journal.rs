//! The records that a disconnected robot stores on its own disk, until the group has them.

use fleet_model::jobs::record::JournalRecord;

use super::{ExecutionCommand, ExecutionState};

impl ExecutionState {
    /// The robot is disconnected but may continue the job. From now on, effects wait only for the robot's own journal.
    /// The job is not parked, because no leader could wake it.
    pub fn disconnected(&mut self) {
        self.is_disconnected = true;
    }

    /// The robot is disconnected, and keeps the job only to finish its open steps. Their results go to the own journal, but
    /// further effects wait for commits.
    pub fn disconnected_in_step(&mut self) {
        self.is_disconnected = true;
        self.is_kept_for_steps = true;
    }

    /// The records to save when the job leaves without its last commit, with the position of the first. They end with the last
    /// result of a step that does not run again.
    pub fn unsaved_results(&self) -> Option<(u32, Vec<JournalRecord>)> {
        let from = self.safe();
        let count = self.unrepeatable_len.checked_sub(from).filter(|count| *count > 0)?;
        let unsaved = self.uncommitted.iter().skip((from - self.committed) as usize);
        Some((from, unsaved.take(count as usize).cloned().collect()))
    }

    /// The robot is connected again: effects wait for commits.
    pub fn reconnected(&mut self) {
        self.is_disconnected = false;
    }

    /// The write to the own journal succeeded.
    pub fn saved(&mut self) {
        self.saved = self.saving.take().unwrap_or(self.saved);
    }

    /// Whether the group has all records of the own journal.
    pub fn has_delivered(&self) -> bool {
        self.saved > 0 && self.committed >= self.saved && self.saving.is_none() && !self.is_disconnected
    }

    /// Whether the own journal may contain records of this job.
    pub fn has_saved(&self) -> bool {
        self.saved > 0 || self.saving.is_some()
    }

    /// The own journal was deleted.
    pub fn deleted_saved(&mut self) {
        self.saved = 0;
    }

    /// Journal length that survives a crash of this robot.
    pub(super) fn safe(&self) -> u32 {
        self.committed.max(self.saved)
    }

    /// The records to write to the own journal.
    pub(super) fn save_locally(&mut self) -> Option<ExecutionCommand> {
        let from = self.safe();
        if !self.is_disconnected || self.saving.is_some() || from >= self.written {
            return None;
        }
        let known = (from - self.committed) as usize;
        self.saving = Some(self.written);
        Some(ExecutionCommand::SaveLocally { from, records: self.uncommitted.iter().skip(known).cloned().collect() })
    }
}
