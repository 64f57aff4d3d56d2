//! Places the cells of a table in its columns, around the cells that reach down from earlier rows.

use std::ops::Range;

use super::element::{Element, Group};

#[derive(Default)]
pub(super) struct Slots {
    /// Where the current group of rows is shown.
    pub(super) group: Group,
    has_head: bool,
    has_foot: bool,
    /// How many rows have begun.
    row: usize,
    /// The first column after the last cell, counted from 0. `None` between rows.
    next_column: Option<usize>,
    /// For each column, the first row that no cell covers.
    free_from: Vec<usize>,
}

impl Slots {
    /// Spans end with their group. Only the first head and the first foot move to the ends of the table.
    pub(super) fn begin_group(&mut self, group: Group) {
        self.end_row();
        self.free_from.clear();
        let is_repeated = match group {
            Group::Head => std::mem::replace(&mut self.has_head, true),
            Group::Body => false,
            Group::Foot => std::mem::replace(&mut self.has_foot, true),
        };
        self.group = if is_repeated { Group::Body } else { group };
    }

    pub(super) fn begin_row(&mut self) {
        (self.row, self.next_column) = (self.row + 1, Some(0));
    }

    pub(super) fn end_row(&mut self) {
        self.next_column = None;
    }

    /// The first column after the last cell, if a row is open.
    pub(super) fn next_column(&self) -> Option<usize> {
        self.next_column
    }

    /// The columns of the next cell in the open row. Spans have no effect beyond `spanned_columns_max`.
    pub(super) fn place(&mut self, cell: &Element, spanned_columns_max: usize) -> Range<usize> {
        let next = self.next_column.unwrap_or_default();
        let start = next + self.free_from.iter().skip(next).take_while(|row| **row > self.row).count();
        let spanned_end = start.saturating_add(cell.column_span).min(spanned_columns_max);
        if cell.row_span > 1 && start < spanned_end {
            self.free_from.resize(self.free_from.len().max(spanned_end), 0);
            self.free_from[start..spanned_end].fill(self.row.saturating_add(cell.row_span));
        }
        let end = spanned_end.max(start + 1);
        self.next_column = Some(end);
        start..end
    }
}
