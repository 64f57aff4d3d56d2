//! Virtual time: events in order of their due time; equal times in the order they were scheduled.

use std::collections::BTreeMap;

/// Scheduled events and the current time.
#[derive(Clone, Debug)]
pub struct EventQueue<E> {
    now_us: u64,
    scheduled: u64,
    events: BTreeMap<(u64, u64), E>,
}

impl<E> Default for EventQueue<E> {
    fn default() -> Self {
        Self { now_us: 0, scheduled: 0, events: BTreeMap::new() }
    }
}

impl<E> EventQueue<E> {
    /// Current time, microseconds since the start.
    pub fn now_us(&self) -> u64 {
        self.now_us
    }

    /// Schedules `event` after `delay_us`.
    pub fn schedule(&mut self, delay_us: u64, event: E) {
        self.scheduled += 1;
        self.events.insert((self.now_us.saturating_add(delay_us), self.scheduled), event);
    }

    /// Advances to the next event.
    pub fn next_event(&mut self) -> Option<E> {
        let ((at_us, _), event) = self.events.pop_first()?;
        self.now_us = at_us;
        Some(event)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_insertion() {
        let mut event_queue = EventQueue::default();
        for (delay_us, event) in [(20, "late"), (10, "first"), (10, "second")] {
            event_queue.schedule(delay_us, event);
        }
        assert_eq!((event_queue.next_event(), event_queue.now_us()), (Some("first"), 10));
        event_queue.schedule(5, "between");
        let rest: Vec<_> = std::iter::from_fn(|| event_queue.next_event()).collect();
        assert_eq!(rest, ["second", "between", "late"]);
    }
}
