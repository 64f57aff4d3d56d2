//! Converts the values of a column to the type that the caller expects.
//!
//! The whole column shows its decimal mark and its order of day and month. If it does not, the caller must give them.

use jiff::civil::DateTime;
use serde_json::Value;

use crate::find::cells::text;
use crate::find::position_of;
use crate::notation::date::{self, DateOrder};
use crate::notation::number::{self, Fault, Marks};
use crate::notation::without_currency;
use crate::table::is_blank;
use crate::{Error, Options, Row, Setting, cell_text};

/// How many characters of a value an error shows.
const SHOWN_MAX: usize = 40;
/// Reports write one of these where there is no number.
const DASHES: [char; 3] = ['-', '–', '—'];

/// A column that a table must have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    /// Its name. Letter case and spacing do not matter.
    pub name: String,
    /// The type of its values; `None` leaves them as they are.
    pub wanted: Option<ColumnType>,
}

/// The type of the values in a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ColumnType {
    /// Text, also for the numbers of a workbook.
    Text,
    /// A number, or `null` for an empty cell.
    Number,
    /// Text such as `2025-03-31`, or `null` for an empty cell.
    Date,
}

/// Converts those columns of `rows`, which have these `names`, for which `options` give a type.
///
/// # Errors
/// If a value is ambiguous, or not of that type.
pub fn convert(names: &[String], rows: &mut [Row], options: &Options) -> Result<(), Error> {
    for Column { name, wanted } in &options.columns {
        let (Some(wanted), Some(index)) = (wanted, position_of(names, name)) else { continue };
        for row in rows.iter_mut().filter(|row| row.cells.len() <= index) {
            row.cells.resize(index + 1, "".into());
        }
        let column = Cells { rows: &mut *rows, index, name };
        match wanted {
            ColumnType::Text => column.replace(|cell| Ok(as_text(cell)), &"".into()),
            ColumnType::Number => numbers(column, options.decimal),
            ColumnType::Date => dates(column, options.date_order),
        }?;
    }
    Ok(())
}

/// The cells of one column.
struct Cells<'a> {
    rows: &'a mut [Row],
    index: usize,
    name: &'a str,
}

impl Cells<'_> {
    fn texts(&self) -> impl Iterator<Item = &str> {
        self.rows.iter().filter_map(|row| row.cells[self.index].as_str())
    }

    /// The cause of an error of `convert` completes a sentence about the value.
    fn replace(self, mut convert: impl FnMut(&Value) -> Result<Value, Error>, blank: &Value) -> Result<(), Error> {
        for Row { number, cells } in self.rows {
            let cell = &mut cells[self.index];
            let located = |error: Error| {
                let shown: String = cell_text(cell).chars().take(SHOWN_MAX).collect();
                error.about(&format!("`{shown}` in row {number}, column `{}`,", self.name))
            };
            *cell = if is_blank(cell) { blank.clone() } else { convert(cell).map_err(located)? };
        }
        Ok(())
    }
}

fn as_text(cell: &Value) -> Value {
    cell.as_number().map_or_else(|| cell_text(cell), number::as_text).into()
}

fn numbers(column: Cells<'_>, decimal: Option<char>) -> Result<(), Error> {
    let mut marks = Marks::default();
    column.texts().for_each(|text| marks.observe(&without_currency(text).0));
    marks.conclude();

    let mut first_currency: Option<String> = None;
    let convert = |cell: &Value| {
        if cell.is_number() {
            return Ok(cell.clone());
        }
        if text(cell).trim().chars().all(|one| DASHES.contains(&one)) && cell.is_string() {
            return Ok(Value::Null);
        }
        let (digits, currency) = without_currency(text(cell));
        let digits = without_leading_zeros(&digits);
        if !currency.is_empty() && first_currency.get_or_insert_with(|| currency.to_owned()) != currency {
            return Err(misfit("has another currency than the rows above"));
        }
        match number::parse_in_column(digits, decimal, marks) {
            Ok(number) => Ok(number.into()),
            Err(fault @ Fault::Ambiguous) => {
                Err(Error::invalid(fault.cause()).resolved_by(Setting::Decimal, "`.` or `,`"))
            }
            Err(fault) => Err(misfit(fault.cause())),
        }
    };
    column.replace(convert, &Value::Null)
}

/// The caller has asked for a number, so `08` is no code.
fn without_leading_zeros(digits: &str) -> &str {
    let zeros = digits.as_bytes().windows(2).take_while(|pair| pair[0] == b'0' && pair[1].is_ascii_digit()).count();
    &digits[zeros..]
}

fn dates(column: Cells<'_>, given: Option<DateOrder>) -> Result<(), Error> {
    // A date with points has its day first in every country, so it says nothing about the others.
    let fits = |order: &DateOrder| {
        column
            .texts()
            .map(|text| date::split_time(text).0)
            .filter(|text| !text.contains('.'))
            .all(|text| date::parse(text, Some(*order)).is_ok() || date::parse(text, None).is_err())
    };
    let fitting: Vec<DateOrder> = [DateOrder::DayFirst, DateOrder::MonthFirst].into_iter().filter(fits).collect();
    let shown = if let [order] = fitting[..] { Some(order) } else { None };

    let convert = |cell: &Value| {
        let text = text(cell).trim();
        let (day, time) = date::split_time(text);
        let parsed = match date::parse(day, given) {
            Err(date::Fault::Ambiguous(..)) => date::parse(day, shown),
            parsed => parsed,
        };
        match parsed {
            Ok(date) => Ok(time.map_or_else(|| date.to_string(), |time| date.to_datetime(time).to_string()).into()),
            Err(date::Fault::Ambiguous(one, other)) => {
                Err(Error::invalid(format!("may be {one} or {other}"))
                    .resolved_by(Setting::DateOrder, "`dmy` or `mdy`"))
            }
            Err(_) if text.contains(':') && text.parse::<DateTime>().is_ok() => Ok(text.replacen(' ', "T", 1).into()),
            Err(date::Fault::NoDate) => {
                Err(misfit("is not a date such as 2025-03-31, 31.3.2025 or 31 Mar 2025, with a year of four digits"))
            }
        }
    };
    column.replace(convert, &Value::Null)
}

fn misfit(cause: &str) -> Error {
    Error::invalid(cause).resolved_by(Setting::Columns, "the type `text` for that column")
}
