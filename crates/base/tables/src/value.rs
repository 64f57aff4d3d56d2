//! Converts the values of cells to JSON. Dates and times become ISO 8601 text.

use calamine::{Data, ExcelDateTime};
use jiff::SignedDuration;
use jiff::civil::Time;
use serde_json::{Value, json};

/// Spreadsheet programs keep 15 digits of a number.
pub const INTEGER_MAX: u64 = 999_999_999_999_999;
/// A cell holds a time as a number of days.
pub const DAY_SECONDS: f64 = 86_400.0;

/// The value of a cell.
pub(crate) fn to_json(data: Data) -> Value {
    match data {
        Data::Empty => Value::Null,
        Data::Bool(flag) => flag.into(),
        Data::Int(number) => number.into(),
        Data::Float(number) if number.fract() == 0.0 && number.abs() <= INTEGER_MAX as f64 => (number as i64).into(),
        Data::Float(number) => json!(number),
        Data::String(text) => text.into(),
        Data::Error(error) => error.to_string().into(),
        Data::DateTime(time) => serial_text(&time).into(),
        Data::DateTimeIso(text) => text.trim_end_matches("T00:00:00").into(),
        Data::DurationIso(text) => text.parse().map_or(text, |span: SignedDuration| clock(span.as_secs_f64())).into(),
    }
}

fn serial_text(time: &ExcelDateTime) -> String {
    if time.is_duration() || time.as_f64() < 1.0 {
        return clock(time.as_f64() * DAY_SECONDS);
    }
    let (year, month, day, hour, minute, second, milli) = time.to_ymd_hms_milli();
    let Ok(day) = jiff::civil::Date::new(year as i16, month as i8, day as i8) else { return time.as_f64().to_string() };
    // LibreOffice saves 15 digits, so 08:00:00 may arrive as 07:59:59.999.
    let seconds = i64::from(hour) * 3600 + i64::from(minute) * 60 + i64::from(second) + i64::from(milli >= 500);
    let time = day.to_datetime(Time::midnight()).saturating_add(SignedDuration::from_secs(seconds));
    time.to_string().trim_end_matches("T00:00:00").to_owned()
}

/// A time of day or a duration, such as `36:30:00`.
fn clock(seconds: f64) -> String {
    let (sign, seconds) = (if seconds < 0.0 { "-" } else { "" }, seconds.abs().round() as u64);
    format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}
