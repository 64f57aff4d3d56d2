//! Durations: an object with units, a text such as `PT5M` or `5 min`, or an expression that gives such a text.
//!
//! Years and months are calendar units in UTC, counted from the start of the duration. A day is 24 hours and a week is
//! seven days. A fraction of a year is converted to months, and a fraction of a month to days at 30 days per month.

use fleet_semantics::Semantics;

use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Form, Place, Reader};
use super::value::{integer, is_evaluated, text};
use crate::source::Content;

/// A duration as written by the author.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Duration {
    /// A fixed duration.
    Fixed(Length),
    /// An expression in `${ }` that gives a text.
    Expression(String),
}

/// A length of time. Months are separate because their lengths differ.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Length {
    /// Calendar months.
    pub months: u32,
    /// Milliseconds in addition to the months.
    pub milliseconds: u64,
}

/// Why a text is no [`Length`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LengthError {
    /// This text must have the standard form, and does not.
    #[error("`{0}` is not an ISO 8601 duration such as PT30S or P1DT12H")]
    NotIso(String),
    /// It has none of the accepted forms.
    #[error("`{text}` is not a valid duration: {hint}")]
    Invalid {
        /// The text.
        text: String,
        /// How to write it.
        hint: &'static str,
    },
    /// This duration is above the limit.
    #[error("`{0}` is longer than a hundred years")]
    TooLong(String),
}

/// The message, for callers that only show it.
impl From<LengthError> for String {
    fn from(error: LengthError) -> Self {
        error.to_string()
    }
}

/// The maximum length: a hundred years. So adding it to any wall time stays in range.
const MAX_MONTHS: u64 = 1200;
const MAX_MILLISECONDS: u64 = 100 * 366 * DAY_MS;
const DAY_MS: u64 = 24 * 60 * 60 * 1000;

impl Length {
    /// The instant this long after `start_ms`, both in milliseconds since the epoch. `None` if it is past the end of
    /// the calendar.
    pub fn after(&self, start_ms: u64) -> Option<u64> {
        let start = jiff::Timestamp::from_millisecond(i64::try_from(start_ms).ok()?).ok()?;
        let month_later = if self.months == 0 {
            start
        } else {
            let zoned = start.to_zoned_datetime(jiff::tz::TimeZone::UTC);
            zoned.checked_add(jiff::Span::new().try_months(self.months).ok()?).ok()?.timestamp()
        };
        u64::try_from(month_later.as_millisecond()).ok()?.checked_add(self.milliseconds)
    }

    /// Parses a text as the version `interpreter` does: ISO 8601, and in newer versions also `24h` or `5 min`.
    pub(crate) fn parse_in(text: &str, interpreter: u32) -> Result<Self, LengthError> {
        let standard = Self::parse(text);
        if standard.is_ok() || !Semantics::of(interpreter).duration_spellings {
            return standard;
        }
        match fleet_core::duration::parse(text).map(|length| u64::try_from(length.as_millis())) {
            Ok(Ok(milliseconds @ ..=MAX_MILLISECONDS)) => Ok(Self { months: 0, milliseconds }),
            Ok(_) => Err(LengthError::TooLong(text.to_owned())),
            Err(_) if text.starts_with('P') => standard,
            Err(hint) => Err(LengthError::Invalid { text: text.to_owned(), hint }),
        }
    }

    /// Parses ISO 8601 text such as `P1DT2H` or `PT0.25S`. Units must be in order, each at most once; any may have a
    /// fraction.
    pub fn parse(text: &str) -> Result<Self, LengthError> {
        let wrong = || LengthError::NotIso(text.to_owned());
        let (date, time) = match text.strip_prefix('P').ok_or_else(wrong)?.split_once('T') {
            Some((date, time)) => (date, Some(time)),
            None => (text.strip_prefix('P').ok_or_else(wrong)?, None),
        };
        if time.is_some_and(str::is_empty) || (date.is_empty() && time.is_none()) {
            return Err(wrong());
        }
        let mut months = 0.0;
        let mut milliseconds = 0.0;
        for (designator, amount) in designated(date, &['Y', 'M', 'W', 'D']).ok_or_else(wrong)? {
            match designator {
                'Y' => months += amount * 12.0,
                'M' => months += amount,
                'W' => milliseconds += amount * 7.0 * DAY_MS as f64,
                _ => milliseconds += amount * DAY_MS as f64,
            }
        }
        for (designator, amount) in designated(time.unwrap_or(""), &['H', 'M', 'S']).ok_or_else(wrong)? {
            let unit_ms = match designator {
                'H' => 3_600_000.0,
                'M' => 60_000.0,
                _ => 1000.0,
            };
            milliseconds += amount * unit_ms;
        }
        milliseconds += f64::fract(months) * 30.0 * DAY_MS as f64;
        if months > MAX_MONTHS as f64 || milliseconds > MAX_MILLISECONDS as f64 {
            return Err(LengthError::TooLong(text.to_owned()));
        }
        Ok(Self { months: months as u32, milliseconds: milliseconds.round() as u64 })
    }
}

