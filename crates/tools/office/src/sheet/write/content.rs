//! Converts JSON to the values of cells. Dates and times are ISO 8601 text in JSON.

use fleet_tables::value::{DAY_SECONDS, INTEGER_MAX};
use jiff::civil::{DateTime, Time, date};
use serde_json::Value;

use super::syntax;
use crate::ooxml::xml::check_characters;

const TEXT_CHARACTERS_MAX: usize = 32_767;

/// What a workflow writes to a cell.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Content {
    Blank,
    Bool(bool),
    Number(f64),
    Text(String),
    Date(DateTime),
    /// Without the first `=`.
    Formula(String),
}

impl Content {
    pub(super) fn new(value: Value) -> Result<Self, String> {
        if let Some(text) = tagged(&value, "formula") {
            return match text.trim().trim_start_matches('=') {
                "" => Err("the formula is empty".to_owned()),
                text => syntax::check(text).and_then(|()| checked(text.to_owned())).map(Self::Formula),
            };
        }
        if let Some(text) = tagged(&value, "date") {
            return parse_date(text).map(Self::Date).ok_or(format!("`{text}` is not a date such as 2025-03-31"));
        }
        match value {
            Value::Null => Ok(Self::Blank),
            Value::Bool(flag) => Ok(Self::Bool(flag)),
            Value::Number(number) => Ok(match number.as_f64() {
                Some(float) if number.is_f64() || float.abs() <= INTEGER_MAX as f64 => Self::Number(float),
                _ => Self::Text(number.to_string()),
            }),
            Value::String(text) => checked(text).map(Self::Text),
            other => checked(other.to_string()).map(Self::Text),
        }
    }
}

/// The text in `value`, if that is an object with only the key `tag`.
pub(super) fn tagged<'a>(value: &'a Value, tag: &str) -> Option<&'a str> {
    value.as_object().filter(|members| members.len() == 1)?.get(tag)?.as_str()
}

/// Reads `2025-03-31` or `2025-03-31T08:00:00`. Cells have no time zone, so an offset is ignored.
pub(super) fn parse_date(text: &str) -> Option<DateTime> {
    // Earlier days differ between programs, because Excel takes 1900 for a leap year.
    let is_usable = |time: &DateTime| text.get(4..5) == Some("-") && time.date() >= date(1900, 3, 1);
    text.trim_end_matches('Z').parse().ok().filter(is_usable)
}

/// Reads a time of day or a duration, such as `08:30` or `36:30:00`, as a number of days.
pub(super) fn parse_clock(text: &str) -> Option<f64> {
    let number = |digits: &str| digits.parse::<u32>().ok().filter(|_| !digits.starts_with('+')).map(f64::from);
    let below_sixty = |digits: &str| number(digits).filter(|count| digits.len() == 2 && *count < 60.0);
    let (hours, rest) = text.split_once(':')?;
    let (minutes, seconds) = rest.split_once(':').unwrap_or((rest, "00"));
    Some((number(hours)? * 3600.0 + below_sixty(minutes)? * 60.0 + below_sixty(seconds)?) / DAY_SECONDS)
}

/// The number that a cell holds for `time`.
pub(super) fn serial(time: DateTime, is_1904: bool) -> f64 {
    let epoch = if is_1904 { date(1904, 1, 1) } else { date(1899, 12, 30) };
    time.duration_since(epoch.to_datetime(Time::midnight())).as_secs_f64() / DAY_SECONDS
}

/// Spreadsheet programs reject a whole file for one such cell.
pub(super) fn checked(text: String) -> Result<String, String> {
    if text.encode_utf16().count() > TEXT_CHARACTERS_MAX {
        return Err(format!("the text has more than {TEXT_CHARACTERS_MAX} characters"));
    }
    check_characters(&text).map(|()| text)
}
