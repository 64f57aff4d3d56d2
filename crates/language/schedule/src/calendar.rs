//! Calendars: the days and hours on which a schedule starts jobs.

use std::collections::BTreeSet;

use fleet_core::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use serde::Deserialize;

use crate::cron::{has, weekdays};
use crate::{ScheduleError, from_jiff, to_jiff, zone};

/// Largest calendar, bytes of JSON.
const CALENDAR_BYTES_MAX: usize = 64 * 1024;
/// A search for an open time passes at most this many closed days and blackouts.
const CLOSED_MAX: usize = 1_000;
const DAY_MINUTES: i16 = 24 * 60;

/// A calendar as written. All parts are optional.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Written {
    /// The time zone of the calendar; by default that of the schedule.
    zone: Option<String>,
    /// Working days, such as `mon-fri`.
    days: Option<String>,
    /// Working hours, such as `08:00-17:30`.
    hours: Option<String>,
    /// Dates such as `2026-12-24`, or `12-25` for every year.
    #[serde(default)]
    holidays: Vec<String>,
    #[serde(default)]
    blackouts: Vec<WrittenBlackout>,
}

/// A closed time. Without an offset, times are in the calendar's zone. A date without a time means the whole day.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenBlackout {
    from: String,
    to: String,
}

/// The days and hours on which a schedule starts jobs.
#[derive(Clone, Debug)]
pub struct Calendar {
    zone: TimeZone,
    /// Bits of the working days; bit 0 is Sunday.
    days: u64,
    /// Working hours: the first minute, and the minute after the last. At night, `closes` is before `opens`.
    opens: i16,
    closes: i16,
    holidays: BTreeSet<Date>,
    /// Month and day.
    yearly_holidays: BTreeSet<(i8, i8)>,
    /// Start and end.
    blackouts: Vec<(jiff::Timestamp, jiff::Timestamp)>,
}

impl Calendar {
    /// Reads a calendar whose default zone is UTC.
    ///
    /// # Errors
    /// If it is not valid.
    pub fn from_json(json: &str) -> Result<Self, ScheduleError> {
        Self::parse(json, &TimeZone::UTC)
    }

    /// Reads a calendar whose default zone is `zone`.
    pub(crate) fn parse(json: &str, zone: &TimeZone) -> Result<Self, ScheduleError> {
        if json.len() > CALENDAR_BYTES_MAX {
            return Err(ScheduleError(format!("a calendar has at most {CALENDAR_BYTES_MAX} bytes")));
        }
        let written: Written =
            serde_json::from_str(json).map_err(|error| ScheduleError(format!("the calendar is not valid: {error}")))?;
        let zone = written.zone.as_deref().map_or_else(|| Ok(zone.clone()), zone::find)?;
        let (opens, closes) = written.hours.as_deref().map_or(Ok((0, DAY_MINUTES)), read_hours)?;
        let mut calendar = Self {
            days: written.days.as_deref().map_or(Ok(u64::MAX), weekdays)?,
            opens,
            closes,
            holidays: BTreeSet::new(),
            yearly_holidays: BTreeSet::new(),
            blackouts: Vec::with_capacity(written.blackouts.len()),
            zone,
        };
        for holiday in &written.holidays {
            calendar.add_holiday(holiday)?;
        }
        for WrittenBlackout { from, to } in &written.blackouts {
            let (start, end) = (calendar.instant(from, false)?, calendar.instant(to, true)?);
            if start >= end {
                return Err(ScheduleError(format!("the blackout from `{from}` ends before it starts, at `{to}`")));
            }
            calendar.blackouts.push((start, end));
        }
        Ok(calendar)
    }

    fn add_holiday(&mut self, text: &str) -> Result<(), ScheduleError> {
        if let Ok(date) = text.parse::<Date>() {
            self.holidays.insert(date);
            return Ok(());
        }
        // 2024 has a 29 February.
        let yearly = format!("2024-{text}").parse::<Date>().map_err(|_| {
            ScheduleError(format!("`{text}` is not a holiday such as 2026-12-24, or 12-25 for every year"))
        })?;
        self.yearly_holidays.insert((yearly.month(), yearly.day()));
        Ok(())
    }

    /// The time that `text` means as the start or the end of a blackout.
    fn instant(&self, text: &str, is_end: bool) -> Result<jiff::Timestamp, ScheduleError> {
        let wrong = || ScheduleError(format!("`{text}` is not a time such as 2026-12-24T18:00 or 2026-12-24"));
        if let Ok(instant) = text.parse::<jiff::Timestamp>() {
            return Ok(instant);
        }
        let local: DateTime = text.parse().map_err(|_| wrong())?;
        let is_whole_day = is_end && !text.contains(':');
        let local = if is_whole_day { local.tomorrow().map_err(|_| wrong())? } else { local };
        Ok(local.to_zoned_datetime(self.zone.clone()).map_err(|_| wrong())?.timestamp())
    }

    /// Whether its hours pass midnight.
    pub fn is_at_night(&self) -> bool {
        self.closes < self.opens
    }

    fn is_working_day(&self, date: Date) -> bool {
        has(self.days, date.weekday().to_sunday_zero_offset())
            && !self.holidays.contains(&date)
            && !self.yearly_holidays.contains(&(date.month(), date.day()))
    }

