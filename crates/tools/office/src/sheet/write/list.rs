//! Tells the rows of a list apart: records, rows of formulas that wait for a record, and sums.
//!
//! Saved results play no part, because each write removes some of them.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use fleet_tables::area::{Area, Position};

use super::formula::{Kind, local_references, reads_row};
use super::operands::operands;
use super::reference::only;
use super::strings::Strings;
use super::table::Table;
use super::worksheet::{Formula, Row, Worksheet, is_number};
use crate::ooxml::xml::Element;

/// How many rows from the bottom may be sums and notes below a list.
pub(super) const FOOTER_ROWS_MAX: u32 = 20;
/// A note or the label of a sum has fewer values.
const RECORD_VALUES_MIN: usize = 2;

pub(super) struct List<'s, 'a> {
    pub(super) sheet: &'s Worksheet<'a>,
    pub(super) strings: &'s Strings,
    /// The columns that get values.
    pub(super) written: &'s BTreeSet<u32>,
    /// All its columns. Content beside them is no part of it.
    pub(super) columns: RangeInclusive<u32>,
}

impl List<'_, '_> {
    pub(super) fn last_taken(
        &self,
        numbers: &RangeInclusive<u32>,
        table: Option<&Table>,
    ) -> Result<Option<u32>, String> {
        for row in self.sheet.rows(*numbers.start()..numbers.end() + 1).rev() {
            let row = row?;
            if self.is_taken(&row, table) {
                return Ok(Some(row.number));
            }
        }
        Ok(None)
    }

    /// The rows that a formula near the `last` row adds up, if they end with a prepared row and no record follows.
    pub(super) fn summed_rows(&self, last: u32) -> Result<Option<RangeInclusive<u32>>, String> {
        for formula in self.footer_formulas(last) {
            let text = self.sheet.text(formula);
            for Area { rows, columns } in local_references(&text).filter(|it| it.is_range()).map(|it| it.area()) {
                let end = Position { row: *rows.end(), column: formula.position.column };
                if end.row < formula.position.row
                    && columns.contains(&end.column)
                    && let Some(prepared) = self.sheet.formula_at(end)
                    && self.sheet.row(end.row)?.is_some_and(|row| !self.is_taken(&row, None))
                    && !self.has_later_section(prepared)?
                {
                    return Ok(Some(rows));
                }
            }
        }
        Ok(None)
    }

    /// Adds the neighboring columns that have content in the `header` or in the row below it.
    pub(super) fn widen(&mut self, header: u32) -> Result<(), String> {
        let mut filled = BTreeSet::new();
        for row in self.sheet.rows(header..=header + 1) {
            filled
                .extend(row?.cells.iter().filter(|(_, cell)| !self.strings.is_blank(cell)).map(|(column, _)| *column));
        }

        let (left, right) = self.columns.clone().into_inner();
        let left = (1..left).rev().take_while(|column| filled.contains(column)).last().unwrap_or(left);
        let right = (right + 1..).take_while(|column| filled.contains(column)).last().unwrap_or(right);
        self.columns = left..=right;
        Ok(())
    }

    /// The first of the rows that lead to `last` without a gap. It counts as their header, unless it is the only one.
    pub(super) fn top_of(&self, last: u32) -> Result<u32, String> {
        let mut top = last;
        for row in self.sheet.rows(..last).rev() {
            let row = row?;
            if row.number + 1 != top || !self.is_taken(&row, None) {
                break;
            }
            top = row.number;
        }
        Ok(top.min(last.saturating_sub(1)))
    }

    /// The first row below the `header` that has a number or a formula. Texts above it may be units or further names.
    pub(super) fn first_record(&self, header: u32, last: u32) -> Result<u32, String> {
        for row in self.sheet.rows(header + 1..=last.max(header + 1)) {
            let row = row?;
            let mut cells = row.cells.range(self.columns.clone()).map(|(_, cell)| cell);
            if cells.any(|cell| is_number(cell) || cell.child("f").is_some()) {
                return Ok(row.number);
            }
        }
        Ok(header + 1)
    }

