//! Finds the rows that name the columns.
//!
//! The first row is the header unless a later one takes its place. A row does so if it has names, and the rows above it
//! are narrower or cannot be a header. The search ends as soon as records follow.

use std::ops::Range;

use super::cells::{Kind, breadth, has_label, is_apart, is_bracketed, is_name, values};
use super::evidence::{Evidence, SAMPLE_ROWS};
use super::{Header, Search, names};
use crate::table::is_blank;
use crate::{Error, Row, Setting};

/// How many rows a title may have.
const TITLE_ROWS_MAX: usize = 100;
/// How many of them may have several values. More of them are a table.
const FACTS_MAX: usize = 15;
/// How many rows with numbers or dates below names are a table.
const RECORDS_MIN: usize = 2;
/// How many rows a header may have.
const HEADER_ROWS_MAX: usize = 4;

/// The positions of the header's rows. None of the `rows` is blank.
pub(super) fn locate(rows: &[Row], search: &Search<'_>) -> Result<Range<usize>, Error> {
    match search.header {
        Header::Absent => return Ok(0..0),
        _ if rows.is_empty() => {
            return Err(Error::invalid("it is empty, and has not even a header")
                .resolved_by(Setting::Header, "false to accept that"));
        }
        Header::First => return Ok(0..1),
        Header::Unknown => {}
    }
    if search.columns.is_empty() {
        return detect(rows);
    }

    let has_columns = |place: &Range<usize>| names::has_all(&names::joined(&rows[place.clone()]), search.columns);
    let detected = detect(rows);
    if let Some(place) = detected.clone().ok().filter(has_columns) {
        return Ok(place);
    }
    match rows.iter().position(|row| names::has_all(&row.cells, search.columns)) {
        Some(index) => Ok(index..index + 1),
        None => Err(names::missing(&names::joined(&rows[detected.unwrap_or(0..1)]), search.columns)),
    }
}

fn detect(rows: &[Row]) -> Result<Range<usize>, Error> {
    let mut head = 0;
    let mut evidence = Evidence::of(rows);
    let mut doubt = None;
    for index in 1..rows.len().min(TITLE_ROWS_MAX) {
        if is_table(&rows[head..index], &evidence) {
            break;
        }
        if breadth(&rows[index]) < 2 || rows[index].cells == rows[head].cells {
            continue;
        }
        let rival = Evidence::of(&rows[index..]);
        match replaces(&rows[head..], index - head, &evidence, &rival) {
            // Above a much wider table, both rivals belong to the title.
            Ok(true) if doubt.is_none() || breadth(&rows[index]) > 2 * breadth(&rows[head]).max(2) => {
                head = index;
                evidence = rival;
                doubt = None;
            }
            Ok(_) => {}
            Err(error) => doubt = doubt.or(Some(error)),
        }
    }

    if let Some(error) = doubt {
        return Err(error);
    }
    if !evidence.allows_header() {
        let number = rows[head].number;
        return Err(Error::invalid(format!("row {number} looks like a record, so the header may be missing"))
            .resolved_by(Setting::Header, "false if there is none")
            .resolved_by(Setting::FirstRow, "the number of the header row")
            .resolved_by(Setting::Columns, "the names in the header"));
    }
    Ok(top_of_header(rows, head)..head + 1)
}

/// Whether records follow the first of `rows`, about which there is this `evidence`.
fn is_table(rows: &[Row], evidence: &Evidence) -> bool {
    let wide = || rows.iter().skip(1).filter(|row| breadth(row) > 1);
    let is_record = |row: &&Row| has_data(row, &evidence.named) && row.filled() <= 2 * breadth(&rows[0]);
    let has_records = || wide().take_while(is_record).count() >= RECORDS_MIN;
    wide().count() > FACTS_MAX || breadth(&rows[0]) > 1 && evidence.shows_header() && has_records()
}

fn has_data(row: &Row, columns: &[usize]) -> bool {
    columns.iter().filter_map(|column| row.cells.get(*column)).any(|cell| Kind::of(cell).is_data())
}