    /// `from` if the calendar is open then, or else the next time at which it opens. `None` if it stays closed for more
    /// than 1,000 days and blackouts.
    pub fn next_open(&self, from: Timestamp) -> Option<Timestamp> {
        let mut at = to_jiff(from)?;
        for _ in 0..CLOSED_MAX {
            if let Some((_, end)) = self.blackouts.iter().find(|(start, end)| (*start..*end).contains(&at)) {
                at = *end;
                continue;
            }
            let local = self.zone.to_datetime(at);
            let minute = i16::from(local.hour()) * 60 + i16::from(local.minute());
            let is_at_night = self.is_at_night();
            // A night belongs to the day on which it begins.
            if is_at_night && minute < self.closes && self.is_working_day(local.date().yesterday().ok()?) {
                return from_jiff(at);
            }
            let opening = if !self.is_working_day(local.date()) || !is_at_night && minute >= self.closes {
                self.opening(local.date().tomorrow().ok()?)?
            } else if minute < self.opens {
                self.opening(local.date())?
            } else {
                return from_jiff(at);
            };
            // In a repeated hour, the first opening may have passed.
            let next_minute = jiff::Timestamp::from_second(at.as_second() + 60 - i64::from(local.second())).ok()?;
            at = opening.max(next_minute);
        }
        None
    }

    /// The time at which working hours start on `date`.
    fn opening(&self, date: Date) -> Option<jiff::Timestamp> {
        let (hour, minute) = (i8::try_from(self.opens / 60).ok()?, i8::try_from(self.opens % 60).ok()?);
        Some(date.at(hour, minute, 0, 0).to_zoned_datetime(self.zone.clone()).ok()?.timestamp())
    }
}

/// Reads `08:00-17:30` as minutes of the day.
fn read_hours(text: &str) -> Result<(i16, i16), ScheduleError> {
    let minute_of_day = |text: &str| {
        let (hour, minute) = text.trim().split_once(':')?;
        let (hour, minute) = (hour.parse::<i16>().ok()?, minute.parse::<i16>().ok()?);
        let is_valid = (0..=24).contains(&hour) && (0..60).contains(&minute);
        is_valid.then(|| hour * 60 + minute).filter(|minute| *minute <= DAY_MINUTES)
    };
    let hours = text.split_once('-').and_then(|(opens, closes)| Some((minute_of_day(opens)?, minute_of_day(closes)?)));
    hours
        .filter(|(opens, closes)| opens != closes && *opens < DAY_MINUTES)
        .ok_or_else(|| ScheduleError(format!("`{text}` is not working hours such as 08:00-17:30")))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALENDAR: &str = r#"{"zone": "Europe/Berlin", "days": "mon-fri", "hours": "08:00-17:30",
        "holidays": ["2026-12-24", "12-25"], "blackouts": [{"from": "2026-12-28", "to": "2026-12-29"}]}"#;

    fn time(text: &str) -> Timestamp {
        from_jiff(text.parse().expect(text)).expect(text)
    }

    #[test]
    fn night_belongs_to_the_day_on_which_it_begins() {
        let calendar = Calendar::from_json(r#"{"days": "fri", "hours": "22:00-06:00"}"#).unwrap();
        let at = |time: &str| from_jiff(format!("2026-12-{time}:00Z").parse().unwrap());
        for (from, open) in
            [("11T05:00", "11T22:00"), ("11T23:00", "11T23:00"), ("12T05:59", "12T05:59"), ("12T06:00", "18T22:00")]
        {
            assert_eq!(calendar.next_open(at(from).unwrap()), at(open), "{from}");
        }
    }

    #[test]
    fn closed_times_lead_to_the_next_opening() {
        let calendar = Calendar::parse(CALENDAR, &TimeZone::UTC).unwrap();
        for (from, open) in [
            ("2026-12-23T08:00:00+01:00", "2026-12-23T08:00:00+01:00"),
            ("2026-12-23T17:29:59+01:00", "2026-12-23T17:29:59+01:00"),
            ("2026-12-22T20:00:00+01:00", "2026-12-23T08:00:00+01:00"),
            ("2026-12-23T03:00:00+01:00", "2026-12-23T08:00:00+01:00"),
            ("2026-12-23T07:59:11.316+01:00", "2026-12-23T08:00:00+01:00"),
            // Two holidays, a weekend and a blackout of two days.
            ("2026-12-23T17:30:00+01:00", "2026-12-30T08:00:00+01:00"),
        ] {
            assert_eq!(calendar.next_open(time(from)), Some(time(open)), "{from}");
        }
        let sundays =
            Calendar::parse(r#"{"days": "sun", "holidays": ["12-25"], "hours": "00:00-00:01"}"#, &TimeZone::UTC);
        assert_eq!(sundays.unwrap().next_open(time("2033-12-25T00:00:00Z")), Some(time("2034-01-01T00:00:00Z")));
    }

    #[test]
    fn invalid_calendars_are_refused_with_an_example() {
        for (json, part) in [
            ("[", "not valid"),
            (r#"{"day": "mon"}"#, "unknown field `day`"),
            (r#"{"days": "mo"}"#, "`MON-FRI`"),
            (r#"{"hours": "08:00-08:00"}"#, "08:00-17:30"),
            (r#"{"hours": "8-17"}"#, "08:00-17:30"),
            (r#"{"holidays": ["24.12."]}"#, "2026-12-24"),
            (r#"{"blackouts": [{"from": "soon", "to": "2026-01-01"}]}"#, "`soon` is not a time"),
            (r#"{"blackouts": [{"from": "2026-01-02", "to": "2026-01-01"}]}"#, "ends before it starts"),
            (r#"{"zone": "Nowhere"}"#, "Europe/Berlin"),
        ] {
            let error = Calendar::parse(json, &TimeZone::UTC).expect_err(json).to_string();
            assert!(error.contains(part), "{json}: {error}");
        }
    }
}
