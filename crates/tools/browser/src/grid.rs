//! Turns the cells of a table into named columns and rows.

use std::collections::BTreeSet;

use fleet_tool_server::Failure;
use serde::Deserialize;

const COLUMNS_MAX: usize = 1_000;
/// Spans multiply the text of a cell, so a small table can describe a huge grid.
const BYTES_MAX: usize = 64 << 20;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Row {
    /// Whether the page marks it as part of the header.
    is_head: bool,
    /// Whether it has one cell across several columns.
    is_notice: bool,
    cells: Vec<Cell>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Cell {
    text: String,
    /// 0 means all remaining rows.
    rows: usize,
    columns: usize,
    is_header: bool,
    /// Equal for the cells of one column, and greater for later columns.
    place: Option<i64>,
}

impl Cell {
    fn height(&self) -> usize {
        if self.rows == 0 { usize::MAX } else { self.rows }
    }
}

/// A table in which every row has a text for every column.
#[derive(PartialEq)]
pub(super) struct Grid {
    /// Distinct names.
    pub(super) columns: Vec<String>,
    /// The first row, if it gives the names only because the page marks no header. It may also be a title or a record.
    pub(super) unmarked_header: Option<Vec<String>>,
    pub(super) rows: Vec<Vec<String>>,
}

impl Grid {
    pub(super) fn new(mut rows: Vec<Row>, has_header: bool) -> Result<Self, Failure> {
        rows.retain(|row| !row.cells.is_empty());
        let has_notices = rows.iter().any(|row| row.cells.len() > 1);
        // The number of rows into which cells from above still reach.
        let mut covered: usize = 0;
        // One cell across the table is a title or a notice such as "Loading", not data.
        rows.retain(|row| {
            let is_notice = has_notices && covered == 0 && row.is_notice;
            let spans = row.cells.iter().map(|cell| cell.height() - 1);
            covered = spans.chain([covered.saturating_sub(1)]).max().unwrap_or_default();
            !is_notice
        });
        let marked = match rows.iter().take_while(|row| row.is_head).count() {
            0 => rows.iter().take_while(|row| row.cells.iter().all(|cell| cell.is_header)).count(),
            head => head,
        };
        let header_length = if has_header { marked.max(1).min(rows.len()) } else { 0 };
        let mut texts = expand(&rows)?;
        let width = texts.iter().map(Vec::len).max().unwrap_or_default();
        texts.iter_mut().for_each(|row| row.resize(width, String::new()));
        let rows = texts.split_off(header_length);
        Ok(Self { rows, columns: names(&texts, width), unmarked_header: texts.pop().filter(|_| marked == 0) })
    }

    /// Whether this is `earlier` with further rows, as after "Show more". Rows with totals may stay at the end.
    pub(super) fn extends(&self, earlier: &Self) -> bool {
        let kept = self.rows.iter().zip(&earlier.rows).take_while(|(own, other)| own == other).count();
        let totals = &earlier.rows[kept..];
        let has_totals =
            self.rows.iter().rev().zip(totals.iter().rev()).all(|(own, other)| own.first() == other.first());
        self.rows.len() > earlier.rows.len() && totals.len() <= kept && has_totals
    }

    /// Whether this may be `earlier` with new values: half of the cells and a column of distinct texts are the same.
    pub(super) fn resembles(&self, earlier: &Self) -> bool {
        if self.columns != earlier.columns || self.rows.len() != earlier.rows.len() {
            return false;
        }
        let (mut kept, mut has_key) = (0, false);
        for column in 0..self.columns.len() {
            let pairs = self.rows.iter().zip(&earlier.rows).map(|(own, other)| (&own[column], &other[column]));
            let same: Vec<_> = pairs.filter(|(own, other)| own == other).map(|(own, _)| own).collect();
            kept += same.len();
            has_key |= same.iter().filter(|text| !text.is_empty()).collect::<BTreeSet<_>>().len() == self.rows.len();
        }
        has_key && 2 * kept >= self.columns.len() * self.rows.len()
    }
}

/// Repeats the text of each cell in all rows and columns that it spans.
fn expand(rows: &[Row]) -> Result<Vec<Vec<String>>, Failure> {
    // For each column: the text from above, and the number of rows that it still covers.
    let mut spans: Vec<(&str, usize)> = Vec::new();
    let (mut result, mut bytes, places) = (Vec::new(), 0, places(rows));
    for row in rows {
        let mut column = 0;
        for cell in &row.cells {
            column += spans.iter().skip(column).take_while(|(_, left)| *left > 0).count();
            column = column.max(cell.place.and_then(|place| places.binary_search(&place).ok()).unwrap_or_default());
            let end = column + cell.columns.clamp(1, COLUMNS_MAX);
            spans.resize(spans.len().max(end), ("", 0));
            spans[column..end].fill((&cell.text, cell.height()));
            column = end;
        }
        bytes += spans.iter().map(|(text, _)| text.len() + size_of::<String>()).sum::<usize>();
        if spans.len() > COLUMNS_MAX || bytes > BYTES_MAX {
            return Err(Failure::invalid(format!("the table exceeds {COLUMNS_MAX} columns or {BYTES_MAX} bytes")));
        }
        result.push(spans.iter().map(|&(text, left)| if left > 0 { text } else { "" }.to_owned()).collect());
        spans.iter_mut().for_each(|(_, left)| *left = left.saturating_sub(1));
    }
    Ok(result)
}

/// The place of each column, if a row may lack a cell in the middle. Otherwise, the order of the cells is enough.
fn places(rows: &[Row]) -> Vec<i64> {
    let is_regular = rows.iter().all(|row| row.cells.len() == rows[0].cells.len());
    let places: Option<BTreeSet<_>> = rows.iter().flat_map(|row| &row.cells).map(|cell| cell.place).collect();
    places.filter(|_| !is_regular).into_iter().flatten().collect()
}

/// Joins the texts above each column. Empty names become `column1` and so on, and repeated ones gain a number.
pub(super) fn names(header: &[Vec<String>], width: usize) -> Vec<String> {
    let mut used = BTreeSet::new();
    let name = |column: usize| {
        let mut parts: Vec<_> =
            header.iter().filter_map(|row| row.get(column)).filter(|text| !text.is_empty()).cloned().collect();
        parts.dedup();
        let plain = if parts.is_empty() { format!("column{}", column + 1) } else { parts.join(" ") };
        let (mut name, mut number) = (plain.clone(), 1);
        while !used.insert(name.clone()) {
            number += 1;
            name = format!("{plain} {number}");
        }
        name
    };
    (0..width).map(name).collect()
}
