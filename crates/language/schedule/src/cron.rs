//! Cron expressions: five fields, six with seconds first, seven with a year of `*`, or an alias such as `@daily`.
//!
//! A [`Cron`] matches local times; `zoned` adds the time zone. As in other programs, a day must match both day fields if one
//! of them begins with `*` or is `?`, and one of them otherwise.

pub(crate) mod apscheduler;
pub(crate) mod quartz;

use jiff::civil::{Date, DateTime, Time, time};

use crate::ScheduleError;

/// Longest expression, bytes. All values of all fields fit.
const EXPRESSION_BYTES_MAX: usize = 1_000;
/// A search ends after this many years. The rarest valid day, 29 February on a certain weekday, returns within 40 years.
const YEARS_MAX: i16 = 40;

/// Names for expressions.
const ALIASES: [(&str, &str); 18] = [
    ("yearly", "0 0 1 1 *"),
    ("annually", "0 0 1 1 *"),
    ("monthly", "0 0 1 * *"),
    ("weekly", "0 0 * * 0"),
    ("daily", "0 0 * * *"),
    ("midnight", "0 0 * * *"),
    ("hourly", "0 * * * *"),
    ("every_minute", "* * * * *"),
    ("every_5_minutes", "*/5 * * * *"),
    ("every_10_minutes", "*/10 * * * *"),
    ("every_15_minutes", "*/15 * * * *"),
    ("every_30_minutes", "*/30 * * * *"),
    ("business_hours", "0 9-17 * * 1-5"),
    ("weekdays", "0 9 * * 1-5"),
    ("weekends", "0 9 * * 0,6"),
    ("end_of_month", "0 0 L * *"),
    ("first_monday", "0 0 * * 1#1"),
    ("last_friday", "0 17 * * 5L"),
];

/// A field of an expression.
struct Field {
    name: &'static str,
    least: u32,
    most: u32,
    /// Number of different values. Less than `most - least + 1` for weekdays, because 0 and 7 are Sunday.
    count: u32,
    /// Names of the values from `least` on. The first three letters are enough.
    names: &'static [&'static str],
    example: &'static str,
}

const SECOND: Field = Field { name: "second", least: 0, most: 59, count: 60, names: &[], example: "*/10" };
const MINUTE: Field = Field { name: "minute", least: 0, most: 59, count: 60, names: &[], example: "*/15" };
const HOUR: Field = Field { name: "hour", least: 0, most: 23, count: 24, names: &[], example: "9-17" };
const DAY: Field = Field { name: "day", least: 1, most: 31, count: 31, names: &[], example: "1,15,L" };
const MONTH: Field = Field {
    name: "month",
    least: 1,
    most: 12,
    count: 12,
    names: &[
        "january",
        "february",
        "march",
        "april",
        "may",
        "june",
        "july",
        "august",
        "september",
        "october",
        "november",
        "december",
    ],
    example: "JAN-JUN",
};
const WEEKDAY: Field = Field {
    name: "weekday",
    least: 0,
    most: 7,
    count: 7,
    names: &["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"],
    example: "MON-FRI",
};

impl Field {
    fn error(&self, part: &str, problem: &str) -> ScheduleError {
        let Self { name, example, .. } = self;
        ScheduleError(format!("`{part}` in the {name} field {problem}; a correct value is `{example}`"))
    }

    /// The values of a list, as bits.
    fn list(&self, text: &str) -> Result<u64, ScheduleError> {
        text.split(',').try_fold(0, |bits, part| Ok(bits | self.part(part)?))
    }

    /// The values of `*`, `5` or `1-5`, each with an optional step, as bits.
    fn part(&self, part: &str) -> Result<u64, ScheduleError> {
        let (range, step) = match part.split_once('/') {
            Some((range, step)) => (range, Some(self.step(part, step)?)),
            None => (part, None),
        };
        let end = self.least + self.count - 1;
        let (low, high) = if range == "*" {
            (self.least, end)
        } else if let Some((low, high)) = range.split_once('-') {
            (self.value(part, low)?, self.value(part, high)?)
        } else {
            let value = self.value(part, range)?;
            // `5/15` counts from 5 to the end of the field.
            (value, if step.is_some() { end.max(value) } else { value })
        };
        // `FRI-MON` and `22-2` continue at the start of the field.
        let length = if low <= high { high - low } else { high + self.count - low };
        let values = (0..=length).step_by(step.unwrap_or(1));
        Ok(values.fold(0, |bits, offset| bits | (1_u64 << (self.least + (low - self.least + offset) % self.count))))
    }

