//! Decides what becomes of one reference to the sheet of a table that gains rows.

use std::ops::RangeInclusive;

use fleet_tables::area::Area;

use super::reference::{Reference, overlap};
use super::rewrite::{Role, Site};
use super::table::Table;

/// A reference, and how it is used.
pub(super) struct Stretch<'t> {
    /// Before it grows.
    pub(super) table: &'t Table,
    pub(super) site: Site,
    pub(super) reference: Reference,
    /// Whether it is a whole argument of a function such as `SUM`.
    pub(super) is_totaled: bool,
    /// Whether its columns outside the table are empty beside the new rows.
    pub(super) has_room: bool,
}

impl Stretch<'_> {
    /// Its rows after the table gains `count` rows; `None` if no range is certain to keep its meaning.
    pub(super) fn rows(&self, count: u32) -> Option<RangeInclusive<u32>> {
        let (rows, last) = (self.reference.area().rows, *self.table.body().end());
        if self.is_beside_table() || self.is_relative_rule() {
            Some(rows)
        } else if (last + 1..last + count).contains(rows.end()) && self.has_spare_rows() {
            self.has_room.then_some(*rows.start()..=last + count)
        } else if *rows.end() != last {
            self.rows_with_total(count)
        } else if self.site.role == Role::Scope {
            Some(*rows.start()..=last + count)
        } else if self.means_last_row() {
            self.has_room.then_some(*rows.start()..=last + count)
        } else {
            // A total such as `=B2+B3` would miss the new rows.
            (!self.is_in_total_row()).then_some(rows)
        }
    }

    /// Whether its end moves with the row of its formula, as in a running total.
    pub(super) fn is_running(&self) -> bool {
        let rows = self.reference.area().rows;
        let is_first = self.reference.has_fixed_start() && self.row().is_some_and(|row| rows == (row..=row));
        !self.reference.has_fixed_end() && (self.is_repeated() || is_first)
    }

    /// Whether a reference that ends below the last row is meant for all records, also for future ones.
    fn has_spare_rows(&self) -> bool {
        !self.table.has_total && self.site.role != Role::Single && self.has_all_rows() && !self.is_running()
    }

    /// Whether a reference that ends in the last row does so by intent.
    fn means_last_row(&self) -> bool {
        match self.site.role {
            Role::Single => false,
            // A chart has a single cell for a column of one row.
            Role::Series => self.has_all_rows() && !self.is_across_one_row(),
            _ if self.is_in_total_row() => self.reference.is_range() || self.is_totaled,
            _ if !self.reference.is_range() || self.is_running() => false,
            _ if self.is_remainder() => true,
            _ => self.has_all_rows() && (self.reference.has_fixed_end() || !self.is_across_one_row()),
        }
    }

    /// The rows of a reference that does not end in the last row, when the total row moves down.
    fn rows_with_total(&self, count: u32) -> Option<RangeInclusive<u32>> {
        let (top, bottom) = self.reference.area().rows.into_inner();
        let (total, new_total) = (self.table.body().end() + 1, self.table.body().end() + 1 + count);
        let is_apart = bottom < total || top > new_total;
        let has_both_places = top < total && bottom >= new_total;
        if !self.table.has_total || is_apart || has_both_places {
            Some(top..=bottom)
        } else if top < total && (self.is_within_columns() || self.site.role == Role::Scope) {
            Some(top..=new_total)
        } else {
            (top == total && self.is_within_columns()).then(|| new_total..=bottom.max(new_total))
        }
    }

    /// Whether it is like `B3:B$9` in a column of formulas: from each row to the end.
    fn is_remainder(&self) -> bool {
        self.is_repeated() && self.reference.has_fixed_end() && !self.reference.has_fixed_start()
    }

    fn is_relative_rule(&self) -> bool {
        self.site.role == Role::Rule && self.reference.reach().rows != self.reference.area().rows
    }

    fn is_beside_table(&self) -> bool {
        !overlap(&self.reference.area(), &Area { rows: Area::ALL.rows, ..self.table.area.clone() })
    }

    fn is_within_columns(&self) -> bool {
        let (own, all) = (self.reference.area().columns, &self.table.area.columns);
        all.contains(own.start()) && all.contains(own.end())
    }

    fn has_all_rows(&self) -> bool {
        self.reference.area().rows.contains(self.table.body().start())
    }

    fn is_across_one_row(&self) -> bool {
        let Area { rows, columns } = self.reference.area();
        rows.start() == rows.end() && columns.start() != columns.end()
    }

    /// Whether its formula is one of a column of copies. In a table, new rows may get the first copy.
    fn is_repeated(&self) -> bool {
        self.site.is_filled_down || self.row_in_table().is_some_and(|row| self.table.body().contains(&row))
    }

    fn is_in_total_row(&self) -> bool {
        let is_below_list = self.table.sum_row.is_some() && self.row() >= self.table.sum_row;
        is_below_list || self.row_in_table().is_some_and(|row| row > *self.table.body().end())
    }

    /// The row of its formula, if that is on the sheet of the table.
    fn row(&self) -> Option<u32> {
        let Role::Cell(position) = self.site.role else { return None };
        (self.site.sheet == Some(self.table.sheet)).then_some(position.row)
    }

    fn row_in_table(&self) -> Option<u32> {
        self.row().filter(|_| matches!(self.site.role, Role::Cell(position) if self.table.area.contains(position)))
    }
}
