//! The times for which a schedule has started jobs. If the site's time is set back, these times come a second time.

use std::ops::Range;

use fleet_core::Timestamp;
use serde::{Deserialize, Serialize};

/// Most ranges of a schedule. Beyond that, the two closest ones are joined.
const RANGES_MAX: usize = 16;

/// Disjoint ranges of time, in order. An outage or a jump of the clock begins a new range.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartedTicks(Vec<Range<Timestamp>>);

impl StartedTicks {
    /// Whether `tick` had its turn.
    pub fn contains(&self, tick: Timestamp) -> bool {
        self.0.iter().any(|range| range.contains(&tick))
    }

    /// The first time after `tick` at which a range begins or ends.
    pub fn boundary_after(&self, tick: Timestamp) -> Option<Timestamp> {
        self.0.iter().flat_map(|range| [range.start, range.end]).find(|boundary| *boundary > tick)
    }

    /// Notes that `tick` had its turn, and that the schedule has no other tick before `next`.
    pub fn add(&mut self, tick: Timestamp, next: Option<Timestamp>) {
        let mut new = tick..next.unwrap_or(Timestamp(tick.0.saturating_add(1)));
        self.0.retain(|range| {
            let touches = range.start <= new.end && new.start <= range.end;
            if touches {
                new = range.start.min(new.start)..range.end.max(new.end);
            }
            !touches
        });
        let place = self.0.partition_point(|range| range.start < new.start);
        self.0.insert(place, new);

        if self.0.len() > RANGES_MAX {
            let distance = |index: &usize| self.0[*index].start.saturating_since(self.0[index - 1].end);
            let closest = (1..self.0.len()).min_by_key(distance).unwrap_or(1);
            self.0[closest - 1].end = self.0.remove(closest).end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jump_stays_open_after_many_outages() {
        let mut started = StartedTicks::default();
        let days = (0..40).map(|day| day * 100).chain([1_000_000, 1_000_010]);
        for tick in days {
            started.add(Timestamp(tick), Some(Timestamp(tick + 10)));
        }

        assert_eq!(started.0.len(), RANGES_MAX);
        let has = |tick| started.contains(Timestamp(tick));
        assert!((0..40).all(|day| has(day * 100)) && has(1_000_000) && has(1_000_010));
        assert!(!has(3_910) && !has(999_990) && !has(1_000_020));
    }

    #[test]
    fn ranges_join_when_time_reaches_them() {
        let mut started = StartedTicks::default();
        for tick in [10, 30, 20] {
            started.add(Timestamp(tick), Some(Timestamp(tick + 10)));
        }
        assert_eq!(started.0, [Timestamp(10)..Timestamp(40)]);
    }
}