    fn step(&self, part: &str, text: &str) -> Result<usize, ScheduleError> {
        let most = self.count as usize;
        let step = text.parse::<usize>().ok().filter(|step| (1..=most).contains(step));
        step.ok_or_else(|| self.error(part, &format!("has a step that is not 1 to {most}")))
    }

    /// A number or a name.
    fn value(&self, part: &str, text: &str) -> Result<u32, ScheduleError> {
        let lower = text.to_ascii_lowercase();
        let named = (self.least..).zip(self.names).find(|(_, name)| lower.len() >= 3 && name.starts_with(&lower));
        let number = || text.parse::<u32>().ok().filter(|value| (self.least..=self.most).contains(value));
        named.map(|(value, _)| value).or_else(number).ok_or_else(|| {
            let names = if self.names.is_empty() { "" } else { " or a name" };
            self.error(part, &format!("is not {} to {}{names}", self.least, self.most))
        })
    }
}

/// The bits of the weekdays in `text`, such as `mon-fri`; bit 0 is Sunday.
pub(crate) fn weekdays(text: &str) -> Result<u64, ScheduleError> {
    WEEKDAY.list(text)
}

/// Whether `bits` contain `value`, which is 0 to 63.
pub(crate) fn has(bits: u64, value: i8) -> bool {
    (bits >> value) & 1 == 1
}

/// The first value in `bits` from `least` on.
fn first(bits: u64, least: i8) -> Option<i8> {
    (least..60).find(|value| has(bits, *value))
}

/// The day of the month.
#[derive(Clone, Debug, Default)]
struct Days {
    listed: u64,
    /// `L` is bit 0, `L-3` is bit 3.
    before_last: u64,
    /// `LW`.
    last_workday: bool,
    /// `15W`: the nearest day from Monday to Friday in the same month.
    near: u64,
}

impl Days {
    fn parse(text: &str) -> Result<Self, ScheduleError> {
        let mut days = Self::default();
        for part in text.split(',') {
            let upper = part.to_ascii_uppercase();
            if upper == "L" {
                days.before_last |= 1;
            } else if upper == "LW" {
                days.last_workday = true;
            } else if let Some(before) = upper.strip_prefix("L-") {
                days.before_last |= 1_u64 << DAY.value(part, before)?;
            } else if let Some(day) = upper.strip_suffix('W') {
                days.near |= 1_u64 << DAY.value(part, day)?;
            } else {
                days.listed |= DAY.part(part)?;
            }
        }
        Ok(days)
    }

    fn has(&self, date: Date) -> bool {
        let (day, last) = (date.day(), date.days_in_month());
        has(self.listed, day)
            || has(self.before_last, last - day)
            || (self.last_workday && day == workday_near(date, last))
            || (1..=last).any(|near| has(self.near, near) && day == workday_near(date, near))
    }
}

/// The day from Monday to Friday that is nearest to `day`, in the month of `date`.
fn workday_near(date: Date, day: i8) -> i8 {
    let weekday = (date.weekday().to_sunday_zero_offset() + day - date.day()).rem_euclid(7);
    match weekday {
        6 if day == 1 => 3,
        6 => day - 1,
        0 if day == date.days_in_month() => day - 2,
        0 => day + 1,
        _ => day,
    }
}

/// The day of the week.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Weekdays {
    listed: u64,
    /// `5L`: the last Friday of the month.
    last: u64,
    /// `5#3`: the third Friday of the month, as bit `2 * 7 + 5`.
    numbered: u64,
}

