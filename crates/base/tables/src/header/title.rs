//! Recognizes a first row that is not the header: a comment, a title, or the upper one of two header rows.
//!
//! The best sign of a header is a word above a column of numbers or dates. If a later row has this sign, the first row
//! is in doubt. A table that has only text gives fewer signs, so a title as wide as such a table may go unnoticed.

use std::collections::HashSet;

use serde_json::Value;

use crate::table::is_blank;
use crate::{Row, cell_text};

/// How many rows below the first one may be the header.
const CANDIDATES_MAX: usize = 20;
/// How many rows below a candidate show the types of its columns.
const SAMPLE_ROWS: usize = 50;
/// Words that stand for a missing number.
const PLACEHOLDERS: [&str; 10] = ["n/a", "#n/a", "na", "nan", "null", "nil", "none", "unknown", "tbd", "k.a."];

/// How many of the first rows are comments. A header may start with `#` too, as in `#,name` or `# of items,name`.
pub(super) fn comments(rows: &[Row]) -> usize {
    let count = rows.iter().take_while(|row| first_text(row).starts_with('#')).count();
    let Some(next) = rows.get(count).filter(|next| next.cells.len() > 1) else { return 0 };
    let is_comment = |row: &&Row| {
        row.used() == 1 && next.filled() > 1
            || first_text(row).starts_with("# ") && row.cells.len() != next.cells.len() && has_only_names(next)
    };
    rows[..count].iter().take_while(is_comment).count()
}

/// The reason to doubt that the first row is the header. With `is_filled`, a merged title is repeated in its row.
pub(super) fn doubt(rows: &[Row], is_filled: bool) -> Option<String> {
    let (head, others) = rows.split_first()?;
    let (number, filled) = (head.number, if is_filled && distinct(head) == 1 { 1 } else { head.filled() });
    if let Some(wide) = others.iter().take(CANDIDATES_MAX).find(|row| row.filled() >= 2 * filled) {
        let (other, count) = (wide.number, wide.filled());
        return Some(format!(
            "row {number} names {filled} of the {count} columns of row {other}, so it may be a title"
        ));
    }
    let may_be_comment = first_text(head).starts_with("# ") && head.used() == 1;
    let is_rival = |index: &usize| is_header(rows, *index) || may_be_comment && rows[*index].cells.iter().any(is_name);
    let other = rows[(1..rows.len()).take(CANDIDATES_MAX).find(is_rival)?].number;
    Some(format!("row {other} looks like a header, so row {number} may be a title"))
}

/// Whether the row at `index` is as likely to be the header as the first row.
fn is_header(rows: &[Row], index: usize) -> bool {
    let (head, previous, row) = (&rows[0], &rows[index - 1], &rows[index]);
    let below = &rows[index + 1..rows.len().min(index + 1 + SAMPLE_ROWS)];
    if below.is_empty() || row.filled() < 2 || !has_only_names(row) || row.cells == head.cells {
        return false;
    }
    let named: Vec<_> = (0..row.cells.len()).filter(|column| names_data(row, below, *column)).collect();
    // The table has started above this row.
    if index > 1 && !named.is_empty() && named.iter().all(|column| rows[1].cells.get(*column).is_some_and(is_data)) {
        return false;
    }
    let has_one_line = previous.cells.iter().all(|cell| !cell_text(cell).contains(['\n', '\r']));
    let is_set_apart = has_one_line && row.number > previous.number + 1 && below[0].number == row.number + 1;
    let is_odd = distinct(head) < row.filled() || head.cells.iter().any(|cell| is_data(cell) || is_label(cell));
    match named.len() {
        0 => is_set_apart && is_odd && row.filled() >= head.filled() && distinct(row) == row.filled(),
        1 => is_set_apart || is_odd || head.cells.iter().any(is_code),
        _ => is_set_apart || is_odd || named.iter().any(|column| row.cells[*column] != row.cells[named[0]]),
    }
}

/// Whether `row` has a word in a column where nearly all rows `below` have numbers or dates.
fn names_data(row: &Row, below: &[Row], column: usize) -> bool {
    let name = &row.cells[column];
    let cells = || below.iter().filter_map(|row| row.cells.get(column)).filter(|cell| !is_blank(cell));
    let data = cells().filter(|cell| is_data(cell)).count();
    is_name(name) && data > 0 && data * 5 >= cells().count() * 4 && cells().all(|cell| cell != name)
}

fn has_only_names(row: &Row) -> bool {
    row.cells.iter().all(|cell| is_blank(cell) || is_name(cell))
}

fn is_name(cell: &Value) -> bool {
    let is_word = |text: &str| {
        text.contains(char::is_alphabetic) && !PLACEHOLDERS.iter().any(|word| text.trim().eq_ignore_ascii_case(word))
    };
    !is_data(cell) && cell.as_str().is_some_and(is_word)
}

/// Whether it is a number, an amount, a date or a time.
fn is_data(cell: &Value) -> bool {
    let Some(text) = cell.as_str() else { return cell.is_number() };
    let is_timestamp = text.starts_with(|one: char| one.is_ascii_digit()) && text.contains(':');
    text.contains(|one: char| one.is_ascii_digit()) && (is_timestamp || !text.contains(char::is_alphabetic))
}

/// Whether it is text such as `Printed:`.
fn is_label(cell: &Value) -> bool {
    cell.as_str().is_some_and(|text| text.trim_end().ends_with(':'))
}

/// Whether it is text such as the number of an account.
fn is_code(cell: &Value) -> bool {
    cell.as_str().is_some_and(|text| text.bytes().filter(u8::is_ascii_digit).count() >= 3)
}

fn distinct(row: &Row) -> usize {
    row.cells.iter().filter(|cell| !is_blank(cell)).collect::<HashSet<_>>().len()
}

fn first_text(row: &Row) -> &str {
    row.cells.first().and_then(Value::as_str).unwrap_or_default()
}
