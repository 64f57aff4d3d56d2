//! Limits the memory of the responses that a node holds at once. A call stops reading its response until there is room.
//!
//! A response grows while it is read, so calls that each hold a part of the budget could wait for each other forever. Therefore
//! one call at a time may exceed the budget. That also admits a response that is larger than the budget.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use fleet_core::JobId;
use fleet_effect_api::{Budget, Share};
use tokio::sync::Mutex;
use tokio::time::Instant;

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
    waits: std::sync::Mutex<Waits>,
}

/// How long a call has waited for memory.
#[derive(Debug, Default)]
struct Waits {
    /// The total of the waits that have ended.
    ended: Duration,
    /// The start of the current one.
    since: Option<Instant>,
}

impl ResponseMemory {
    pub(crate) fn new(bytes: u32) -> Arc<Self> {
        Arc::new(Self { budget: Budget::new(bytes), excess: Budget::new(1) })
    }

    /// The memory for a new call of `job`.
    pub(crate) fn for_call(self: &Arc<Self>, job: JobId) -> Arc<CallMemory> {
        Arc::new(CallMemory {
            of_node: Arc::clone(self),
            job,
            taken: Mutex::new((FREE_BYTES, Share::default())),
            waits: Default::default(),
        })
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
        self.note_wait(true);
        let (now_covered, added) = tokio::select! {
            biased;
            added = self.of_node.budget.take(self.job, more) => (wanted, added),
            added = self.of_node.excess.take(self.job, 1) => (usize::MAX, added),
        };
        self.note_wait(false);
        *covered = now_covered;
        share.add(added);
    }

    /// Counts the current wait up to now, and notes whether the call waits from now on.
    fn note_wait(&self, is_waiting: bool) {
        let mut waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        let since = std::mem::replace(&mut waits.since, is_waiting.then(Instant::now));
        waits.ended += since.map_or(Duration::ZERO, |since| since.elapsed());
    }

    /// How long the call has waited for memory.
    pub(crate) fn waited(&self) -> Duration {
        let waits = self.waits.lock().unwrap_or_else(PoisonError::into_inner);
        waits.ended + waits.since.map_or(Duration::ZERO, |since| since.elapsed())
    }

    /// Completes when `timeout` has passed, not counting the time in which the call waits for memory.
    pub(crate) async fn elapsed(&self, timeout: Duration) {
        let start = Instant::now();
        loop {
            let left = timeout.saturating_sub(start.elapsed().saturating_sub(self.waited()));
            if left.is_zero() {
                return;
            }
            tokio::time::sleep(left).await;
        }
    }

    /// The memory for a further response, after this one is dropped.
    pub(crate) fn for_next_response(&self) -> Arc<Self> {
        self.of_node.for_call(self.job)
    }

    /// What the call has taken.
    pub(crate) async fn share(&self) -> Share {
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

    #[tokio::test(start_paused = true)]
    async fn wait_for_memory_does_not_count_for_the_timeout() {
        let memory = ResponseMemory::new(1_000);
        let [slow, waiting] = [1, 2].map(|job| memory.for_call(JobId::from_bytes([job; 16])));
        slow.make_room(MB).await;
        let start = Instant::now();

        let release = async {
            tokio::time::sleep(Duration::from_secs(100)).await;
            drop(slow);
        };
        let timeout = waiting.elapsed(Duration::from_secs(30)).map(|()| start.elapsed().as_secs());
        let ((), (), timed_out_after) = tokio::join!(release, waiting.make_room(MB), timeout);
        assert_eq!(timed_out_after, 130);
    }
}
