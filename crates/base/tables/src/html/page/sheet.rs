//! Gives the cells of a table the positions at which a browser shows them.

use std::ops::RangeInclusive;

use crate::Error;
use crate::area::{Area, COLUMNS_MAX, Position};
use crate::budget::Budget;
use crate::grid::{Cell, Layout};
use crate::html::element::{Element, Group};
use crate::html::slots::Slots;

#[derive(Default)]
pub(super) struct Sheet {
    /// The cells with text, row by row.
    pub(super) cells: Vec<Cell>,
    pub(super) layout: Layout,
    /// Whether it has a `th` element.
    pub(super) has_headings: bool,
    pub(super) has_password: bool,
}

/// A table whose end is still to come.
pub(super) struct Builder {
    depth: usize,
    slots: Slots,
    /// One for each [`Group`], because the head comes first and the foot last, wherever the page has them.
    sections: [Section; 3],
    /// The merged cells of the open group. Its end limits their rows.
    merged: Vec<Area>,
}

/// Its rows count from 1.
#[derive(Default)]
struct Section {
    height: u32,
    cells: Vec<Cell>,
    layout: Layout,
}

impl Builder {
    pub(super) fn new(table: &Element) -> Self {
        Self { depth: table.depth, slots: Slots::default(), sections: Default::default(), merged: Vec::new() }
    }

    pub(super) fn begin_group(&mut self, group: Group) {
        let merged = std::mem::take(&mut self.merged);
        let Section { height, layout, .. } = self.section();
        let limited = |Area { rows, columns }| Area { rows: *rows.start()..=(*height).min(*rows.end()), columns };
        layout.merged.extend(merged.into_iter().map(limited));
        self.slots.begin_group(group);
    }

    /// `element` is the row, or its first cell if the row has no tag.
    pub(super) fn begin_row(&mut self, element: &Element) {
        self.slots.begin_row();
        let is_hidden = element.is_hidden_within(self.depth);
        let section = self.section();
        section.height += 1;
        if is_hidden {
            section.layout.hidden_rows.push(section.height..=section.height);
        }
    }

    pub(super) fn end_row(&mut self) {
        self.slots.end_row();
    }

    /// The position of the next cell in its section.
    pub(super) fn place(&mut self, cell: &Element, budget: &mut Budget) -> Result<Position, Error> {
        if self.slots.next_column().is_none() {
            self.begin_row(cell);
        }
        let (row, taken) = (self.section().height, self.slots.next_column().unwrap_or_default());
        let columns = self.slots.place(cell, COLUMNS_MAX as usize + 1);
        if columns.end > COLUMNS_MAX as usize {
            return Err(Error::invalid(format!("a row has more than {COLUMNS_MAX} columns")));
        }
        budget.spend(columns.end - taken, 0)?;
        let column = columns.start as u32 + 1;
        if columns.len() > 1 || cell.row_span > 1 {
            let last_row = row.saturating_add(u32::try_from(cell.row_span - 1).unwrap_or(u32::MAX));
            self.merged.push(Area { rows: row..=last_row, columns: column..=columns.end as u32 });
        }
        Ok(Position { row, column })
    }

    pub(super) fn fill(&mut self, position: Position, text: &str) {
        self.section().cells.push(Cell::new(position, text.into()));
    }

    pub(super) fn finish(mut self, sheet: &mut Sheet) {
        self.begin_group(Group::Body);
        let mut rows_above = 0;
        for Section { height, cells, layout } in self.sections {
            let moved = |rows: RangeInclusive<u32>| rows.start() + rows_above..=rows.end() + rows_above;
            sheet.cells.extend(cells.into_iter().map(|mut cell| {
                cell.position.row += rows_above;
                cell
            }));
            let merged = layout.merged.into_iter().map(|Area { rows, columns }| Area { rows: moved(rows), columns });
            sheet.layout.merged.extend(merged);
            sheet.layout.hidden_rows.extend(layout.hidden_rows.into_iter().map(moved));
            rows_above += height;
        }
    }

    fn section(&mut self) -> &mut Section {
        &mut self.sections[self.slots.group as usize]
    }
}