impl Weekdays {
    fn parse(text: &str) -> Result<Self, ScheduleError> {
        let mut weekdays = Self::default();
        for part in text.split(',') {
            if let Some((weekday, number)) = part.split_once('#') {
                let number = number.parse::<u32>().ok().filter(|number| (1..=5).contains(number));
                let number = number.ok_or_else(|| WEEKDAY.error(part, "has a number that is not 1 to 5"))?;
                weekdays.numbered |= 1_u64 << ((number - 1) * 7 + WEEKDAY.value(part, weekday)? % 7);
            } else if let Some(weekday) = part.strip_suffix(['L', 'l']) {
                weekdays.last |= 1_u64 << (WEEKDAY.value(part, weekday)? % 7);
            } else {
                weekdays.listed |= WEEKDAY.part(part)?;
            }
        }
        Ok(weekdays)
    }

    fn has(&self, date: Date) -> bool {
        let weekday = date.weekday().to_sunday_zero_offset();
        let is_last = date.day() + 7 > date.days_in_month();
        has(self.listed, weekday)
            || (is_last && has(self.last, weekday))
            || has(self.numbered, (date.day() - 1) / 7 * 7 + weekday)
    }
}

/// A cron expression.
#[derive(Clone, Debug)]
pub(crate) struct Cron {
    seconds: u64,
    minutes: u64,
    hours: u64,
    days: Days,
    months: u64,
    weekdays: Weekdays,
    /// Whether a day must match both `days` and `weekdays`.
    needs_both: bool,
}

impl Cron {
    pub(crate) fn parse(text: &str) -> Result<Self, ScheduleError> {
        if text.len() > EXPRESSION_BYTES_MAX {
            return Err(ScheduleError(format!("a cron expression has at most {EXPRESSION_BYTES_MAX} bytes")));
        }
        let expression = match text.trim().strip_prefix('@') {
            Some(name) => alias(name)?,
            None => text,
        };
        let [second, minute, hour, day, month, weekday] = fields(expression)?;
        let (day, weekday) = (day_field(day), day_field(weekday));
        Ok(Self {
            seconds: SECOND.list(second)?,
            minutes: MINUTE.list(minute)?,
            hours: HOUR.list(hour)?,
            days: Days::parse(day)?,
            months: MONTH.list(month)?,
            weekdays: Weekdays::parse(weekday)?,
            needs_both: day.starts_with('*') || weekday.starts_with('*'),
        })
    }

    /// Whether it matches in every hour of a day.
    pub(crate) fn is_in_every_hour(&self) -> bool {
        self.hours.count_ones() == HOUR.count
    }

    /// The first matching local time at or after `from`, which is a whole second.
    pub(crate) fn next(&self, from: DateTime) -> Option<DateTime> {
        if let Some(time) = self.next_time(from.time()).filter(|_| self.has_date(from.date())) {
            return Some(from.date().to_datetime(time));
        }
        let first_time = self.next_time(Time::midnight())?;
        let mut date = from.date().tomorrow().ok()?;
        while date.year() <= from.year() + YEARS_MAX {
            if self.has_date(date) {
                return Some(date.to_datetime(first_time));
            }
            let last_checked = if has(self.months, date.month()) { date } else { date.last_of_month() };
            date = last_checked.tomorrow().ok()?;
        }
        None
    }

    fn has_date(&self, date: Date) -> bool {
        let (day, weekday) = (self.days.has(date), self.weekdays.has(date));
        has(self.months, date.month()) && (if self.needs_both { day && weekday } else { day || weekday })
    }

    /// The first matching time of a day at or after `from`.
    fn next_time(&self, from: Time) -> Option<Time> {
        let (hour, minute) = (from.hour(), from.minute());
        let (first_minute, first_second) = (first(self.minutes, 0)?, first(self.seconds, 0)?);
        if has(self.hours, hour) {
            if let Some(second) = first(self.seconds, from.second()).filter(|_| has(self.minutes, minute)) {
                return Some(time(hour, minute, second, 0));
            }
            if let Some(minute) = first(self.minutes, minute + 1) {
                return Some(time(hour, minute, first_second, 0));
            }
        }
        first(self.hours, hour + 1).map(|hour| time(hour, first_minute, first_second, 0))
    }
}

/// `expression` in the form to store, which every release reads: without a year of `*`.
pub fn portable_cron(expression: &str) -> String {
    match expression.split_ascii_whitespace().collect::<Vec<_>>()[..] {
        [ref fields @ .., "*"] if fields.len() == 6 => fields.join(" "),
        _ => expression.trim().to_owned(),
    }
}

