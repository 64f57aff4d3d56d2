//! Keeps a list or a table whole when a call writes at fixed addresses.
//!
//! Records beyond its end extend it, as appended ones do. Old records must not remain among the new ones, and a record
//! must not replace a sum. A cell that the call itself writes is never an obstacle, so the call can be repeated.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use fleet_tables::area::{Area, Position};

use super::append::extend;
use super::changes::{Changes, Entry};
use super::content::Content;
use super::formula::{Kind, reads_row};
use super::list::List;
use super::operands::operands;
use super::reference::overlap;
use super::render::Effects;
use super::strings::Strings;
use super::table::Table;
use super::typing::Listing;
use super::workbook::Workbook;
use super::worksheet::Worksheet;

/// The rows that a call writes without `append`.
pub(super) struct Block {
    /// It has no rows if the call has none.
    pub(super) area: Area,
    /// Whether they start with their header.
    pub(super) has_header: bool,
    /// Whether the caller has chosen their place.
    pub(super) is_placed: bool,
}

/// Extends the tables and the list that `changes` continue. `old` is the sheet before the call.
pub(super) fn follow(
    book: &mut Workbook,
    index: usize,
    old: &str,
    block: Option<&Block>,
    changes: &mut Changes,
    effects: &mut Effects,
) -> Result<(), String> {
    let mut tables = Table::all_on(book, index)?;
    if let Some(block) = block {
        let strings = Strings::load(book)?;
        let sheet = Worksheet::parse(old)?;
        let written: BTreeSet<u32> = block.area.columns.clone().collect();
        let columns = block.area.columns.clone();
        let mut list = List { sheet: &sheet, strings: &strings, written: &written, columns };
        if !effects.is_cleared {
            block.require_no_leftovers(&list, changes)?;
            block.require_kept_sums(&list, changes)?;
        }

        for table in tables.iter().filter(|table| table.has_total && overlap(&table.area, &block.area)) {
            let total = *table.area.rows.end();
            if block.area.rows.contains(&total) && is_record(changes, total, &table.area.columns) {
                return Err(replaced_sum(total));
            }
        }

        if !tables.iter().any(|table| overlap(&table.area, &block.with_row_above())) {
            tables.extend(block.continued_list(&mut list, index)?);
        }
    }

    for table in tables.iter().filter(|table| !table.has_total) {
        let below = table.area.rows.end() + 1..;
        let count = below.take_while(|row| is_record(changes, *row, &table.area.columns)).map(|_| 1).sum();
        extend(book, table, count, changes, effects)?;
    }
    Ok(())
}

impl Block {
    pub(super) fn listing(&self, is_cleared: bool) -> Listing {
        Listing {
            area: self.area.clone(),
            has_header: self.has_header,
            first_witness: if self.has_header { *self.area.rows.start() } else { 1 },
            last_witness: *self.area.rows.end(),
            is_replacement: self.has_header || is_cleared,
        }
    }

    fn with_row_above(&self) -> Area {
        Area { rows: self.area.rows.start() - 1..=*self.area.rows.end(), ..self.area.clone() }
    }

    /// The old list that ends within these rows, or directly above them.
    fn continued_list(&self, list: &mut List, sheet: usize) -> Result<Option<Table>, String> {
        let top = self.area.rows.start() - u32::from(!self.has_header);
        let Some(mut last) = list.last_taken(&(top..=*self.area.rows.end()), None)? else { return Ok(None) };
        if let Some(sum) = list.closing_sum(top, last)? {
            last = list.last_taken(&(top..=sum - 1), None)?.unwrap_or(top);
        }

        let header = if self.has_header { top } else { list.top_of(last)? };
        list.widen(header)?;
        let first = list.first_record(header, last)?;
        Ok((first <= last).then(|| Table::of_list(sheet, first..=last, list.columns.clone(), None)))
    }

    /// Fails if these rows replace only a part of an old list.
    fn require_no_leftovers(&self, list: &List, changes: &Changes) -> Result<(), String> {
        if self.is_placed && !self.has_header {
            return Ok(());
        }

        let Area { rows, columns } = &self.area;
        let below = rows.end() + 1;
        for row in list.sheet.rows((rows.start() + 1).min(below)..=below) {
            let row = row?;
            let doubtful = match row.number == below {
                true if list.is_sum(&row) => continue,
                false if !self.is_placed => *columns.start()..=columns.end() + 1,
                _ => columns.clone(),
            };
            let values = row.cells.range(doubtful).filter(|(_, cell)| list.is_value(cell));
            let mut positions = values.map(|(&column, _)| Position { row: row.number, column });
            if let Some(leftover) = positions.find(|position| changes.entry(*position).is_none()) {
                return Err(format!(
                    "the old value in {leftover} would remain next to the new rows; \
                     set `clear` to replace the old rows, or `append` to keep them"
                ));
            }
        }
        Ok(())
    }

    fn require_kept_sums(&self, list: &List, changes: &Changes) -> Result<(), String> {
        let Area { rows, columns } = &self.area;
        match list.closing_sum(*rows.start(), *rows.end())? {
            Some(sum) if is_record(changes, sum, columns) => Err(replaced_sum(sum)),
            _ => Ok(()),
        }
    }
}

fn replaced_sum(row: u32) -> String {
    format!("a record would replace the totals in row {row}; use `append`, or make room with `insertRows`")
}

/// Whether a row gets values in these `columns`, and no sum of the rows above it.
fn is_record(changes: &Changes, row: u32, columns: &RangeInclusive<u32>) -> bool {
    let mut has_value = false;
    let start = Position { row, column: *columns.start() };
    for (_, change) in changes.cells.range(start..=Position { row, column: *columns.end() }) {
        match &change.entry {
            Some(Entry::Content(Content::Formula(text))) if is_total(text, row) => return false,
            Some(Entry::Content(Content::Blank | Content::Formula(_))) | None => {}
            Some(_) => has_value = true,
        }
    }
    has_value
}

/// Whether a formula in this `row` calculates only with the rows above it.
fn is_total(formula: &str, row: u32) -> bool {
    let operands = operands(formula);
    let reads_above = operands.iter().any(|operand| match operand.token.kind {
        Kind::Reference(reference) => operand.token.sheet.is_none() && *reference.area().rows.end() < row,
        _ => operand.is_totaled,
    });
    reads_above && !reads_row(formula, row)
}