    /// The first row from `top` to `last` that adds up the last records. Further sums, such as a tax, and notes may follow.
    pub(super) fn closing_sum(&self, top: u32, last: u32) -> Result<Option<u32>, String> {
        let is_inside = |it: &&Formula| it.position.row >= top && self.columns.contains(&it.position.column);
        let mut sums = Vec::new();
        for formula in self.footer_formulas(last).filter(is_inside).filter(|formula| self.sums_up(formula)) {
            // The second record of a list can have the only counter or balance so far.
            let count = self.sheet.row(formula.position.row)?.map_or(0, |row| self.value_count(&row, &self.columns));
            let reads_rows = local_references(&self.sheet.text(formula)).any(|it| it.area().rows.count() > 1);
            if reads_rows || count < self.written.len().max(RECORD_VALUES_MIN) {
                sums.push(formula);
            }
        }
        let Some(lowest) = sums.first() else { return Ok(None) };
        for row in self.sheet.rows(lowest.position.row + 1..last + 1) {
            let row = row?;
            if self.is_record(&row) && !self.may_be_setting(&row) && !self.builds_on(&row, &sums) {
                return Ok(None);
            }
        }

        let adds_records = |sum: &&&Formula| {
            let text = self.sheet.text(sum);
            let above: Vec<_> = local_references(&text).filter(|it| *it.area().rows.end() < sum.position.row).collect();
            let reads_sum = above.iter().any(|it| sums.iter().any(|other| it.area().contains(other.position)));
            let has_several = above.len() > 1
                || above.iter().any(|it| it.is_range())
                || operands(&text).iter().any(|operand| operand.is_totaled);
            has_several && !reads_sum
        };
        let mut closing: Option<&Formula> = None;
        for sum in sums.iter().filter(adds_records) {
            // A lower sum that reads records below this one closes a later section.
            if closing.is_some_and(|lower| self.last_input(lower) > sum.position.row) {
                break;
            }
            closing = Some(sum);
        }
        Ok(closing.map(|sum| sum.position.row))
    }

    /// The last row above a formula that it reads.
    fn last_input(&self, formula: &Formula) -> u32 {
        let text = self.sheet.text(formula);
        let ends = local_references(&text).map(|reference| *reference.area().rows.end());
        ends.filter(|end| *end < formula.position.row).max().unwrap_or(0)
    }

    /// Fails if a row between the closing `sum` and the `last` row may start another section. No sum follows or reads it.
    pub(super) fn require_no_section(&self, sum: u32, last: u32) -> Result<(), String> {
        for row in self.sheet.rows(sum + 1..last + 1).rev() {
            let row = row?;
            if self.is_sum(&row) {
                break;
            }

            let reads_it = |formula: &Formula| reads_row(&self.sheet.text(formula), row.number);
            if self.is_record(&row) && !self.footer_formulas(last).any(reads_it) {
                return Err(format!(
                    "row {} may be a record or belong to the total in row {sum}, \
                     so the new rows have no certain place; make room with `insertRows`, and write them with `at`",
                    row.number
                ));
            }
        }
        Ok(())
    }

    /// The last row that all sums in this `row` include, if they reach beyond the `last` record.
    pub(super) fn summed_end(&self, row: u32, last: u32) -> u32 {
        let mut ends = Vec::new();
        for formula in self.footer_formulas(row).take_while(|formula| formula.position.row == row) {
            ends.extend(local_references(&self.sheet.text(formula)).map(|it| *it.area().rows.end()));
        }
        ends.into_iter().filter(|end| (last..row).contains(end)).min().unwrap_or(last)
    }

    /// Whether a row below a sum starts another section. A note has no number, or few values.
    fn is_record(&self, row: &Row) -> bool {
        let has_number = self.written.iter().filter_map(|column| row.cells.get(column)).any(is_number);
        has_number && self.value_count(row, &self.columns) * 2 > self.written.len() || self.calculates_itself(row)
    }

    /// Whether a row has no more than a label and a value, as the rate of a tax does.
    fn may_be_setting(&self, row: &Row) -> bool {
        let values = row.cells.range(self.columns.clone()).filter(|(_, cell)| self.is_value(cell));
        values.count() <= RECORD_VALUES_MIN && !self.calculates_itself(row)
    }

    /// Whether a row calculates with one of the `sums`, as a tax does. A record has copies of its formulas.
    fn builds_on(&self, row: &Row, sums: &[&Formula]) -> bool {
        let is_sum = |area: Area| sums.iter().any(|sum| area == only(sum.position));
        let reads_sum = |formula: &Formula| local_references(&self.sheet.text(formula)).any(|it| is_sum(it.area()));
        self.formulas_in(row).any(|formula| reads_sum(formula) && !self.sheet.is_filled_down(formula))
    }

