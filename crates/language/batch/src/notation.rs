//! How the ambiguous numbers and dates of a row were read.
//!
//! A setting or the other rows have decided that. A download of the failed rows has neither, so the row carries a note.

use std::borrow::Cow;

use fleet_tables::notation::number::{self, Fault};
use serde_json::Value;

use crate::rows::Row;
use crate::{DateOrder, Options};

const DECIMALS: [(char, &str); 2] = [('.', "decimal point"), (',', "decimal comma")];
const ORDERS: [(DateOrder, &str); 2] = [(DateOrder::DayFirst, "day first"), (DateOrder::MonthFirst, "month first")];

/// The note for `row`, which has become `input` unless it was refused. Empty if it needs none.
pub(crate) fn note(row: &Row, input: Option<&Value>, options: &Options) -> String {
    let decimal = row.cells.iter().find_map(|(column, cell)| {
        let text = cell.as_str().filter(|text| number::parse(text, None) == Err(Fault::Ambiguous))?;
        let is_converted = input.is_some_and(|input| input[column].is_number());
        options.decimal.or(row.marks(column).decimal_for(text).filter(|_| is_converted))
    });
    let decimal = DECIMALS.into_iter().filter(|(mark, _)| Some(*mark) == decimal).map(|(_, words)| words);
    let order = ORDERS.into_iter().filter(|(order, _)| Some(*order) == options.date_order).map(|(_, words)| words);
    decimal.chain(order).collect::<Vec<_>>().join(" and ")
}

/// The options for a row with this `note`. Those that the user has set come first.
pub(crate) fn apply<'a>(note: &str, options: &'a Options) -> Cow<'a, Options> {
    if note.is_empty() {
        return Cow::Borrowed(options);
    }
    let decimal = DECIMALS.into_iter().find(|(_, words)| note.contains(words)).map(|(mark, _)| mark);
    let order = ORDERS.into_iter().find(|(_, words)| note.contains(words)).map(|(order, _)| order);
    Cow::Owned(Options {
        decimal: options.decimal.or(decimal),
        date_order: options.date_order.or(order),
        ..options.clone()
    })
}
