//! Dates in tables, for fields with `format: date`.

use fleet_tables::notation::date::{self, Fault};
use jiff::civil::Date;

use crate::Options;
use crate::entry::shown;

/// Whether `text` can stay as it is. An empty cell can, as in any other field with text.
pub(crate) fn is_final(text: &str) -> bool {
    text.is_empty() || text.parse::<Date>().is_ok_and(|date| date.to_string() == text)
}

/// `text` in the form `2025-03-04`.
pub(crate) fn convert(text: &str, options: &Options) -> Result<String, String> {
    match date::parse(text, options.date_order) {
        Ok(date) => Ok(date.to_string()),
        Err(Fault::Ambiguous(one, other)) => {
            Err(format!("{} may be {one} or {other}; set `{}`", shown(text), options.spelling.date_order))
        }
        Err(Fault::NoDate) => {
            Err(format!("{} is not a date; write it as year, month and day, as in 2025-03-31", shown(text)))
        }
    }
}
