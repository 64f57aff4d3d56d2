//! Limits the memory of the responses that a node holds at once. A call stops reading its response until there is room.
//!
//! A response grows while it is read, so calls that each hold a part of the budget could wait for each other forever. Therefore
//! one call at a time may exceed the budget. That also admits a response that is larger than the budget.

use std::sync::Arc;

use fleet_core::JobId;
use fleet_effect_api::{Budget, Share};
use tokio::sync::Mutex;

/// A response of up to this size never waits.
const FREE_BYTES: usize = 16 * 1024;

/// The memory for the responses of a node.
#[derive(Debug)]
pub(crate) struct ResponseMemory {
    budget: Budget,
    /// The right of one call to exceed the budget.
    excess: Budget,
}

/// The memory of one call, which may get several responses one after the other.
#[derive(Debug)]
pub(crate) struct CallMemory {
    of_node: Arc<ResponseMemory>,
    job: JobId,
    /// The size of the largest body that it may hold, and its share for that.
    taken: Mutex<(usize, Share)>,
}

impl ResponseMemory {
    pub(crate) fn new(bytes: u32) -> Arc<Self> {
        Arc::new(Self { budget: Budget::new(bytes), excess: Budget::new(1) })
    }

    /// The memory for a new call of `job`.
    pub(crate) fn for_call(self: &Arc<Self>, job: JobId) -> Arc<CallMemory> {
        Arc::new(CallMemory { of_node: Arc::clone(self), job, taken: Mutex::new((FREE_BYTES, Share::default())) })
    }
}

impl CallMemory {
    /// Waits until the call may hold a body of `bytes`.
    pub(super) async fn make_room(&self, bytes: usize) {
        let (covered, share) = &mut *self.taken.lock().await;
        if bytes <= *covered {
            return;
        }

        // Doubling keeps the number of shares small for a body of unknown length.
        let wanted = bytes.max(*covered * 2);
        let more = u32::try_from(wanted - *covered).unwrap_or(u32::MAX);
        let (now_covered, added) = tokio::select! {
            biased;
            added = self.of_node.budget.take(self.job, more) => (wanted, added),
            added = self.of_node.excess.take(self.job, 1) => (usize::MAX, added),
        };
        *covered = now_covered;
        share.add(added);
    }

    /// What the call has taken.
    pub(super) async fn share(&self) -> Share {
        self.taken.lock().await.1.clone()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    const MB: usize = 1_000_000;

    #[test]
    fn one_call_exceeds_the_budget_and_other_jobs_go_on() {
        let memory = ResponseMemory::new(8_000_000);
        let fits = |call: &CallMemory, bytes| call.make_room(bytes).now_or_never().is_some();
        let [first, second, third] = [(); 3].map(|()| memory.for_call(JobId::from_bytes([1; 16])));
        assert!(fits(&first, 3 * MB) && fits(&second, 3 * MB) && fits(&second, 30 * MB));
        assert!(fits(&third, FREE_BYTES) && !fits(&third, 3 * MB) && !fits(&first, 5 * MB));
        assert!(fits(&memory.for_call(JobId::from_bytes([2; 16])), 3 * MB));

        let share = second.share().now_or_never();
        drop(second);
        assert!(!fits(&first, 5 * MB));
        drop(share);
        assert!(fits(&first, 5 * MB));
    }
}
