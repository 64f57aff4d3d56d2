//! Tells what a text spells: a number, a code, an amount in some notation, or a date. Pure.

use fleet_tables::notation::number::{Fault, SHEET_DIGITS, parse};
use fleet_tables::notation::{MARKS, date, without_currency};
use jiff::civil::{DateTime, Time};

use super::content::{parse_clock, parse_date};

/// A text that reads as a number.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Numeral {
    /// Such as `-12.50`. A cell can show the number in exactly this way.
    Plain(f64),
    /// Such as `1 234`. Its value is certain, but its spelling would be lost.
    Certain(f64),
    /// Such as `007`, `+4930123456` or `12E3`.
    Code,
    /// Such as `1.234`, `12,5`, `30-` or `CHF 5`.
    Amount,
}

impl Numeral {
    pub(super) fn of(text: &str) -> Option<Self> {
        let text = text.trim();
        if !text.contains(|one: char| one.is_ascii_digit()) {
            return None;
        }

        let (bare, _) = without_currency(text.trim_end_matches('%'));
        let parsed = parse(&bare, None);
        let has_mark = text.contains(MARKS);
        let is_bare = bare == text.replace('−', "-");
        let digits = |part: &str| part.bytes().filter(u8::is_ascii_digit).count();
        let is_long = digits(text.split(MARKS).next()?) > SHEET_DIGITS;
        let is_marked = text.starts_with('+') || text.contains(['e', 'E']);
        let is_plain = digits(text) <= SHEET_DIGITS && text.parse::<f64>().is_ok() && !text.starts_with('.');
        Some(match parsed {
            Err(Fault::NoNumber) => return None,
            Err(Fault::LeadingZero) if is_bare && !has_mark => Self::Code,
            _ if is_bare && !has_mark && (is_long || is_marked) => Self::Code,
            Ok(number) if is_plain && !is_marked => Self::Plain(number.as_f64()?),
            Ok(number) if is_bare && !is_long && !is_marked && !text.contains(',') => Self::Certain(number.as_f64()?),
            _ => Self::Amount,
        })
    }
}

/// Whether one format can show all `texts` as numbers. The positions `1.1` and `1.10` would become equal.
pub(super) fn are_plain_numbers(texts: &[&str]) -> bool {
    let fractions = || texts.iter().filter_map(|text| Some(text.trim().split_once('.')?.1));
    let shortest = fractions().map(str::len).min();
    let has_positions = fractions().any(|fraction| fraction.ends_with('0') && Some(fraction.len()) > shortest);
    !has_positions && texts.iter().all(|text| matches!(Numeral::of(text), Some(Numeral::Plain(_))))
}

/// The number format with which a column shows these plain numbers, if it would otherwise show fewer digits.
pub(super) fn number_format(texts: &[&str]) -> Option<String> {
    /// Without a format, a longer number is rounded or gets an exponent.
    const GENERAL_CHARACTERS_MAX: usize = 11;

    let fractions = || texts.iter().filter_map(|text| Some(text.trim().split_once('.')?.1));
    let is_needed = fractions().any(|fraction| fraction.ends_with('0'))
        || texts.iter().any(|text| text.len() > GENERAL_CHARACTERS_MAX);
    is_needed.then(|| match fractions().map(str::len).max() {
        Some(decimals) => format!("0.{}", "0".repeat(decimals)),
        None => "0".to_owned(),
    })
}

/// The date in `text`, if `read` returns it in the same way.
pub(super) fn plain_date(text: &str) -> Option<DateTime> {
    let is_same = |time: &DateTime| text == time.to_string() || text == time.date().to_string();
    parse_date(text).filter(|time| time.subsec_nanosecond() == 0 && is_same(time))
}

/// The date in a text for a cell with a date format. A remark such as `open` has none, nor has a time.
pub(super) fn any_date(text: &str) -> Result<Option<DateTime>, &'static str> {
    if let Some(time) = parse_date(text) {
        return Ok(Some(time));
    }

    let (day, time) = date::split_time(text);
    match date::parse(day, None) {
        Ok(day) => Ok(parse_date(&day.to_datetime(time.unwrap_or(Time::midnight())).to_string())),
        Err(date::Fault::Ambiguous(..)) => Err("may begin with the day or with the month"),
        Err(date::Fault::NoDate) if parse_clock(text).is_some() => Ok(None),
        Err(date::Fault::NoDate) if text.starts_with(|one: char| one.is_ascii_digit()) => Err("is no complete date"),
        Err(date::Fault::NoDate) => Ok(None),
    }
}
