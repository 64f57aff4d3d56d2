//! Limits the replays that readers cause, because each needs as much memory and time as its job did.
//!
//! Nobody knows the cost of a replay before it runs. So it first gets a short turn, beside a few others. If that is not enough, it is
//! interrupted, and starts again when no other long one runs. Costly jobs then delay each other, but hardly the readers of other jobs.

use std::time::Duration;

use tokio::sync::Semaphore;

/// Most replays with a short turn at once.
const SHORT_TURNS_MAX: usize = 4;
/// The length of a short turn.
const SHORT_TURN: Duration = Duration::from_millis(500);
/// Most plans of retries with small journals at once. They cannot start again, because they may wait for child jobs.
const PLANS_MAX: usize = 4;
/// More bytes of a journal than these always need a long turn.
const LARGE_BYTES: u64 = 1024 * 1024;

/// The turns of one node.
pub(super) struct Turns {
    short: Semaphore,
    long: Semaphore,
    plans: Semaphore,
}

impl Default for Turns {
    fn default() -> Self {
        Self { short: Semaphore::new(SHORT_TURNS_MAX), long: Semaphore::new(1), plans: Semaphore::new(PLANS_MAX) }
    }
}

/// Whether a replay of so many `bytes` of a journal needs a long turn.
pub(super) const fn is_large(bytes: u64) -> bool {
    bytes > LARGE_BYTES
}

impl Turns {
    /// The result of `replay`; `None` if a short turn is not enough.
    pub(super) async fn short<T>(&self, replay: impl Future<Output = T>) -> Option<T> {
        in_turn(&self.short, "short", async { tokio::time::timeout(SHORT_TURN, replay).await.ok() }).await
    }

    pub(super) async fn long<T>(&self, replay: impl Future<Output = T>) -> T {
        in_turn(&self.long, "long", replay).await
    }

    /// The result of a `plan` that replays so many `bytes` of a journal.
    pub(super) async fn plan<T>(&self, bytes: u64, plan: impl Future<Output = T>) -> T {
        if is_large(bytes) { self.long(plan).await } else { in_turn(&self.plans, "plan", plan).await }
    }
}

async fn in_turn<T>(turns: &Semaphore, kind: &'static str, work: impl Future<Output = T>) -> T {
    // Nobody closes the semaphore.
    let _turn = turns.acquire().await;
    metrics::counter!("fleet_read_replays_total", "turn" => kind).increment(1);
    work.await
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use futures_util::FutureExt;
    use futures_util::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn costly_replays_wait_for_each_other_and_let_cheap_ones_pass() {
        let turns = Turns::default();
        let mut costly = Box::pin(turns.long(pending::<()>()));
        assert_eq!((&mut costly).now_or_never(), None);
        assert_eq!(turns.long(ready(1)).now_or_never(), None);
        assert_eq!(turns.plan(LARGE_BYTES + 1, ready(1)).now_or_never(), None);
        assert_eq!(turns.plan(LARGE_BYTES, ready(1)).now_or_never(), Some(1));

        let mut untried = Box::pin(join_all((0..SHORT_TURNS_MAX).map(|_| turns.short(pending::<()>()))));
        assert_eq!((&mut untried).now_or_never(), None);
        assert_eq!(turns.short(ready(1)).now_or_never(), None, "all short turns are taken");
        assert_eq!(untried.await, [None; SHORT_TURNS_MAX]);
        assert_eq!(turns.short(ready(1)).await, Some(1));

        drop(costly);
        assert_eq!(turns.long(ready(1)).await, 1);
    }
}
