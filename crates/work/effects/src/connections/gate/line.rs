//! The callers of one connection, and who of them may send. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::{Admission, GateStep, Ticket};
use crate::connections::Settings;

/// A caller that has not asked for this long is gone, for example with its robot.
const WAITS_FOR: Duration = Duration::from_secs(3);
pub(super) const SENDS_FOR: Duration = Duration::from_secs(10);
const EXPIRES_EVERY: Duration = Duration::from_millis(500);
/// The longest pause that a server can cause.
const PAUSE_MAX: Duration = Duration::from_secs(24 * 60 * 60);

/// The settings `rate` and `concurrency` of a connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The least time between the starts of two requests.
    pub(super) interval: Option<Duration>,
    /// The most requests that run at the same time.
    pub(super) concurrency: Option<usize>,
}

impl Limits {
    /// Those in `settings`.
    #[must_use]
    pub fn of(settings: &Settings) -> Self {
        let concurrency = settings.get("concurrency").and_then(|count| count.parse().ok());
        Self { interval: settings.get("rate").and_then(read_rate), concurrency }
    }
}

/// The time between two requests for a rate such as `2/s`, `50/m` or `1000/h`.
pub(in crate::connections) fn read_rate(rate: &str) -> Option<Duration> {
    let (count, unit) = rate.split_once('/')?;
    let seconds = match unit.trim() {
        "s" => 1,
        "m" | "min" => 60,
        "h" => 3_600,
        _ => return None,
    };
    Duration::from_secs(seconds).checked_div(count.trim().parse().ok()?)
}

/// The callers of one connection, each with the time at which it counts as gone.
#[derive(Debug, Default)]
pub(super) struct Line {
    waiting: BTreeMap<Ticket, Instant>,
    sending: BTreeMap<Ticket, Instant>,
    /// Nobody starts a request before this time.
    next_start: Option<Instant>,
    /// After a throttled request: how many may run at once. It begins at one, and grows with each request that gets through.
    window: Option<usize>,
    /// When it last looked for callers that are gone.
    expired_at: Option<Instant>,
}

impl Line {
    /// Whether a new line would behave the same.
    pub(super) fn is_idle(&self, now: Instant) -> bool {
        self.waiting.is_empty() && self.sending.is_empty() && self.pause(now).is_zero()
    }

    pub(super) fn expire(&mut self, now: Instant) {
        if self.expired_at.is_some_and(|last| now < last + EXPIRES_EVERY) {
            return;
        }
        self.expired_at = Some(now);
        self.waiting.retain(|_, gone_at| now < *gone_at);
        self.sending.retain(|_, gone_at| now < *gone_at);
    }

    pub(super) fn take(&mut self, limits: Limits, ticket: Ticket, step: GateStep, now: Instant) -> Admission {
        match step {
            GateStep::Stay => drop(self.sending.insert(ticket, now + SENDS_FOR)),
            GateStep::Leave => self.release(ticket),
            GateStep::Throttled(pause) => {
                self.release(ticket);
                self.waiting.insert(ticket, now + WAITS_FOR);
                self.next_start = self.next_start.max(Some(now + pause.min(PAUSE_MAX)));
                self.window = Some(1);
                return Admission::Wait(self.pause(now));
            }
            GateStep::Enter => return self.enter(limits, ticket, now),
        }
        Admission::Granted
    }

    fn enter(&mut self, limits: Limits, ticket: Ticket, now: Instant) -> Admission {
        self.release(ticket);
        let is_first = self.waiting.first_key_value().is_none_or(|(first, _)| ticket < *first);
        let has_room = limits.concurrency.into_iter().chain(self.window).all(|most| self.sending.len() < most);
        if !is_first || !has_room || !self.pause(now).is_zero() {
            self.waiting.insert(ticket, now + WAITS_FOR);
            return Admission::Wait(self.pause(now));
        }

        self.sending.insert(ticket, now + SENDS_FOR);
        self.next_start = limits.interval.map(|interval| now + interval);
        Admission::Granted
    }

    fn release(&mut self, ticket: Ticket) {
        self.waiting.remove(&ticket);
        if self.sending.remove(&ticket).is_some() {
            self.window = self.window.map(|window| window + 1);
        }
    }

    fn pause(&self, now: Instant) -> Duration {
        self.next_start.map_or(Duration::ZERO, |start| start.saturating_duration_since(now))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn place_of_a_dead_robot_is_free_again_unless_it_stays() {
        let limits = Limits { interval: None, concurrency: Some(2) };
        let start = Instant::now();
        let mut line = Line::default();
        let mut take = |number: u64, step: GateStep, seconds: u64| {
            let now = start + Duration::from_secs(seconds);
            line.expire(now);
            line.take(limits, Ticket { since_ms: 0, number }, step, now) == Admission::Granted
        };

        assert_eq!([1, 2, 3].map(|number| take(number, GateStep::Enter, 0)), [true, true, false]);
        take(1, GateStep::Stay, 9);

        assert_eq!([3, 4].map(|number| take(number, GateStep::Enter, 11)), [true, false]);
    }

    #[test]
    fn rates_have_a_count_and_a_unit() {
        assert_eq!(read_rate("4/s"), Some(Duration::from_millis(250)));
        assert_eq!(["0/s", "4", "4/x", "-1/s"].map(read_rate), [None; 4]);
    }
}
