//! Removes the saved results that a change makes stale, on all sheets. Other formulas keep their results.
//!
//! Spreadsheet programs calculate a missing result when they open the file, and `read` reports it.

use std::collections::BTreeSet;

use fleet_tables::area::{Area, Position};

use super::area_index::AreaIndex;
use super::formula::qualified;
use super::inputs::{Inputs, Resolver};
use super::reference::{only, top_left};
use super::table::Table;
use super::workbook::Workbook;
use super::worksheet::{Formula, FormulaKind, Worksheet};
use crate::ooxml::xml::{Element, Patch, escaped};

/// A formula in the graph of dependencies.
struct Node {
    sheet: usize,
    output: Area,
    inputs: Inputs,
    has_result: bool,
}

/// Returns whether a formula depends on the `changed` areas of sheets, or on rows that `are_moving`.
pub(super) fn remove_results(
    book: &mut Workbook,
    changed: Vec<(usize, Area)>,
    are_moving: bool,
) -> Result<bool, String> {
    if changed.is_empty() {
        return Ok(false);
    }
    let tables = all_tables(book)?;
    let (mut nodes, sheet_count) = (nodes(book, tables.clone(), are_moving, output)?, book.sheets.len());
    for (sheet, area) in changed.iter().filter(|_| are_moving) {
        let slipping = nodes.iter_mut().filter(|node| may_slip(node, *sheet, *area.rows.start()));
        slipping.filter_map(|node| node.inputs.as_mut()).for_each(|inputs| inputs.push((*sheet, area.clone())));
    }
    let mut stale = dependents(&nodes, sheet_count, changed);
    // LibreOffice would calculate the missing results from the placeholders.
    if book.has_placeholders {
        let needed = precedents(&nodes, sheet_count, &stale);
        stale.extend(needed);
    }
    let mut cells = vec![BTreeSet::<Position>::new(); sheet_count];
    for node in stale.iter().map(|number| &nodes[*number]) {
        cells[node.sheet].insert(top_left(&node.output));
    }
    drop(nodes);
    for (index, part) in book.grids().into_iter().filter(|(index, _)| !cells[*index].is_empty()) {
        let source = book.package.read(&part)?;
        let tables: Vec<_> = tables.iter().filter(|table| table.sheet == index).collect();
        let patch = without_results(&Worksheet::parse(&source)?, &cells[index], &tables)?;
        book.package.apply(&part, &source, patch);
    }
    Ok(!stale.is_empty())
}

/// For each sheet, the cells of the formulas that are in the `changed` areas, or depend on them.
#[cfg(feature = "formulas")]
pub(super) fn affected_cells(
    book: &Workbook,
    changed: Vec<(usize, Area)>,
) -> Result<std::collections::BTreeMap<usize, BTreeSet<Position>>, String> {
    let nodes =
        nodes(book, all_tables(book)?, false, |formula| formula.array().cloned().unwrap_or(only(formula.position)))?;
    let sheet_count = book.sheets.len();
    let own = reachable(&nodes, sheet_count, changed.clone(), outputs, |_| Vec::new());
    let changed = changed.into_iter().chain(own.iter().flat_map(|number| outputs(&nodes[*number]))).collect();

    let mut cells = std::collections::BTreeMap::<usize, BTreeSet<Position>>::new();
    for node in own.union(&dependents(&nodes, sheet_count, changed)).map(|number| &nodes[*number]) {
        let Area { rows, columns } = &node.output;
        let positions = rows.clone().flat_map(|row| columns.clone().map(move |column| Position { row, column }));
        cells.entry(node.sheet).or_default().extend(positions);
    }
    Ok(cells)
}

pub(super) fn all_tables(book: &Workbook) -> Result<Vec<Table>, String> {
    let tables = book.grids().into_iter().map(|(index, _)| Table::all_on(book, index));
    Ok(tables.collect::<Result<Vec<_>, _>>()?.concat())
}

fn nodes(
    book: &Workbook,
    tables: Vec<Table>,
    are_moving: bool,
    output: fn(&Formula) -> Area,
) -> Result<Vec<Node>, String> {
    let (mut resolver, mut nodes) = (Resolver::new(book.sheet_names(), tables, book.names()?), Vec::new());
    resolver.are_rows_moving = are_moving;
    for (index, part) in book.grids() {
        let source = book.package.read(&part)?;
        // Most large sheets have no formula, and a search is much faster than a parser.
        if !source.contains("<f") && !source.contains(":f") {
            continue;
        }
        let sheet = Worksheet::parse(&source)?;
        for formula in &sheet.formulas {
            let text = sheet.text(formula);
            // A data table has no text.
            let inputs = resolver.inputs(&text, index, Some(formula.position)).filter(|_| !text.is_empty());
            nodes.push(Node { sheet: index, output: output(formula), inputs, has_result: formula.has_result });
        }
    }
    Ok(nodes)
}

