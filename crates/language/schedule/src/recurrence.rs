//! The ticks of a schedule.

use std::time::Duration;

use fleet_core::Timestamp;
use jiff::tz::TimeZone;

use crate::calendar::Calendar;
use crate::cron::Cron;
use crate::zoned::ZonedCron;
use crate::{ScheduleError, checked_time, zone};

/// A search passes at most this many ticks on which the calendar is closed.
const CLOSED_TICKS_MAX: usize = 1_000;
/// Shortest interval.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// The ticks of a schedule: the times at which it starts jobs.
#[derive(Clone, Debug)]
pub struct Recurrence {
    timing: Timing,
    starts_at: Option<Timestamp>,
    ends_at: Option<Timestamp>,
    calendar: Option<Calendar>,
}

#[derive(Clone, Debug)]
enum Timing {
    Cron(Box<ZonedCron>),
    Every { interval_ms: u64, anchor: Timestamp },
    At(Timestamp),
}

impl Recurrence {
    fn new(timing: Timing) -> Self {
        Self { timing, starts_at: None, ends_at: None, calendar: None }
    }

    /// Ticks at the times of a cron expression in a time zone; an empty zone means UTC.
    ///
    /// # Errors
    /// If the expression or the zone is invalid.
    pub fn cron(expression: &str, zone: &str) -> Result<Self, ScheduleError> {
        let cron = ZonedCron { cron: Cron::parse(expression)?, zone: zone::find(zone)? };
        Ok(Self::new(Timing::Cron(Box::new(cron))))
    }

    /// Ticks at `anchor` and whenever another `interval` has elapsed. Clock changes do not matter.
    ///
    /// # Errors
    /// If the interval is shorter than a second.
    pub fn every(interval: Duration, anchor: Timestamp) -> Result<Self, ScheduleError> {
        if interval < INTERVAL_MIN {
            return Err(ScheduleError("the interval of a schedule is at least 1 second".to_owned()));
        }
        let interval_ms = u64::try_from(interval.as_millis()).unwrap_or(u64::MAX);
        Ok(Self::new(Timing::Every { interval_ms, anchor }))
    }

    /// One tick.
    ///
    /// # Errors
    /// If the time is after the year 9999.
    pub fn at(time: Timestamp) -> Result<Self, ScheduleError> {
        checked_time(time)?;
        Ok(Self::new(Timing::At(time)))
    }

    /// Only the ticks on which a calendar is open. Its default time zone is that of the cron expression, or UTC.
    ///
    /// # Errors
    /// If the calendar is invalid.
    pub fn with_calendar(self, json: &str) -> Result<Self, ScheduleError> {
        let zone = match &self.timing {
            Timing::Cron(cron) => cron.zone.clone(),
            Timing::Every { .. } | Timing::At(_) => TimeZone::UTC,
        };
        Ok(Self { calendar: Some(Calendar::parse(json, &zone)?), ..self })
    }

    /// Only the ticks from `starts_at` on and before `ends_at`.
    #[must_use]
    pub fn between(self, starts_at: Option<Timestamp>, ends_at: Option<Timestamp>) -> Self {
        Self { starts_at, ends_at, ..self }
    }

    /// The first tick after `after`. `None` if none follows within about 40 years.
    pub fn next_after(&self, after: Timestamp) -> Option<Timestamp> {
        let mut after = self.starts_at.map_or(after, |start| after.max(Timestamp(start.0.saturating_sub(1))));
        for _ in 0..CLOSED_TICKS_MAX {
            let tick = self.timing.next_after(after).filter(|tick| self.ends_at.is_none_or(|end| *tick < end))?;
            let open = self.calendar.as_ref().map_or(Some(tick), |calendar| calendar.next_open(tick))?;
            if open == tick {
                return Some(tick);
            }
            after = Timestamp(open.0.saturating_sub(1));
        }
        None
    }

    /// The number of ticks after `after` and up to `upto`, and the last of them, or `after` if there is none. The count of a
    /// cron expression or a calendar ends after `searches_max` ticks, because each of them needs a search.
    pub fn count_between(&self, after: Timestamp, upto: Timestamp, searches_max: u64) -> (u64, Timestamp) {
        let next = |last: Timestamp| self.next_after(last).filter(|tick| *tick <= upto);
        if let (Timing::Every { interval_ms, .. }, None, Some(first)) = (&self.timing, &self.calendar, next(after)) {
            let end_ms = self.ends_at.map_or(upto.0, |end| upto.0.min(end.0 - 1));
            let further = (end_ms - first.0) / interval_ms;
            return (1 + further, Timestamp(first.0 + further * interval_ms));
        }

        let ticks = std::iter::successors(next(after), |last| next(*last));
        (1..=searches_max).zip(ticks).last().unwrap_or((0, after))
    }

    /// Describes how a clock change affects `tick`; empty if it does not.
    pub fn describe(&self, tick: Timestamp) -> String {
        match &self.timing {
            Timing::Cron(cron) => cron.describe(tick),
            Timing::Every { .. } | Timing::At(_) => String::new(),
        }
    }
}

impl Timing {
    fn next_after(&self, after: Timestamp) -> Option<Timestamp> {
        match self {
            Self::Cron(cron) => cron.next_after(after),
            Self::Every { anchor, .. } if after < *anchor => Some(*anchor),
            Self::Every { interval_ms, anchor } => {
                let count = (after.0 - anchor.0) / interval_ms + 1;
                anchor.0.checked_add(count.checked_mul(*interval_ms)?).map(Timestamp)
            }
            Self::At(time) => Some(*time).filter(|time| *time > after),
        }
    }
}

#[cfg(test)]
mod tests;
