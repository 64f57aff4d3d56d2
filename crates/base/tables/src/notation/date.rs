//! Reads dates as people of any country write them.

use std::str::FromStr;

use jiff::civil::{Date, Time};

/// The spellings with the English name of a month.
const WORDED: [&str; 6] = ["%d %b %Y", "%d %B %Y", "%d-%b-%Y", "%b %d, %Y", "%B %d, %Y", "%b %d %Y"];
/// The spellings of a time after a date.
const TIMES: [&str; 4] = ["%H:%M:%S%.f", "%H:%M", "%I:%M:%S %p", "%I:%M %p"];

/// What comes first in a date such as `04/03/2025`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DateOrder {
    /// It is 4 March.
    DayFirst,
    /// It is 3 April.
    MonthFirst,
}

/// Why text does not become a date.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It has no day, month and year with four digits.
    NoDate,
    /// It is one of these two.
    Ambiguous(Date, Date),
}

impl FromStr for DateOrder {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "dmy" => Ok(Self::DayFirst),
            "mdy" => Ok(Self::MonthFirst),
            _ => Err("use `dmy` or `mdy`"),
        }
    }
}

/// The date in `text`, whose `order` may be known.
///
/// # Errors
/// If it has no reading, or two.
pub fn parse(text: &str, order: Option<DateOrder>) -> Result<Date, Fault> {
    let date = text.trim();
    if date.contains(char::is_alphabetic) {
        let worded = WORDED.iter().find_map(|format| Date::strptime(format, date).ok());
        return worded.filter(|date| date.year() >= 1000).ok_or(Fault::NoDate);
    }

    let parts: Vec<&str> = date.split(['.', '/', '-']).map(str::trim).collect();
    let day_first = || civil(parts[2], parts[1], parts[0]);
    let month_first = || civil(parts[2], parts[0], parts[1]);
    let readings = match order {
        _ if date.len() == 8 && date.is_ascii() && parts.len() == 1 && ["19", "20"].contains(&&date[..2]) => {
            [civil(&date[..4], &date[4..6], &date[6..]), None]
        }
        _ if parts.len() != 3 => [None, None],
        _ if parts[0].len() == 4 => [civil(parts[0], parts[1], parts[2]), None],
        Some(DateOrder::MonthFirst) => [month_first(), None],
        Some(DateOrder::DayFirst) => [day_first(), None],
        None if date.contains('.') => [day_first(), None],
        None => [day_first(), month_first()],
    };

    match readings {
        [Some(one), Some(other)] if one != other => Err(Fault::Ambiguous(one, other)),
        [Some(date), _] | [_, Some(date)] => Ok(date),
        [None, None] => Err(Fault::NoDate),
    }
}

/// The date and the time in a text such as `3/14/2025 2:05 PM`. Any other text is all date.
pub fn split_time(text: &str) -> (&str, Option<Time>) {
    let split = || {
        let start = text[..text.find(':')?].rfind(' ')?;
        let time = TIMES.iter().find_map(|format| Time::strptime(format, text[start..].trim()).ok())?;
        Some((text[..start].trim_end_matches([' ', ',']), Some(time)))
    };
    split().unwrap_or((text, None))
}

/// A year with two digits has no certain century.
fn civil(year: &str, month: &str, day: &str) -> Option<Date> {
    let is_plain = year.len() == 4 && [year, month, day].concat().bytes().all(|byte| byte.is_ascii_digit());
    Date::new(year.parse().ok().filter(|_| is_plain)?, month.parse().ok()?, day.parse().ok()?).ok()
}
