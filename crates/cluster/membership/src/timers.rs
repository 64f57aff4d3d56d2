//! An ordered queue of timers. Timers with equal due times fire in insertion order, which the failure detector relies
//! on.

use std::collections::BTreeMap;
use std::time::Duration;

/// Identifies a queued timer.
pub(crate) type TimerKey = (Duration, u64);

/// Timers by due time.
#[derive(Debug)]
pub(crate) struct TimerQueue<T> {
    waiting: BTreeMap<TimerKey, T>,
    sequence: u64,
}

impl<T> TimerQueue<T> {
    /// An empty queue.
    pub(crate) fn new() -> Self {
        Self { waiting: BTreeMap::new(), sequence: 0 }
    }

    /// Adds `timer`, due at `at`.
    pub(crate) fn push(&mut self, at: Duration, timer: T) -> TimerKey {
        self.sequence += 1;
        let key = (at, self.sequence);
        self.waiting.insert(key, timer);
        key
    }

    /// Removes a timer before it fires.
    pub(crate) fn cancel(&mut self, key: TimerKey) {
        self.waiting.remove(&key);
    }

    /// The earliest result of `postpone`, which gets a timer with its due time, and returns that time or a later one.
    pub(crate) fn next_due(&self, postpone: impl Fn(Duration, &T) -> Duration) -> Option<Duration> {
        let mut earliest = None;
        for ((at, _), timer) in &self.waiting {
            if earliest.is_some_and(|earliest| earliest <= *at) {
                break;
            }
            earliest = Some(postpone(*at, timer).min(earliest.unwrap_or(Duration::MAX)));
        }
        earliest
    }

    /// Removes and returns the earliest timer if it is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Duration) -> Option<T> {
        let first = self.waiting.first_entry()?;
        (first.key().0 <= now).then(|| first.remove())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timers_fire_in_order_and_only_when_due() {
        let mut queue = TimerQueue::new();
        let second = Duration::from_secs(1);
        queue.push(second * 2, "c");
        queue.push(second, "a");
        let cancelled = queue.push(second, "x");
        queue.push(second, "b");
        queue.cancel(cancelled);
        assert_eq!(queue.next_due(|at, _| at), Some(second));
        assert_eq!(queue.next_due(|at, timer| if *timer == "c" { at } else { at * 5 }), Some(second * 2));
        assert_eq!(queue.pop_due(second / 2), None);
        assert_eq!([queue.pop_due(second), queue.pop_due(second), queue.pop_due(second)], [Some("a"), Some("b"), None]);
        assert_eq!(queue.pop_due(second * 3), Some("c"));
        assert_eq!(queue.next_due(|at, _| at), None);
    }
}
