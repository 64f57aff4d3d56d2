//! `list.filter`: keeps the rows whose column fits a value.

use std::cmp::Ordering;

use indexmap::{IndexMap, IndexSet};
use unicode_normalization::UnicodeNormalization;

use super::ListError;
use super::arguments::{Arguments, wrong};
use super::column::{Cell, Column, Rank, ranks};
use super::keys::{Equality, folded};
use crate::expr::Val;

/// A comparison. With `false`, it keeps the rows that do not fit.
#[derive(Clone, Copy)]
pub(super) enum Test {
    Equal(bool),
    Containing(bool),
    Empty(bool),
    Order(fn(Ordering) -> bool),
}

/// The words of the argument `is`.
pub(super) const TESTS: [(&str, Test); 10] = [
    ("equal", Test::Equal(true)),
    ("notEqual", Test::Equal(false)),
    ("greater", Test::Order(Ordering::is_gt)),
    ("atLeast", Test::Order(Ordering::is_ge)),
    ("less", Test::Order(Ordering::is_lt)),
    ("atMost", Test::Order(Ordering::is_le)),
    ("containing", Test::Containing(true)),
    ("notContaining", Test::Containing(false)),
    ("empty", Test::Empty(true)),
    ("notEmpty", Test::Empty(false)),
];

pub(super) fn filter(arguments: &Arguments<'_>) -> Result<Vec<Val>, ListError> {
    let rows = arguments.rows("rows")?;
    let name = arguments.required("column")?.as_text().ok_or_else(|| wrong("column", "the name of a column"))?;
    let column = Column::of(rows, "rows", name)?;

    let (fitting, wanted) = match arguments.word("is", &TESTS)? {
        Test::Equal(wanted) => (equal(&column, arguments)?, wanted),
        Test::Containing(wanted) => (containing(&column, arguments)?, wanted),
        Test::Empty(wanted) => (column.cells.iter().map(Option::is_none).collect(), wanted),
        Test::Order(accepts) => (ordered(&column, arguments, accepts)?, true),
    };
    Ok(rows.iter().zip(fitting).filter(|(_, fits)| *fits == wanted).map(|(row, _)| row.clone()).collect())
}

fn filled(value: &Val) -> Result<Cell<'_>, ListError> {
    Cell::single(value).ok_or_else(|| wrong("value", "more than an empty text; for empty cells, use `is: empty`"))
}

/// With a list of values, a cell may be equal to any of them.
fn equal(column: &Column<'_>, arguments: &Arguments<'_>) -> Result<Vec<bool>, ListError> {
    let given = arguments.required("value")?;
    let values = given.as_items().unwrap_or(std::slice::from_ref(given));
    let values: Vec<Cell<'_>> = values.iter().map(filled).collect::<Result<_, _>>()?;
    let equality = Equality::of(values.iter().chain(column.filled()), arguments)?;

    let keys: IndexSet<_> = values.iter().map(|value| equality.key(value)).collect();
    let spellings: IndexMap<_, _> = values.iter().map(|value| (folded(&value.text), value)).collect();
    let numbers: IndexMap<_, _> = values.iter().filter_map(|value| Some((value.number()?, value))).collect();
    let ignores_case = arguments.flag("ignoreCase")?;
    let as_text = arguments.is_set("asText")?;
    let fits = |cell: &Cell<'_>| {
        if keys.contains(&equality.key(cell)) {
            return Ok(true);
        }
        if let Some(first) = values.first().filter(|_| !as_text) {
            cell.require_notation_of(first)?;
        }
        // Without a decimal point, they are codes such as `007` and `7`.
        if let Some(value) = cell.number().and_then(|number| numbers.get(&number))
            && (cell.text.contains('.') || value.text.contains('.'))
            && !as_text
        {
            return Err(ListError::SameNumber(cell.describe(), value.text.to_string()));
        }
        if let Some(day) =
            cell.text.get(..10).and_then(|start| spellings.get(start)).filter(|value| value.day().is_some())
        {
            return Err(wrong("is", &format!("`containing` to find the times of a day such as {}", day.text)));
        }
        match spellings.get(&folded(&cell.text)) {
            // Spreadsheets write TRUE.
            Some(value) if matches!(value.value, Val::Bool(_)) => Ok(true),
            Some(value) if ignores_case.is_none() => Err(letter_case(cell, value)),
            _ => Ok(false),
        }
    };
    column.cells.iter().map(|cell| cell.as_ref().map_or(Ok(false), fits)).collect()
}

fn containing(column: &Column<'_>, arguments: &Arguments<'_>) -> Result<Vec<bool>, ListError> {
    let value = filled(arguments.required("value")?)?;
    let exact_part: String = value.text.nfc().collect();
    let part = folded(&value.text);
    let ignores_case = arguments.flag("ignoreCase")?;

    let fits = |cell: &Cell<'_>| {
        if cell.text.nfc().collect::<String>().contains(&exact_part) {
            return Ok(true);
        }
        if !folded(&cell.text).contains(&part) {
            return Ok(false);
        }
        ignores_case.ok_or_else(|| letter_case(cell, &value))
    };
    column.cells.iter().map(|cell| cell.as_ref().map_or(Ok(false), fits)).collect()
}

fn letter_case(cell: &Cell<'_>, value: &Cell<'_>) -> ListError {
    ListError::LetterCase(cell.text.to_string(), value.text.to_string())
}

/// An empty cell is refused, because it is neither above nor below a limit.
fn ordered(
    column: &Column<'_>,
    arguments: &Arguments<'_>,
    accepts: fn(Ordering) -> bool,
) -> Result<Vec<bool>, ListError> {
    let value = filled(arguments.required("value")?)?;
    column.require_filled()?;

    let cells: Vec<&Cell<'_>> = std::iter::once(&value).chain(column.filled()).collect();
    let as_text = arguments.is_set("asText")?;
    if !as_text {
        column.require_clear_points()?;
    }
    let ranks = ranks(&cells, as_text)?;

    let order = |rank: &Rank| match (rank, value.day()) {
        // A date stands for its whole day.
        (Rank::LocalTime(time), Some(day)) => time.date().cmp(&day),
        _ => rank.cmp(&ranks[0]),
    };
    Ok(ranks[1..].iter().map(|rank| accepts(order(rank))).collect())
}
