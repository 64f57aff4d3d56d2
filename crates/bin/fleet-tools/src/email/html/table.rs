//! Lays out a table with a tab between columns, so that a value's position in its line tells its column.
//!
//! Mail also uses tables to arrange a page. A row does so if a cell contains another table of several lines, or if one
//! cell spans all columns that have text. The cells of such a row follow each other as blocks, and keep their own tabs.

use std::ops::Range;

use super::flow::Lines;

/// Spans have no effect beyond this column.
const SPANNED_COLUMNS_MAX: usize = 64;
/// Most columns times lines of a row whose cells stand side by side. It bounds the tabs that a small input can cause.
const ROW_AREA_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct Table {
    rows: Vec<(Group, Vec<Cell>)>,
    group: Group,
    has_head: bool,
    has_foot: bool,
    /// The cells with text of the current row, if one is open.
    row: Option<Vec<Cell>>,
    next_column: usize,
    /// For each column, how many rows from the current one a cell still covers.
    covered_rows: Vec<usize>,
}

/// The groups of rows, in the order in which they are shown.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Group {
    Head,
    #[default]
    Body,
    Foot,
}

struct Cell {
    columns: Range<usize>,
    lines: Lines,
}

impl Table {
    /// Spans end with their group. Only the first head and the first foot move to the ends of the table.
    pub(super) fn begin_group(&mut self, group: Group) {
        self.end_row();
        self.covered_rows.clear();
        let is_repeated = match group {
            Group::Head => std::mem::replace(&mut self.has_head, true),
            Group::Body => false,
            Group::Foot => std::mem::replace(&mut self.has_foot, true),
        };
        self.group = if is_repeated { Group::Body } else { group };
    }

    pub(super) fn begin_row(&mut self) {
        self.end_row();
        self.row = Some(Vec::new());
    }

    pub(super) fn add(&mut self, lines: Lines, column_span: usize, row_span: usize) {
        let column =
            self.next_column + self.covered_rows.iter().skip(self.next_column).take_while(|rows| **rows > 0).count();
        self.next_column = column.saturating_add(column_span).min(SPANNED_COLUMNS_MAX).max(column + 1);
        self.covered_rows.resize(self.covered_rows.len().max(self.next_column).min(SPANNED_COLUMNS_MAX), 0);
        self.covered_rows.iter_mut().take(self.next_column).skip(column).for_each(|rows| *rows = row_span);
        let row = self.row.get_or_insert_default();
        if !lines.text.is_empty() {
            row.push(Cell { columns: column..self.next_column, lines });
        }
    }

    pub(super) fn end_row(&mut self) {
        let Some(row) = self.row.take() else { return };
        self.next_column = 0;
        self.covered_rows.iter_mut().for_each(|rows| *rows = rows.saturating_sub(1));
        if !row.is_empty() {
            self.rows.push((self.group, row));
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
