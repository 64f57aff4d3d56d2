//! Lets a plain list gain the rows that are inserted above or among its records, or above its sum, as a table does.

use std::collections::BTreeSet;

use fleet_tables::CELLS_MAX;
use fleet_tables::area::{Area, Position};

use super::shift::Shift;
use crate::sheet::write::changes::{Changes, Entry};
use crate::sheet::write::formula::{Kind, copied, local_references, named_sheets, reads_row, with_references};
use crate::sheet::write::list::List;
use crate::sheet::write::operands::operands;
use crate::sheet::write::rewrite::{Role, rewrite_formulas};
use crate::sheet::write::strings::Strings;
use crate::sheet::write::sums::Sums;
use crate::sheet::write::table::Table;
use crate::sheet::write::workbook::Workbook;
use crate::sheet::write::worksheet::{Worksheet, is_number};

/// Whether a sum down a column starts in this `row`, and the row above is no record.
pub(super) fn starts_sum(book: &Workbook, index: usize, row: u32) -> Result<bool, String> {
    let source = book.package.read(&book.sheets[index].part)?;
    let sheet = Worksheet::parse(&source)?;
    let Some(above) = sheet.row(row - 1)? else { return Ok(false) };
    let strings = Strings::load(book)?;
    let is_named = |area: &Area| {
        let mut cells = above.cells.range(area.columns.clone()).map(|(_, cell)| cell);
        cells.any(|cell| !strings.is_blank(cell) && !is_number(cell) && cell.child("f").is_none())
    };

    let sums = Sums::of_book(book)?;
    let mut ranges = sums.ranges_on(index);
    Ok(ranges.any(|area| *area.rows.start() == row && is_vertical(area) && is_named(area)))
}

/// Lets the ranges that started at the first record start at the new rows. The rows have moved already.
pub(super) fn extend_upwards(book: &mut Workbook, shift: &Shift) -> Result<(), String> {
    rewrite_formulas(book, &|site, text| {
        Ok(with_references(text, |name, reference| {
            let sheets = name.map_or(site.sheet.map(|own| own..=own), |name| named_sheets(&shift.sheets, name));
            let area = reference.area();
            let is_for_all_records = match site.role {
                Role::Cell(at)
                    if site.is_filled_down || site.sheet == Some(shift.sheet) && at.row == *area.rows.start() =>
                {
                    reference.has_fixed_start() || !site.is_filled_down && area.rows.start() < area.rows.end()
                }
                Role::Cell(_) | Role::Series => true,
                Role::Rule => reference.has_fixed_start(),
                Role::Single | Role::Scope => false,
            };
            let grows = sheets == Some(shift.sheet..=shift.sheet)
                && *area.rows.start() == shift.row + shift.count
                && reference.is_range()
                && is_vertical(&area)
                && is_for_all_records;
            Some(if grows { reference.with_rows(shift.row..=*area.rows.end()) } else { reference })
        }))
    })
}

fn is_vertical(area: &Area) -> bool {
    area.rows.start() < area.rows.end() || area.columns.start() == area.columns.end()
}

/// The formulas for new rows between two records, or above the first one. The rows have moved already.
pub(super) fn column_formulas(book: &Workbook, shift: &Shift, is_first: bool) -> Result<Changes, String> {
    let source = book.package.read(&book.sheets[shift.sheet].part)?;
    let sheet = Worksheet::parse(&source)?;
    let mut changes = Changes::default();
    let next = shift.row + shift.count;
    let (model, witness) = if is_first { (next, next + 1) } else { (shift.row - 1, next) };
    for formula in sheet.formulas.iter().filter(|it| it.position.row == model && it.array().is_none()) {
        let origin = formula.position;
        let text = sheet.text(formula);
        let is_empty = sheet.formula_at(Position { row: shift.row, ..origin }).is_none();
        let is_running = local_references(&text)
            .any(|it| it.has_fixed_start() && !it.has_fixed_end() && *it.area().rows.end() == origin.row);
        // The only record has no copy of its formulas.
        let is_summed = || {
            let below = sheet.formula_at(Position { row: witness, ..origin });
            below.is_some_and(|sum| local_references(&sheet.text(sum)).any(|it| it.area().contains(origin)))
        };
        let is_repeated = sheet.has_copy(formula, witness) || is_first && is_summed();
        if !is_empty || !is_repeated || !(is_running || reads_row(&text, origin.row)) {
            continue;
        }

        if changes.cells.len() + shift.count as usize > CELLS_MAX {
            return Err(format!("the new rows would have more than {CELLS_MAX} formulas; insert fewer rows"));
        }
        for position in shift.span().map(|row| Position { row, ..origin }) {
            changes.enter(position, Entry::Formula { text: copied(&text, origin, position), is_array: false });
        }
    }
    Ok(changes)
}

/// The list that ends directly above the new rows, if the next row with content adds it up. The rows have not moved yet.
pub(super) fn summed_above(book: &Workbook, shift: &Shift) -> Result<Option<Table>, String> {
    let source = book.package.read(&book.sheets[shift.sheet].part)?;
    let sheet = Worksheet::parse(&source)?;
    let Some(next) = sheet.formulas.iter().map(|it| it.position.row).find(|row| *row >= shift.row) else {
        return Ok(None);
    };

    let mut summed = None;
    for formula in sheet.formulas.iter().filter(|it| it.position.row == next && !sheet.is_filled_down(it)) {
        for operand in operands(&sheet.text(formula)).iter().filter(|it| it.token.sheet.is_none()) {
            if let Kind::Reference(reference) = operand.token.kind
                && reference.is_range()
                && reference.area().rows.end() + 1 == shift.row
                && (operand.is_totaled || reference.area().rows.count() > 1)
            {
                summed.get_or_insert(reference.area());
            }
        }
    }
    let Some(Area { rows, columns }) = summed else { return Ok(None) };

    let strings = Strings::load(book)?;
    let written: BTreeSet<u32> = columns.clone().collect();
    let mut list = List { sheet: &sheet, strings: &strings, written: &written, columns };
    if list.last_taken(&(shift.row..=next - 1), None)?.is_some() {
        return Ok(None);
    }
    list.widen(rows.start().saturating_sub(1))?;
    let first = list.first_record(rows.start() - 1, *rows.end())?;
    Ok(Some(Table::of_list(shift.sheet, first..=*rows.end(), list.columns, Some(next + shift.count))))
}
