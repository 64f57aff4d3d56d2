//! Journals written while this robot was disconnected, of jobs that no longer run here. They are delivered to the group
//! in bounded batches and then deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::BootInstant;

use crate::decisions::session::HeldJob;

/// Progress of delivering a journal.
#[derive(Clone, Copy, Debug, Default)]
struct Delivery {
    /// Position of the next record.
    from: u32,
    /// When the last batch was sent; `None` after its commit.
    sent_at: Option<BootInstant>,
}

/// The journals to deliver.
#[derive(Debug, Default)]
pub(super) struct UndeliveredJournals {
    journals: BTreeMap<(fleet_core::JobId, fleet_core::Fence), Delivery>,
}

impl UndeliveredJournals {
    /// Adds a journal to deliver.
    pub(super) fn add(&mut self, held_job: HeldJob) {
        self.journals.entry((held_job.job, held_job.fence)).or_default();
    }

    /// Whether the journal of `held_job` is not delivered yet.
    pub(super) fn has(&self, held_job: HeldJob) -> bool {
        self.journals.contains_key(&(held_job.job, held_job.fence))
    }

    /// The number of journals.
    pub(super) fn len(&self) -> usize {
        self.journals.len()
    }

    /// The journals to send now: those without a batch in flight for `after` or longer.
    pub(super) fn due(&mut self, now: BootInstant, after: Duration) -> Vec<(HeldJob, u32)> {
        let mut due = Vec::new();
        for ((job, fence), delivery) in &mut self.journals {
            if delivery.sent_at.is_none_or(|at| now.saturating_since(at) >= after) {
                delivery.sent_at = Some(now);
                due.push((HeldJob { job: *job, fence: *fence }, delivery.from));
            }
        }
        due
    }

    /// The group has committed the records of `held_job` before position `from`.
    pub(super) fn committed(&mut self, held_job: HeldJob, from: u32) {
        if let Some(delivery) = self.journals.get_mut(&(held_job.job, held_job.fence)) {
            delivery.from = delivery.from.max(from);
            delivery.sent_at = None;
        }
    }

    /// Removes the journal of `held_job` after it was delivered or rejected. Returns whether there was one.
    pub(super) fn remove(&mut self, held_job: HeldJob) -> bool {
        self.journals.remove(&(held_job.job, held_job.fence)).is_some()
    }
}
