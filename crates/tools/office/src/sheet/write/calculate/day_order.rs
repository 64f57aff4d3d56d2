//! Refuses a result that depends on reading a text such as `1/2/2025` as a date, which each country does in its own way.
//!
//! The workbook is calculated again with zeros for these days and months. A formula that only copies, compares or cuts such a
//! text still has a result then. One that converts it has none.

use std::collections::BTreeSet;

use super::engine::{Outcome, evaluate};
use crate::sheet::write::reference::top_left;
use crate::sheet::write::workbook::Workbook;

pub(super) fn check(book: &Workbook, outcome: &Outcome) -> Result<(), String> {
    if !outcome.has_ambiguous_date {
        return Ok(());
    }

    let spoiled = evaluate(book, true)?;
    let known: BTreeSet<_> = outcome.refused.iter().map(|(sheet, area)| (*sheet, top_left(area))).collect();
    match spoiled.refused.iter().map(|(sheet, area)| (*sheet, top_left(area))).find(|place| !known.contains(place)) {
        Some((sheet, position)) => Err(format!(
            "{}!{position} reads a text as a date whose day and month can be swapped; write a date, or use `DATE`",
            book.sheets[sheet].name
        )),
        None => Ok(()),
    }
}

/// `text` with zeros for its day and month, if it starts with a date in which they can be swapped.
pub(super) fn spoiled(text: &str) -> Option<String> {
    let separator = text.chars().find(|one| matches!(one, '/' | '-'))?;
    let (first, rest) = text.split_once(separator)?;
    let (second, year) = rest.split_once(separator)?;
    let month = |part: &str| part.trim().parse::<u8>().ok().filter(|number| (1..=12).contains(number));
    if month(first)? == month(second)? || !year.starts_with(|one: char| one.is_ascii_digit()) {
        return None;
    }

    let zeros = |part: &str| "0".repeat(part.len());
    Some(format!("{}{separator}{}{separator}{year}", zeros(first), zeros(second)))
}