/// A range can mean its cell in the row of the formula. That is another cell if only one of their two sheets moves.
fn may_slip(node: &Node, moving_sheet: usize, first_row: u32) -> bool {
    let moves_apart = |(sheet, area): &(usize, Area)| {
        area.rows.start() < area.rows.end() && (*sheet == moving_sheet) != (node.sheet == moving_sheet)
    };
    *node.output.rows.start() >= first_row && node.inputs.iter().flatten().any(moves_apart)
}

/// The formulas that read the `changed` areas, directly or through other formulas.
fn dependents(nodes: &[Node], sheet_count: usize, mut changed: Vec<(usize, Area)>) -> BTreeSet<usize> {
    let inputs = |node: &Node| node.inputs.clone().unwrap_or_default();
    let opaque = (0..nodes.len()).filter(|number| nodes[*number].inputs.is_none());
    changed.extend(opaque.clone().flat_map(|number| outputs(&nodes[number])));
    reachable(nodes, sheet_count, changed, inputs, outputs).into_iter().chain(opaque).collect()
}

/// The formulas whose results are needed to calculate the `stale` ones and those without a result.
fn precedents(nodes: &[Node], sheet_count: usize, stale: &BTreeSet<usize>) -> BTreeSet<usize> {
    let everything = || (0..sheet_count).map(|sheet| (sheet, Area::ALL)).collect::<Vec<_>>();
    let inputs = |node: &Node| node.inputs.clone().unwrap_or_else(everything);
    let missing = nodes.iter().enumerate().filter(|(number, node)| !node.has_result || stale.contains(number));
    reachable(nodes, sheet_count, missing.flat_map(|(_, node)| inputs(node)).collect(), outputs, inputs)
}

/// The formulas whose `entries` overlap a `pending` area. The `exits` of each one become pending in turn.
fn reachable(
    nodes: &[Node],
    sheet_count: usize,
    mut pending: Vec<(usize, Area)>,
    entries: impl Fn(&Node) -> Vec<(usize, Area)>,
    exits: impl Fn(&Node) -> Vec<(usize, Area)>,
) -> BTreeSet<usize> {
    let mut by_sheet: Vec<Vec<(Area, usize)>> = vec![Vec::new(); sheet_count];
    for (number, node) in nodes.iter().enumerate() {
        entries(node).into_iter().for_each(|(sheet, area)| by_sheet[sheet].push((area, number)));
    }
    let mut indexes: Vec<_> = by_sheet.into_iter().map(AreaIndex::new).collect();
    let mut found = BTreeSet::new();
    while let Some((sheet, area)) = pending.pop() {
        let new = indexes[sheet].take(&area).into_iter().filter(|number| found.insert(*number));
        pending.extend(new.flat_map(|number| exits(&nodes[number])));
    }
    found
}

fn outputs(node: &Node) -> Vec<(usize, Area)> {
    vec![(node.sheet, node.output.clone())]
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

fn without_results(sheet: &Worksheet, stale: &BTreeSet<Position>, tables: &[&Table]) -> Result<Patch, String> {
    let (mut patch, mut filled) = (Patch::default(), BTreeSet::new());
    for formula in stale.iter().filter_map(|position| sheet.formula_at(*position)) {
        let table = tables.iter().find(|table| table.area.contains(formula.position));
        remove_result(&sheet.cell_of(formula)?, table.map(|table| table.name.as_str()), &mut patch);
        let Some(area) = formula.array().filter(|area| **area != only(formula.position)) else { continue };
        for row in sheet.rows(area.rows.clone()) {
            let row = row?;
            for (&column, cell) in row.cells.range(area.columns.clone()) {
                let position = Position { row: row.number, column };
                if sheet.formula_at(position).is_none() && filled.insert(position) {
                    remove_result(cell, None, &mut patch);
                }
            }
        }
    }
    Ok(patch)
}

/// `table` is the name of the table around the cell.
fn remove_result(cell: &Element, table: Option<&str>, patch: &mut Patch) {
    let formula = match (cell.child("f"), table) {
        // LibreOffice cannot calculate the short form `[Column]` of older files.
        (Some(formula), Some(table)) if formula.inner_xml().contains('[') => {
            formula.tag().around(&escaped(&qualified(&formula.text(), table)))
        }
        (Some(formula), _) => formula.xml().to_owned(),
        // Only the first cell of an array has a formula, so the others would look empty. They get the empty formula
        // with which Excel marks the cells of an array that it calculates on each opening.
        (None, _) => cell.new_tag("f").with("ca", 1).around(""),
    };
    if formula != cell.inner_xml() {
        patch.replace(cell, cell.tag().without(&["t", "vm"]).around(&formula));
    }
}
