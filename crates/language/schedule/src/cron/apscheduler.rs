//! Translates expressions of `APScheduler` 3, the scheduler of `CasareRPA`.
//!
//! There, weekday 0 is Monday, a day must match both day fields, `last` is the last day of the month, and whatever follows
//! a name or a range of names is ignored. A translation uses only syntax that every release reads.

use super::{Cron, DAY, Field, WEEKDAY, fields, has, weekday_name};

/// The weekday field of `APScheduler`.
const FROM_MONDAY: Field = Field {
    most: 6,
    names: &["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"],
    ..WEEKDAY
};
const WHOLE_WEEK: u64 = 0b111_1111;
/// The bits of the days 1 to 31.
const WHOLE_MONTH: u64 = 0xFFFF_FFFE;

/// The settings of a schedule that runs on the same days as an expression of `APScheduler`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Translation {
    /// The cron expression.
    pub cron: String,
    /// A calendar as JSON, if no expression can require both the days and the weekdays.
    pub calendar: Option<String>,
}

impl Translation {
    /// The settings as flags of `fleetctl schedule`. Valid expressions have no quotes.
    pub fn flags(&self) -> String {
        let calendar = self.calendar.as_ref().map(|calendar| format!(" --calendar '{calendar}'"));
        format!("--cron '{}'{}", self.cron, calendar.unwrap_or_default())
    }
}

/// Translates `expression`. `None` if Fleet reads the same days in it, or if `APScheduler` cannot read its days.
pub fn from_apscheduler(expression: &str) -> Option<Translation> {
    let [second, minute, hour, written_day, written_month, written_weekday] = fields(expression).ok()?;
    let day = written_day.to_ascii_lowercase().replace("last", "L");
    let (month, weekdays) = (without_ignored(written_month), weekdays(&without_ignored(written_weekday))?);
    let is_day_known = |part: &str| part == "L" || DAY.part(part).is_ok();
    let requires_both = day.starts_with('*') || written_weekday.starts_with('*');
    let is_same = requires_both
        && (day.as_str(), month.as_str()) == (written_day, written_month)
        && WEEKDAY.list(written_weekday) == Ok(weekdays);
    if is_same || !day.split(',').all(is_day_known) {
        return None;
    }
    let (day, weekday, calendar) = if weekdays == WHOLE_WEEK {
        (day.as_str(), "*".to_owned(), None)
    } else if day.starts_with('*') {
        (day.as_str(), names(weekdays), None)
    } else if let Some(numbered) = numbered(&day, weekdays) {
        ("*", numbered, None)
    } else {
        (day.as_str(), "*".to_owned(), Some(serde_json::json!({ "days": names(weekdays) }).to_string()))
    };
    let second = if second == "0" { String::new() } else { format!("{second} ") };
    let cron = format!("{second}{minute} {hour} {day} {month} {weekday}");
    Cron::parse(&cron).is_ok().then_some(Translation { cron, calendar })
}

/// `field` without the text after its names, such as the step in `mon-fri/2`.
fn without_ignored(field: &str) -> String {
    let letters = |text: &str| text.bytes().take_while(u8::is_ascii_alphabetic).count();
    let parts = field.split(',').map(|part| match letters(part) {
        0 => part,
        first => match part[first..].strip_prefix('-').map_or(0, letters) {
            0 => &part[..first],
            last => &part[..first + 1 + last],
        },
    });
    parts.collect::<Vec<_>>().join(",")
}

/// The weekdays in `field` as bits, where bit 0 is Sunday. `None` if `APScheduler` refuses the field.
fn weekdays(field: &str) -> Option<u64> {
    let descends = |part: &str| {
        let range = part.split('/').next().and_then(|range| range.split_once('-'));
        range.is_some_and(|(low, high)| FROM_MONDAY.value(part, low).ok() > FROM_MONDAY.value(part, high).ok())
    };
    let bits = FROM_MONDAY.list(field).ok().filter(|_| !field.split(',').any(descends))?;
    Some(((bits << 1) | (bits >> 6)) & WHOLE_WEEK)
}

/// The names of `weekdays`, from Monday on.
fn each_name(weekdays: u64) -> impl Iterator<Item = String> {
    [1_usize, 2, 3, 4, 5, 6, 0].into_iter().filter(move |day| (weekdays >> day) & 1 == 1).map(weekday_name)
}

/// `weekdays` as a field.
fn names(weekdays: u64) -> String {
    each_name(weekdays).collect::<Vec<_>>().join(",")
}

/// A weekday field such as `MON#1` that includes the day field `day`, if that consists of whole weeks such as `1-7`.
fn numbered(day: &str, weekdays: u64) -> Option<String> {
    let days = DAY.list(day).ok()?;
    if days == WHOLE_MONTH {
        return Some(names(weekdays));
    }
    let weeks: Vec<i8> = (0..5).filter(|week| has(days, week * 7 + 1)).collect();
    let covered = weeks.iter().fold(0, |bits, week| bits | (WHOLE_WEEK << (week * 7 + 1))) & WHOLE_MONTH;
    let parts = weeks.iter().flat_map(|week| each_name(weekdays).map(move |name| format!("{name}#{}", week + 1)));
    (covered == days).then(|| parts.collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_days_are_translated() {
        for (expression, flags) in [
            ("0 9 * * 1", "--cron '0 9 * * TUE'"),
            ("0 9 * * 0-4", "--cron '0 9 * * MON,TUE,WED,THU,FRI'"),
            ("30 0 9 */2 * */3", "--cron '30 0 9 */2 * MON,THU,SUN'"),
            ("0 9 1-7 * mon", "--cron '0 9 * * MON#1'"),
            ("0 9 8-14,29-31 * 5,6", "--cron '0 9 * * SAT#2,SUN#2,SAT#5,SUN#5'"),
            ("0 9 1-31 * mon", "--cron '0 9 * * MON'"),
            ("0 9 13 * fri", r#"--cron '0 9 13 * *' --calendar '{"days":"FRI"}'"#),
            ("0 9 1 * 0-6", "--cron '0 9 1 * *'"),
            ("0 9 Last * *", "--cron '0 9 L * *'"),
            ("0 9 * jan-jun/2 mon#1", "--cron '0 9 * jan-jun MON'"),
        ] {
            assert_eq!(from_apscheduler(expression).map(|one| one.flags()).as_deref(), Some(flags), "{expression}");
        }
    }

    #[test]
    fn same_and_unreadable_days_are_not_translated() {
        let same = ["0 9 * * *", "0 9 * * mon-fri", "0 9 1,15 * *", "0 9 */2 * SUN", "0 9 * * 0-6"];
        let unreadable = ["0 9 * * 7", "0 9 * * 6-0", "0 9 L * 1", "0 9 ? * 1", "0 9 * * 5L", "@weekdays", "é", ""];
        for expression in same.into_iter().chain(unreadable).chain(["0 25 * * 1", "0' 9 * * 1", "0 9 * é 1"]) {
            assert_eq!(from_apscheduler(expression), None, "{expression}");
        }
    }
}
