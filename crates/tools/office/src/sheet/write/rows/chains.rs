//! Keeps a column whole in which each formula continues the row above, such as a running balance or a counter.

use fleet_tables::CELLS_MAX;
use fleet_tables::area::Position;

use super::shift::Shift;
use crate::sheet::write::changes::{Changes, Entry};
use crate::sheet::write::formula::{copied, local_references, reads_row, with_references};
use crate::sheet::write::reference::{Reference, only};
use crate::sheet::write::workbook::Workbook;
use crate::sheet::write::worksheet::{Formula, Worksheet, is_number};

/// The columns whose chains the new rows would cut. The rows have not moved yet.
pub(super) fn cut_columns(book: &Workbook, shift: &Shift) -> Result<Vec<u32>, String> {
    let source = book.package.read(&book.sheets[shift.sheet].part)?;
    let sheet = Worksheet::parse(&source)?;
    let links_in = |row: u32| {
        let sheet = &sheet;
        sheet.formulas.iter().filter(move |formula| formula.position.row == row && is_link(sheet, formula))
    };
    let columns: Vec<u32> = links_in(shift.row).map(|formula| formula.position.column).collect();

    let Some(row) = sheet.row(shift.row)? else { return Ok(columns) };
    for second in links_in(shift.row + 1).filter(|second| !columns.contains(&second.position.column)) {
        let first = Position { row: shift.row, ..second.position };
        let has_value = row.cells.get(&first.column).is_some_and(|cell| is_number(cell) || cell.child("f").is_some());
        if has_value && local_references(&sheet.text(second)).any(|reference| reference.area() == only(first)) {
            return Err(format!(
                "the running value that starts in {first} would leave out the new rows; insert them below row {}",
                first.row
            ));
        }
    }
    Ok(columns)
}

/// Gives the new rows the formulas of these `columns`, and lets the next row continue them. The rows have moved already.
pub(super) fn mend(book: &Workbook, shift: &Shift, columns: &[u32], changes: &mut Changes) -> Result<(), String> {
    if columns.is_empty() {
        return Ok(());
    }
    if columns.len() * shift.count as usize > CELLS_MAX {
        return Err(format!("the new rows would have more than {CELLS_MAX} formulas; insert fewer rows"));
    }

    let source = book.package.read(&book.sheets[shift.sheet].part)?;
    let sheet = Worksheet::parse(&source)?;
    let next = shift.row + shift.count;
    for formula in columns.iter().filter_map(|&column| sheet.formula_at(Position { row: next, column })) {
        let origin = formula.position;
        let text = with_references(&sheet.text(formula), |name, reference| match name {
            None if ends_above(reference, shift.row) => reference.copied(Position { row: shift.row, ..origin }, origin),
            _ => Some(reference),
        });
        for position in (shift.row..=next).map(|row| Position { row, ..origin }) {
            changes.enter(position, Entry::Formula { text: copied(&text, origin, position), is_array: false });
        }
    }
    Ok(())
}

/// Whether a formula continues the row above. The second of two records has no copy yet.
fn is_link(sheet: &Worksheet, formula: &Formula) -> bool {
    let Position { row, column } = formula.position;
    let text = sheet.text(formula);
    let above = Position { row: row - 1, column };
    let is_second = || {
        reads_row(&text, row)
            && local_references(&text).any(|reference| reference.area() == only(above))
            && sheet.formula_at(above).is_some_and(|first| reads_row(&sheet.text(first), above.row))
    };
    formula.array().is_none()
        && local_references(&text).any(|reference| ends_above(reference, row))
        && (sheet.is_filled_down(formula) || is_second())
}

fn ends_above(reference: Reference, row: u32) -> bool {
    !reference.has_fixed_end() && reference.area().rows.end() + 1 == row
}