/// Splits `1Y2.5M` into units and amounts. The units must be in the given order.
fn designated(text: &str, order: &[char]) -> Option<Vec<(char, f64)>> {
    let mut found = Vec::new();
    let mut rest = text;
    let mut allowed = order;
    while !rest.is_empty() {
        let end = rest.find(|character: char| !character.is_ascii_digit() && character != '.')?;
        let (number, tail) = rest.split_at(end);
        let designator = tail.chars().next()?;
        let index = allowed.iter().position(|known| *known == designator)?;
        allowed = &allowed[index + 1..];
        let whole_and_fraction = |(whole, fraction): (&str, &str)| !whole.is_empty() && !fraction.is_empty();
        if number.is_empty() || number.matches('.').count() > 1 {
            return None;
        }
        if number.contains('.') && !number.split_once('.').is_some_and(whole_and_fraction) {
            return None;
        }
        found.push((designator, number.parse().ok()?));
        rest = &tail[designator.len_utf8()..];
    }
    Some(found)
}

/// The units of an inline duration, in milliseconds.
const FIELDS: [(&str, u64); 5] =
    [("days", DAY_MS), ("hours", 3_600_000), ("minutes", 60_000), ("seconds", 1000), ("milliseconds", 1)];

pub(super) fn read(place: &Place<'_>, reader: &mut Reader) -> Option<Duration> {
    match &place.node.content {
        Content::Object(_) => read_fields(place, reader),
        Content::Text(text) if is_evaluated(text) => {
            reader.note_expression(place, Form::Text, text);
            Some(Duration::Expression(text.clone()))
        }
        Content::Text(text) => match Length::parse_in(text, Feature::DurationSpellings.interpreter()) {
            Ok(length) => {
                if Length::parse(text).is_err() {
                    reader.requires_interpreter(Feature::DurationSpellings);
                }
                Some(Duration::Fixed(length))
            }
            Err(message) => {
                reader.problem(place, message);
                None
            }
        },
        Content::Number(number) => {
            reader.problem(place, format!("a duration needs a unit, such as `{number}s` or `{number} min`"));
            None
        }
        _ => {
            text(place, reader);
            None
        }
    }
}

fn read_fields(place: &Place<'_>, reader: &mut Reader) -> Option<Duration> {
    let what = "a duration";
    let mut fields = Fields::open(place, what, reader)?;
    let mut milliseconds: u64 = 0;
    let mut any = false;
    for (key, unit_ms) in FIELDS {
        let most = i64::try_from(MAX_MILLISECONDS / unit_ms).unwrap_or(i64::MAX);
        let Some(field) = fields.take(key) else { continue };
        any = true;
        let amount = integer(&field, reader, 0, most).and_then(|amount| u64::try_from(amount).ok()).unwrap_or(0);
        milliseconds += amount * unit_ms;
    }
    if !any {
        reader.problem(place, "a duration needs at least one of days, hours, minutes, seconds, milliseconds");
    }
    fields.finish(what, reader);
    Some(Duration::Fixed(Length { months: 0, milliseconds }))
}

#[cfg(test)]
mod tests {
    use super::Length;

    #[test]
    fn iso_8601_texts_are_parsed() {
        let day = 86_400_000;
        for (text, months, milliseconds) in [
            ("PT30S", 0, 30_000),
            ("P1DT2H3M4.5S", 0, day + 7_384_500),
            ("P1Y2M", 14, 0),
            ("P2W", 0, 14 * day),
            ("P1.5D", 0, day + day / 2),
            ("PT0.25H", 0, 900_000),
            ("P0.5Y", 6, 0),
            ("P1.5M", 1, 15 * day),
            ("PT0.001S", 0, 1),
            ("P1W1D", 0, 8 * day),
        ] {
            assert_eq!(Length::parse(text), Ok(Length { months, milliseconds }), "{text}");
        }
    }

    #[test]
    fn invalid_iso_8601_texts_are_refused() {
        for text in
            ["", "P", "PT", "1S", "PT5", "PT1S1H", "P1H", "PT1.S", "PT.5S", "PT1S ", "-PT1S", "P1DT", "P999999Y", "P1Ä"]
        {
            assert!(Length::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn comma_in_a_number_is_refused() {
        assert!(Length::parse_in("1,440 min", 9).unwrap_err().to_string().contains("comma"));
        assert_eq!(Length::parse_in("1440 min", 9), Ok(Length { months: 0, milliseconds: 86_400_000 }));
    }

    #[test]
    fn months_are_counted_in_the_calendar() {
        let end_of_january = 1_706_659_200_000; // 2024-01-31T00:00:00Z
        let end_of_february = 1_709_164_800_000; // 2024-02-29T00:00:00Z
        assert_eq!(Length { months: 1, milliseconds: 0 }.after(end_of_january), Some(end_of_february));
        assert_eq!(Length { months: 0, milliseconds: 5 }.after(10), Some(15));
    }
}
