//! The queued jobs of schedules that wait for their key. Pure.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::JobId;

/// Most keys in one proposal.
const BATCH_MAX: usize = 64;

/// The jobs, and the one batch of them that is in progress.
#[derive(Debug, Default)]
pub(in crate::actors::scheduler) struct Keyless {
    /// By the number of their submission.
    waiting: BTreeMap<u64, JobId>,
    is_busy: bool,
    /// The jobs of the last batch, until they are queued. Those that still have no key need none.
    done: BTreeSet<JobId>,
}

impl Keyless {
    /// Keeps a job that has no key, unless it needs none. Returns whether the job must wait.
    pub(super) fn keep(&mut self, number: u64, job: JobId) -> bool {
        let must_wait = !self.done.contains(&job);
        if must_wait {
            self.waiting.insert(number, job);
        }
        must_wait
    }

    /// The oldest jobs, if there are some and no batch is in progress.
    pub(in crate::actors::scheduler) fn take_batch(&mut self) -> Option<Vec<JobId>> {
        if self.is_busy || self.waiting.is_empty() {
            return None;
        }
        self.is_busy = true;
        Some(std::iter::from_fn(|| self.waiting.pop_first()).map(|(_, job)| job).take(BATCH_MAX).collect())
    }

    /// The batch has ended. The keys of the jobs in `done` are known.
    pub(super) fn end_batch(&mut self, done: &[JobId]) {
        self.is_busy = false;
        self.done = done.iter().copied().collect();
    }
}
