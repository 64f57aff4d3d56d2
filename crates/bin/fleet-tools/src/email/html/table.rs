//! Lays out a table with a tab between columns, so that a value's position in its line tells its column.
//!
//! Mail also uses tables to arrange a page. A row does so if a cell contains another table of several lines, or if it has
//! only one cell with text and that has several lines. The cells of such a row follow each other as blocks.

use super::flow::Lines;

/// Spans have no effect beyond this column.
const SPANNED_COLUMNS_MAX: usize = 64;
/// Most columns times lines of a row whose cells stand side by side. It bounds the tabs that a small input can cause.
const ROW_AREA_MAX: usize = 10_000;

#[derive(Default)]
pub(super) struct Table {
    rows: Vec<Vec<Cell>>,
    /// The cells with text of the current row.
    row: Vec<Cell>,
    next_column: usize,
    /// For each column, how many rows from the current one a cell still covers.
    covered_rows: Vec<usize>,
}

struct Cell {
    column: usize,
    lines: Lines,
}

impl Table {
    pub(super) fn add(&mut self, lines: Lines, column_span: usize, row_span: usize) {
        let column =
            self.next_column + self.covered_rows.iter().skip(self.next_column).take_while(|rows| **rows > 0).count();
        self.next_column = column.saturating_add(column_span).min(SPANNED_COLUMNS_MAX).max(column + 1);
        self.covered_rows.resize(self.covered_rows.len().max(self.next_column).min(SPANNED_COLUMNS_MAX), 0);
        self.covered_rows.iter_mut().take(self.next_column).skip(column).for_each(|rows| *rows = row_span);
        if !lines.text.is_empty() {
            self.row.push(Cell { column, lines });
        }
    }

    pub(super) fn end_row(&mut self) {
        if std::mem::take(&mut self.next_column) > 0 {
            self.covered_rows.iter_mut().for_each(|rows| *rows = rows.saturating_sub(1));
        }
        if !self.row.is_empty() {
            self.rows.push(std::mem::take(&mut self.row));
        }
    }

    pub(super) fn finish(mut self) -> String {
        self.end_row();
        // Empty columns at the left are a margin.
        let margin = self.rows.iter().map(|row| row[0].column).min().unwrap_or_default();
        self.rows.iter().map(|row| lay_out(row, margin)).collect::<Vec<_>>().join("\n")
    }
}

/// The first line has the first line of each cell, and so on.
fn lay_out(row: &[Cell], margin: usize) -> String {
    let height = row.iter().map(|cell| cell.lines.text.lines().count()).max().unwrap_or_default();
    let width = row.last().map_or(0, |cell| cell.column + 1);
    let arranges_page = row.len() == 1 || row.iter().any(|cell| cell.lines.has_rows);
    if height > 1 && (arranges_page || width.saturating_mul(height) > ROW_AREA_MAX) {
        return row.iter().map(|cell| cell.lines.text.as_str()).collect::<Vec<_>>().join("\n");
    }
    let mut lines = vec![(String::new(), margin); height];
    for cell in row {
        for ((line, column), text) in lines.iter_mut().zip(cell.lines.text.lines()) {
            if !text.is_empty() {
                line.push_str(&"\t".repeat(cell.column - std::mem::replace(column, cell.column)));
                line.push_str(text.trim_start_matches(' '));
            }
        }
    }
    lines.into_iter().map(|(line, _)| line).collect::<Vec<_>>().join("\n")
}
