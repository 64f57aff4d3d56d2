//! Limits how many requests each caller may send. Pure: callers pass the time.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

/// Most callers that are counted separately.
const CALLERS_MAX: usize = 10_000;
/// A caller may send this part of its requests per minute at once.
const BURST: f64 = 0.2;

/// The remaining requests of each caller.
#[derive(Debug, Default)]
pub struct Rates {
    callers: Mutex<HashMap<String, Left>>,
}

/// The remaining requests of a caller.
#[derive(Clone, Copy, Debug)]
struct Left {
    requests: f64,
    at: Instant,
    /// Callers may have different limits.
    full_after: Duration,
}

/// The result for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Taken {
    /// Whether it is allowed.
    pub is_allowed: bool,
    /// Requests that the caller may send now.
    pub remaining: u32,
    /// The time until the caller may send the full number at once again.
    pub full_after: Duration,
    /// The time until the next request is allowed.
    pub next_after: Duration,
}

impl Rates {
    /// Counts a request of `caller`, who may send `per_minute`.
    pub fn take(&self, caller: &str, per_minute: u32, now: Instant) -> Taken {
        self.take_at_rate(caller, f64::from(per_minute.max(1)) / 60.0, (f64::from(per_minute) * BURST).max(1.0), now)
    }

    /// Counts a request of `caller`, who may send `per_hour`, also at once.
    pub fn take_hourly(&self, caller: &str, per_hour: u32, now: Instant) -> Taken {
        let most = f64::from(per_hour.max(1));
        self.take_at_rate(caller, most / 3_600.0, most, now)
    }

    fn take_at_rate(&self, caller: &str, per_second: f64, most: f64, now: Instant) -> Taken {
        let filled =
            |left: &Left| (left.requests + now.saturating_duration_since(left.at).as_secs_f64() * per_second).min(most);
        let mut callers = self.callers.lock();
        if callers.len() >= CALLERS_MAX && !callers.contains_key(caller) {
            callers.retain(|_, left| now.saturating_duration_since(left.at) < left.full_after);
        }
        // Further callers share one entry.
        let caller = if callers.len() < CALLERS_MAX || callers.contains_key(caller) { caller } else { "" };
        let before = callers.get(caller).map_or(most, filled);
        let is_allowed = before >= 1.0;
        let requests = if is_allowed { before - 1.0 } else { before };
        let until = |wanted: f64| Duration::from_secs_f64(((wanted - requests) / per_second).max(0.0));
        callers.insert(caller.to_owned(), Left { requests, at: now, full_after: until(most) });
        // The number is at most `most`.
        Taken { is_allowed, remaining: requests as u32, full_after: until(most), next_after: until(1.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_return_with_time_for_each_caller() {
        let (rates, start) = (Rates::default(), Instant::now());
        let take = |caller: &str, after: u64| rates.take(caller, 100, start + Duration::from_millis(after));
        for remaining in (0..20).rev() {
            assert!(take("a", 0).is_allowed);
            assert_eq!(take("b", 0).remaining, remaining);
        }
        let refused = take("a", 0);
        assert!(!refused.is_allowed && refused.remaining == 0, "{refused:?}");
        assert_eq!((refused.next_after.as_millis(), refused.full_after.as_secs()), (600, 12));
        assert!(take("c", 0).is_allowed && !take("a", 500).is_allowed && take("a", 700).is_allowed);
        assert_eq!(take("a", 60_000).remaining, 19);
    }

    #[test]
    fn number_of_callers_is_bounded() {
        let (rates, now) = (Rates::default(), Instant::now());
        for caller in 0..CALLERS_MAX + 100 {
            rates.take(&caller.to_string(), 100, now);
        }
        assert_eq!(rates.callers.lock().len(), CALLERS_MAX + 1);
        rates.take("new", 100, now + Duration::from_secs(60));
        assert_eq!(rates.callers.lock().len(), 1);
    }
}