    fn calculates_itself(&self, row: &Row) -> bool {
        self.formulas_in(row).any(|formula| reads_row(&self.sheet.text(formula), row.number))
    }

    fn formulas_in(&self, row: &Row) -> impl Iterator<Item = &Formula<'_>> {
        let positions = row.cells.range(self.columns.clone()).map(|(&column, _)| Position { row: row.number, column });
        positions.filter_map(|position| self.sheet.formula_at(position))
    }

    /// Whether a cell has content that is no formula.
    pub(super) fn is_value(&self, cell: &Element) -> bool {
        cell.child("f").is_none() && !self.strings.is_blank(cell)
    }

    /// The formulas near the `last` row, from there upwards.
    fn footer_formulas(&self, last: u32) -> impl Iterator<Item = &Formula<'_>> {
        let formulas = self.sheet.formulas.iter().rev().skip_while(move |it| it.position.row > last);
        formulas.take_while(move |it| it.position.row + FOOTER_ROWS_MAX > last)
    }

    /// Whether records follow a table without an empty row in between.
    pub(super) fn continues_below(&self, table: &Table) -> Result<bool, String> {
        let (first, columns) = (table.area.rows.end() + 1, &table.area.columns);
        let needed = RECORD_VALUES_MIN.min(self.written.range(columns.clone()).count());
        for (number, row) in (first..).zip(self.sheet.rows(first..)) {
            let row = row?;
            match self.value_count(&row, columns) {
                count if count == 0 || row.number != number => break,
                count if count >= needed => return Ok(true),
                _ => {}
            }
        }
        Ok(false)
    }

    /// Whether a record or another prepared row is below the last `prepared` formula of a sum.
    fn has_later_section(&self, prepared: &Formula) -> Result<bool, String> {
        for row in self.sheet.rows(prepared.position.row + 1..) {
            let row = row?;
            let is_record = self.value_count(&row, &Area::ALL.columns) >= RECORD_VALUES_MIN
                || self.sheet.has_copy(prepared, row.number);
            if is_record && !self.is_sum(&row) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// How many of the written `columns` have a value that is no formula.
    fn value_count(&self, row: &Row, columns: &RangeInclusive<u32>) -> usize {
        let cells = self.written.range(columns.clone()).filter_map(|column| row.cells.get(column));
        cells.filter(|cell| self.is_value(cell)).count()
    }

    /// Whether a row has data or a sum. One that only has formulas which wait for the written columns has neither.
    fn is_taken(&self, row: &Row, table: Option<&Table>) -> bool {
        let columns = table.map_or(&self.columns, |table| &table.area.columns).clone();
        let mut formulas = Vec::new();
        for (&column, _) in row.cells.range(columns).filter(|(_, cell)| !self.strings.is_blank(cell)) {
            match self.sheet.formula_at(Position { row: row.number, column }) {
                Some(formula) if !self.written.contains(&column) => formulas.push(formula),
                _ => return true,
            }
        }
        let is_prepared = || formulas.iter().any(|it| self.waits(it)) && !self.is_sum(row);
        table.is_none() && !formulas.is_empty() && !is_prepared()
    }

    /// Whether a formula calculates with its own row, or is one of a column of formulas that can show nothing.
    fn waits(&self, formula: &Formula) -> bool {
        let text = self.sheet.text(formula);
        reads_row(&text, formula.position.row) || text.contains(r#""""#) && self.sheet.is_filled_down(formula)
    }

    pub(super) fn is_sum(&self, row: &Row) -> bool {
        let positions = row.cells.keys().map(|&column| Position { row: row.number, column });
        positions.filter_map(|position| self.sheet.formula_at(position)).any(|formula| self.sums_up(formula))
    }

    /// Whether a formula sums up the rows above it. A counter or a balance has copies, or reads a new value.
    fn sums_up(&self, formula: &Formula) -> bool {
        let (text, Position { row, column }) = (self.sheet.text(formula), formula.position);
        let reads_above = operands(&text).iter().any(|operand| {
            let Kind::Reference(reference) = operand.token.kind else { return false };
            let Area { rows, columns } = reference.area();
            let is_column = columns.contains(&column) || operand.is_totaled && reference.is_range();
            operand.token.sheet.is_none() && *rows.end() < row && is_column
        });
        let is_new = |area: Area| area.rows == (row..=row) && self.written.range(area.columns).next().is_some();
        reads_above && !self.sheet.is_filled_down(formula) && !local_references(&text).any(|it| is_new(it.area()))
    }
}
