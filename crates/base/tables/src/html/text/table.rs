//! Lays out a table with a tab between columns, so that a value's position in its line tells its column.
//!
//! Mail also uses tables to arrange a page. A row does so if a cell contains another table of several lines, or if one
//! cell spans all columns that have text. The cells of such a row follow each other as blocks, and keep their own tabs.

use std::ops::Range;

use crate::html::element::{Element, Group};
use crate::html::flow::Lines;
use crate::html::slots::Slots;

/// Spans have no effect beyond this column.
const SPANNED_COLUMNS_MAX: usize = 64;
/// Most columns times lines of a row whose cells stand side by side. It bounds the tabs that a small input can cause.
const ROW_AREA_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct Table {
    slots: Slots,
    /// The rows with text, and their cells with text.
    rows: Vec<(Group, Vec<Cell>)>,
    row: Vec<Cell>,
}

struct Cell {
    columns: Range<usize>,
    lines: Lines,
}

impl Table {
    pub(super) fn begin_group(&mut self, group: Group) {
        self.end_row();
        self.slots.begin_group(group);
    }

    pub(super) fn begin_row(&mut self) {
        self.end_row();
        self.slots.begin_row();
    }

    pub(super) fn add(&mut self, cell: &Element, lines: Lines) {
        if self.slots.next_column().is_none() {
            self.begin_row();
        }
        let columns = self.slots.place(cell, SPANNED_COLUMNS_MAX);
        if !lines.text.is_empty() {
            self.row.push(Cell { columns, lines });
        }
    }

    pub(super) fn end_row(&mut self) {
        self.slots.end_row();
        if !self.row.is_empty() {
            self.rows.push((self.slots.group, std::mem::take(&mut self.row)));
        }
    }

    pub(super) fn finish(mut self) -> String {
        self.end_row();
        self.rows.sort_by_key(|(group, _)| *group);
        let starts = || self.rows.iter().flat_map(|(_, row)| row).map(|cell| cell.columns.start);
        let (first, last) = (starts().min().unwrap_or_default(), starts().max().unwrap_or_default());
        self.rows.iter().map(|(_, row)| lay_out(row, first, last)).collect::<Vec<_>>().join("\n")
    }
}

/// The table has text from the column `first` to the column `last`. Empty columns at the left are a margin.
fn lay_out(row: &[Cell], first: usize, last: usize) -> String {
    let height = row.iter().map(|cell| cell.lines.text.lines().count()).max().unwrap_or_default();
    let width = row.last().map_or(0, |cell| cell.columns.start + 1);
    let arranges_page =
        row.iter().any(|cell| cell.lines.has_rows || cell.columns.contains(&first) && cell.columns.contains(&last));
    if arranges_page || height > 1 && width.saturating_mul(height) > ROW_AREA_MAX {
        return row.iter().map(|cell| cell.lines.text.trim_start_matches('\n')).collect::<Vec<_>>().join("\n");
    }
    // The first line has the first line of each cell, and so on.
    let mut lines = vec![(String::new(), first); height];
    for cell in row {
        for ((line, column), text) in lines.iter_mut().zip(cell.lines.text.lines()) {
            if !text.is_empty() {
                line.push_str(&"\t".repeat(cell.columns.start - std::mem::replace(column, cell.columns.start)));
                line.push_str(text.replace('\t', " ").trim_start_matches(' '));
            }
        }
    }
    lines.into_iter().map(|(line, _)| line).skip_while(String::is_empty).collect::<Vec<_>>().join("\n")
}