/// The name of a weekday in an expression, such as `MON`; 0 is Sunday.
fn weekday_name(weekday: usize) -> String {
    WEEKDAY.names[weekday][..3].to_ascii_uppercase()
}

fn alias(name: &str) -> Result<&'static str, ScheduleError> {
    let found = ALIASES.iter().find(|(alias, _)| alias.eq_ignore_ascii_case(name));
    found.map(|(_, expression)| *expression).ok_or_else(|| {
        let known: Vec<String> = ALIASES.iter().map(|(alias, _)| format!("@{alias}")).collect();
        ScheduleError(format!("`@{name}` is not an alias for a cron expression; use one of {}", known.join(", ")))
    })
}

/// A day field; `?` means the same as `*`.
fn day_field(field: &str) -> &str {
    if field == "?" { "*" } else { field }
}

/// The six fields of an expression.
fn fields(expression: &str) -> Result<[&str; 6], ScheduleError> {
    let fields: Vec<&str> = expression.split_ascii_whitespace().collect();
    match fields[..] {
        [first, ..] if first.contains('=') => {
            Err(ScheduleError(format!("a cron expression cannot contain `{first}`; set the time zone separately")))
        }
        [minute, hour, day, month, weekday] => Ok(["0", minute, hour, day, month, weekday]),
        [_, _, "?", _, _, _] | [_, _, _, _, "?", _] => Err(ScheduleError(format!(
            "the cron expression `{expression}` ends with a year, as in AWS, but 6 fields begin with the second; put `0` in \
             front of it"
        ))),
        [second, minute, hour, day, month, weekday] | [second, minute, hour, day, month, weekday, "*"] => {
            Ok([second, minute, hour, day, month, weekday])
        }
        [_, _, _, _, _, _, year] => Err(ScheduleError(format!(
            "the cron expression `{expression}` has 7 fields, so `{year}` is the year, which must be `*`; to limit the years, \
             give the schedule a start and an end"
        ))),
        _ => Err(ScheduleError(format!(
            "the cron expression `{expression}` has {} fields; use 5 (minute, hour, day, month, weekday) as in \
             `0 9 * * MON-FRI`, or 6 with seconds first",
            fields.len()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first `count` matches after the start of 2026.
    fn matches(expression: &str, count: usize) -> Vec<String> {
        let cron = Cron::parse(expression).expect(expression);
        let mut from: DateTime = "2026-01-01T00:00:00".parse().unwrap();
        let mut found = Vec::new();
        while let Some(next) = cron.next(from).filter(|_| found.len() < count) {
            found.push(next.strftime("%a %m-%d %H:%M:%S").to_string());
            from = next.checked_add(jiff::SignedDuration::from_secs(1)).unwrap();
        }
        found
    }

    #[test]
    fn expressions_match_the_documented_times() {
        for (expression, expected) in [
            ("30 9 * * *", ["Thu 01-01 09:30:00", "Fri 01-02 09:30:00"]),
            ("*/20 0 9 * * *", ["Thu 01-01 09:00:00", "Thu 01-01 09:00:20"]),
            ("0 5/20 0 * * ?", ["Thu 01-01 00:05:00", "Thu 01-01 00:25:00"]),
            ("0 0 12 ? * MON-FRI *", ["Thu 01-01 12:00:00", "Fri 01-02 12:00:00"]),
            ("0 0 L * *", ["Sat 01-31 00:00:00", "Sat 02-28 00:00:00"]),
            ("0 0 L-3 * *", ["Wed 01-28 00:00:00", "Wed 02-25 00:00:00"]),
            ("0 0 LW * *", ["Fri 01-30 00:00:00", "Fri 02-27 00:00:00"]),
            ("0 0 L 12 *", ["Thu 12-31 00:00:00", "Fri 12-31 00:00:00"]),
            ("0 0 15W 2,3 ?", ["Mon 02-16 00:00:00", "Mon 03-16 00:00:00"]),
            ("0 0 1W 8,11 *", ["Mon 08-03 00:00:00", "Mon 11-02 00:00:00"]),
            ("0 0 31W 1,5 *", ["Fri 01-30 00:00:00", "Fri 05-29 00:00:00"]),
            ("0 0 ? * FRI#3", ["Fri 01-16 00:00:00", "Fri 02-20 00:00:00"]),
            ("0 0 * 12 5L", ["Fri 12-25 00:00:00", "Fri 12-31 00:00:00"]),
            ("0 22-1/2 * * *", ["Thu 01-01 00:00:00", "Thu 01-01 22:00:00"]),
            ("0 0 * * fri-sun", ["Fri 01-02 00:00:00", "Sat 01-03 00:00:00"]),
            ("0 0 * * 7", ["Sun 01-04 00:00:00", "Sun 01-11 00:00:00"]),
            ("0 0 13 * FRI", ["Fri 01-02 00:00:00", "Fri 01-09 00:00:00"]),
            ("0 0 */13 * FRI", ["Fri 02-27 00:00:00", "Fri 03-27 00:00:00"]),
            ("0 0 29 FEB *", ["Tue 02-29 00:00:00", "Sun 02-29 00:00:00"]),
            ("@business_hours", ["Thu 01-01 09:00:00", "Thu 01-01 10:00:00"]),
            ("@End_of_month", ["Sat 01-31 00:00:00", "Sat 02-28 00:00:00"]),
            ("@first_monday", ["Mon 01-05 00:00:00", "Mon 02-02 00:00:00"]),
            ("@last_friday", ["Fri 01-30 17:00:00", "Fri 02-27 17:00:00"]),
        ] {
            assert_eq!(matches(expression, 2), expected, "{expression}");
        }
        assert!(ALIASES.iter().all(|(alias, _)| matches(&format!("@{alias}"), 2).len() == 2));
    }

    #[test]
    fn stored_expression_has_no_year() {
        assert_eq!(portable_cron(" 0 0 12 ? *\tMON-FRI * "), "0 0 12 ? * MON-FRI");
        for kept in ["0  9 * * *", "0 0 9 * * *", "0 0 9 * * ? 2027", "0 0 9 * * * * *", "@daily"] {
            assert_eq!(portable_cron(&format!(" {kept}\n")), kept);
        }
    }

    #[test]
    fn impossible_date_ends_the_search() {
        assert_eq!(matches("0 0 30 2 *", 1), [""; 0]);
        assert_eq!(matches("0 0 31 4,6,9,11 *", 1), [""; 0]);
    }

    #[test]
    fn errors_name_the_field_and_an_example() {
        for (expression, parts) in [
            ("60 * * * *", ["`60` in the minute field is not 0 to 59", "`*/15`"]),
            ("* 24 * * *", ["`24` in the hour field", "`9-17`"]),
            ("* * 0 * *", ["`0` in the day field is not 1 to 31", "`1,15,L`"]),
            ("* * * foo *", ["`foo` in the month field is not 1 to 12 or a name", "`JAN-JUN`"]),
            ("* * * * 1#6", ["`1#6` in the weekday field has a number", "`MON-FRI`"]),
            ("*/90 * * * *", ["`*/90` in the minute field has a step", "1 to 60"]),
            ("70 0 9 * * *", ["`70` in the second field", "`*/10`"]),
            ("0 9 * *", ["has 4 fields", "`0 9 * * MON-FRI`"]),
            ("0 0 9 * * ? 2027", ["`2027` is the year", "a start and an end"]),
            ("0 12 ? * MON-FRI *", ["as in AWS", "put `0` in front"]),
            ("0 10 * * ? *", ["as in AWS", "put `0` in front"]),
            ("0 0 9 * * * * *", ["has 8 fields", "use 5"]),
            ("", ["has 0 fields", "use 5"]),
            ("CRON_TZ=Europe/Berlin 0 9 * * *", ["time zone", "separately"]),
            ("@often", ["`@often` is not an alias", "@daily"]),
            ("1,,2 * * * *", ["`` in the minute field", "`*/15`"]),
        ] {
            let error = Cron::parse(expression).expect_err(expression).to_string();
            assert!(parts.iter().all(|part| error.contains(part)), "{expression}: {error}");
        }
    }
}
