//! The times for which a schedule has had jobs. It outlives these jobs, so that a backfill repeats none.

use fleet_core::Timestamp;

/// Most ranges of a schedule. Beyond that, the oldest one becomes unknown.
const RANGES_MAX: usize = 256;

/// Ranges of time in which each tick had a job. A pause, an outage or a skipped tick begins a new range.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct JobTimes {
    /// The ranges, in order. They do not touch.
    #[prost(message, repeated, tag = "1")]
    ranges: Vec<TimeRange>,
    /// Earlier ticks outside the ranges may have had jobs too.
    #[prost(uint64, tag = "2")]
    pub known_from_ms: u64,
    /// The tick after the one that waits for an earlier job.
    #[prost(uint64, optional, tag = "3")]
    pub after_pending_ms: Option<u64>,
    /// The times of the backfill that are followed by ticks without a job, because further times have joined it.
    #[prost(uint64, repeated, tag = "4")]
    pub before_gaps_ms: Vec<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
struct TimeRange {
    #[prost(uint64, tag = "1")]
    start_ms: u64,
    /// Excluded.
    #[prost(uint64, tag = "2")]
    end_ms: u64,
}

impl JobTimes {
    /// For a schedule whose jobs before `time` were not recorded.
    pub fn unknown_before(time: Timestamp) -> Self {
        Self { known_from_ms: time.0, ..Self::default() }
    }

    /// Whether `tick` had a job; `None` if that is not known.
    pub fn had_job(&self, tick: Timestamp) -> Option<bool> {
        let is_covered = self.ranges.iter().any(|range| (range.start_ms..range.end_ms).contains(&tick.0));
        (is_covered || tick.0 >= self.known_from_ms).then_some(is_covered)
    }

    /// Notes that `tick` has a job, and that no tick lacks one before `next`.
    pub fn add(&mut self, tick: Timestamp, next: Option<Timestamp>) {
        let end_ms = next.unwrap_or_default().0.max(tick.0.saturating_add(1));
        let mut new = TimeRange { start_ms: tick.0, end_ms };
        self.ranges.retain(|range| {
            let touches = range.start_ms <= new.end_ms && new.start_ms <= range.end_ms;
            if touches {
                new = TimeRange { start_ms: range.start_ms.min(new.start_ms), end_ms: range.end_ms.max(new.end_ms) };
            }
            !touches
        });
        let place = self.ranges.partition_point(|range| range.start_ms < new.start_ms);
        self.ranges.insert(place, new);

        if self.ranges.len() > RANGES_MAX {
            self.known_from_ms = self.known_from_ms.max(self.ranges.remove(0).end_ms);
        }
    }

    /// Notes that a backfill has started `tick`, and continues with `next`. It has left out the ticks that had jobs.
    pub fn add_backfilled(&mut self, tick: Timestamp, next: Option<Timestamp>) {
        let has_gap = self.before_gaps_ms.contains(&tick.0);
        self.before_gaps_ms.retain(|time| next.is_some() && *time != tick.0);
        self.add(tick, next.filter(|_| !has_gap));
    }

    /// Makes all times up to `now` unknown, unless there was no job. Other ticks than the recorded ones may stand for the same work.
    pub fn doubt_until(&mut self, now: Timestamp) {
        self.end_at(now);
        if !self.ranges.is_empty() {
            self.ranges.clear();
            self.known_from_ms = now.0.saturating_add(1);
        }
    }

    /// Forgets the times after `now`, because the schedule has other ticks from then on.
    pub fn end_at(&mut self, now: Timestamp) {
        let end_ms = now.0.saturating_add(1);
        self.ranges.retain(|range| range.start_ms < end_ms);
        if let Some(last) = self.ranges.last_mut() {
            last.end_ms = last.end_ms.min(end_ms);
        }
        self.after_pending_ms = self.after_pending_ms.map(|next| next.min(end_ms));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_stay_exact_until_they_become_unknown() {
        let mut times = JobTimes::default();
        for tick in (0..=RANGES_MAX as u64).map(|number| 100 + number * 20) {
            times.add(Timestamp(tick), Some(Timestamp(tick + 10)));
        }

        let answers = [100, 110, 120, 130].map(|tick| times.had_job(Timestamp(tick)));
        assert_eq!(answers, [None, Some(false), Some(true), Some(false)]);
    }
}
