//! Removes the saved results that a change makes stale, on all sheets. Other formulas keep their results.
//!
//! Spreadsheet programs calculate a missing result when they open the file, and `read` reports it.

use std::collections::BTreeSet;

use fleet_tables::area::{Area, Position};

use super::area_index::AreaIndex;
use super::inputs::Resolver;
use super::reference::{only, top_left};
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{Formula, FormulaKind, Worksheet};
use super::xml::{Element, Patch};

/// The formulas of a workbook and the cells that they read.
struct Dependencies {
    /// The sheet and the cells that each formula can fill.
    outputs: Vec<(usize, Area)>,
    /// For each sheet, the areas that formulas read.
    readers: Vec<Vec<(Area, usize)>>,
    /// The formulas that may read any cell.
    opaque: Vec<usize>,
}

/// Returns whether a formula depends on the `changed` areas of sheets.
pub(super) fn remove_results(book: &mut Workbook, changed: Vec<(usize, Area)>) -> Result<bool, String> {
    if changed.is_empty() {
        return Ok(false);
    }
    let stale = Dependencies::of(book)?.stale(changed);
    for (index, part) in book.grids() {
        if !stale[index].is_empty() {
            let source = book.package.read(&part)?;
            let patch = without_results(&Worksheet::parse(&source)?, &stale[index])?;
            book.package.apply(&part, &source, patch);
        }
    }
    Ok(stale.iter().any(|cells| !cells.is_empty()))
}

impl Dependencies {
    fn of(book: &Workbook) -> Result<Self, String> {
        let tables = book.grids().into_iter().map(|(index, _)| Table::all_on(book, index));
        let tables = tables.collect::<Result<Vec<_>, _>>()?.concat();
        let mut resolver = Resolver::new(book.sheet_names(), tables, book.names()?);
        let mut all = Self { outputs: Vec::new(), readers: vec![Vec::new(); book.sheets.len()], opaque: Vec::new() };
        for (index, part) in book.grids() {
            let source = book.package.read(&part)?;
            // Most large sheets have no formula, and a search is much faster than a parser.
            if !source.contains("</f") && !source.contains(":f") && !source.contains("dataTable") {
                continue;
            }
            let sheet = Worksheet::parse(&source)?;
            for formula in &sheet.formulas {
                let (number, text) = (all.outputs.len(), sheet.text(formula));
                all.outputs.push((index, output(formula)));
                // A data table has no text.
                match resolver.inputs(&text, index, Some(formula.position)).filter(|_| !text.is_empty()) {
                    Some(inputs) => {
                        inputs.into_iter().for_each(|(sheet, area)| all.readers[sheet].push((area, number)))
                    }
                    None => all.opaque.push(number),
                }
            }
        }
        Ok(all)
    }

    /// For each sheet, the formulas that depend on the `changed` areas, directly or through other formulas.
    fn stale(self, mut changed: Vec<(usize, Area)>) -> Vec<BTreeSet<Position>> {
        let mut stale = vec![BTreeSet::new(); self.readers.len()];
        let mut readers: Vec<_> = self.readers.into_iter().map(AreaIndex::new).collect();
        let mut found = self.opaque;
        loop {
            for (sheet, area) in found.into_iter().map(|formula| &self.outputs[formula]) {
                if stale[*sheet].insert(top_left(area)) {
                    changed.push((*sheet, area.clone()));
                }
            }
            let Some((sheet, area)) = changed.pop() else { return stale };
            found = readers[sheet].take(&area);
        }
    }
}

/// The cells that a formula can fill, starting with its own.
fn output(formula: &Formula) -> Area {
    let Position { row, column } = formula.position;
    let end = match formula.kind {
        FormulaKind::DynamicArray(_) => Area::ALL,
        _ => formula.array().cloned().unwrap_or(only(formula.position)),
    };
    Area { rows: row..=row.max(*end.rows.end()), columns: column..=column.max(*end.columns.end()) }
}

fn without_results(sheet: &Worksheet, stale: &BTreeSet<Position>) -> Result<Patch, String> {
    let (mut patch, mut filled) = (Patch::default(), BTreeSet::new());
    for formula in stale.iter().filter_map(|position| sheet.formula_at(*position)) {
        remove_result(&sheet.cell_of(formula)?, &mut patch);
        let Some(area) = formula.array().filter(|area| **area != only(formula.position)) else { continue };
        for row in sheet.rows(area.rows.clone()) {
            let row = row?;
            for (&column, cell) in row.cells.range(area.columns.clone()) {
                let position = Position { row: row.number, column };
                if sheet.formula_at(position).is_none() && filled.insert(position) {
                    remove_result(cell, &mut patch);
                }
            }
        }
    }
    Ok(patch)
}

fn remove_result(cell: &Element, patch: &mut Patch) {
    // Only the first cell of an array has a formula, so the others would look empty. They get the empty formula with
    // which Excel marks the cells of an array that it calculates on each opening.
    let mark = || cell.new_tag("f").with("ca", 1).around("");
    let formula = cell.child("f").map_or_else(mark, |formula| formula.xml().to_owned());
    if formula != cell.inner_xml() {
        patch.replace(cell, cell.tag().without(&["t", "vm"]).around(&formula));
    }
}
