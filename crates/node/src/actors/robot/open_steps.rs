//! The open steps of one job, as its robot may count them: the start is known to be committed, and the end was not sent. Pure.
//!
//! Invariant: the job's row in the log lists each of them as in flight, while the robot has the job.

use std::collections::BTreeSet;

use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::JournalMark;

/// The paths of the open steps.
#[derive(Debug, Default)]
pub(super) struct OpenSteps {
    open: BTreeSet<String>,
    /// The steps that the batch in flight opens.
    opening: BTreeSet<String>,
}

impl OpenSteps {
    /// `batch` is about to be sent, possibly again.
    pub(super) fn sending(&mut self, batch: &Records) {
        for record in &batch.records {
            match &record.mark {
                JournalMark::EffectStarted(path) => drop(self.opening.insert(path.clone())),
                JournalMark::EffectEnded(path) | JournalMark::EventEmitted { path, .. } => {
                    self.open.remove(path);
                    self.opening.remove(path);
                }
                _ => {}
            }
        }
        if batch.next != Next::Continue {
            *self = Self::default();
        }
    }

    /// The batch in flight is committed.
    pub(super) fn committed(&mut self) {
        self.open.append(&mut self.opening);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }
}