/// Whether the row at `index`, with the evidence `rival`, is the header instead of the first of `rows`.
fn replaces(rows: &[Row], index: usize, evidence: &Evidence, rival: &Evidence) -> Result<bool, Error> {
    let (above, below) = rows.split_at(index);
    let head = &rows[0];
    let row = &rows[index];
    let widest = above.iter().map(breadth).max().unwrap_or(0);
    let is_set_off = is_apart(&above[index - 1], row);
    let is_plain = rival.alike == 0 && rival.allows_header();
    let is_evident = rival.allows_header() && rival.named.len() > 2 * rival.alike;

    let sample = &below[..below.len().min(SAMPLE_ROWS)];
    let is_followed = sample.iter().skip(1).take(RECORDS_MIN + 1).any(|next| next.filled() > 1);
    if widest == 1 {
        // The values of a single column may contain the separator, as `Doe, John` does.
        let has_only_pairs = head.cells.len() == 1 && sample.iter().all(|next| next.cells.len() <= 2);
        let may_be_one_column = has_only_pairs && !is_set_off && !is_evident;
        return match (is_followed || below.len() == 1 && (is_set_off || index == 1), may_be_one_column && is_plain) {
            (true, true) => Err(ambiguous(head, row).resolved_by(Setting::Separator, "`tab` if it has one column")),
            (is_table, _) => Ok(is_table),
        };
    }
    if index == 1 && !is_set_off && (is_plain || is_evident) && completes(head, row, rival) {
        return Ok(true);
    }

    let is_header_above = evidence.allows_header();
    if breadth(row) > widest {
        let is_much_wider = breadth(row) >= 2 * widest && head.filled() < row.filled();
        // The last columns of a table with only texts may have no names.
        let may_be_record = index == 1 && !is_set_off && rival.named.is_empty() && head.used() == breadth(head);
        if is_much_wider && is_header_above && may_be_record && head.cells.len() >= row.cells.len() {
            return Err(ambiguous(head, row));
        }
        let stands_out = is_set_off && row.used() > head.used() || !is_header_above || is_much_wider;
        return Ok(is_evident || is_plain && stands_out || is_much_wider && is_followed);
    }
    let follows_records = above[1..].iter().any(|other| has_data(other, &rival.named));
    if !is_header_above {
        let is_below_label = has_label(head) && !follows_records;
        return Ok(rival.shows_header() && (is_set_off || is_below_label)
            || is_below_label && is_plain && breadth(row) == widest);
    }
    if rival.shows_header() && !follows_records && breadth(row) >= breadth(head) && !is_bracketed(row) {
        return Err(ambiguous(head, row));
    }
    Ok(false)
}

fn ambiguous(head: &Row, row: &Row) -> Error {
    Error::invalid(format!("row {} looks like a header, so row {} may be a title", row.number, head.number))
        .resolved_by(Setting::FirstRow, "the number of the header row")
        .resolved_by(Setting::Columns, "the names in the header")
}

/// Whether `lower` is the next row of a header: it names columns whose `upper` cell is blank or repeated.
fn completes(upper: &Row, lower: &Row, evidence: &Evidence) -> bool {
    let lacks_name = |column: usize| {
        column > 0 && upper.cells.get(column).is_some_and(|cell| is_blank(cell) || *cell == upper.cells[column - 1])
    };
    let is_divided = evidence.named.iter().any(|column| lacks_name(*column));
    is_divided || shares_name(upper, lower) && values(lower).any(|(column, _)| lacks_name(column))
}

/// Whether a name is merged across both rows.
fn shares_name(upper: &Row, lower: &Row) -> bool {
    upper.cells.iter().zip(&lower.cells).any(|(one, other)| one == other && is_name(one))
}

/// The first row of the header that ends at `last`. A row above belongs to it if the names are incomplete without it.
fn top_of_header(rows: &[Row], last: usize) -> usize {
    let mut top = last;
    while top > 0 && last - top + 1 < HEADER_ROWS_MAX {
        let upper = &rows[top - 1];
        let lower = &rows[top];
        let starts_further_right =
            values(upper).next().map(|(column, _)| column) > values(lower).next().map(|(column, _)| column);
        let is_title = breadth(upper) == 1 && !starts_further_right || has_label(upper);
        let is_needed =
            shares_name(upper, lower) || names::flaws(&rows[top - 1..=last]) < names::flaws(&rows[top..=last]);
        if is_apart(upper, lower) || is_title || !is_needed {
            break;
        }
        top -= 1;
    }
    top
}
