//! The tools `insertRows` and `deleteRows`. They move the rows below, and all references to them, as Excel does.

mod anchors;
mod cells;
mod chains;
mod linked;
mod lists;
mod receipt;
mod rules;
mod settings;
mod shift;
mod tables;

use std::path::PathBuf;

use fleet_tables::area::{Area, ROWS_MAX};
use fleet_tables::find_sheet;
use fleet_tool_server::{Call, Failure};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use self::shift::Shift;
use super::render::{self, Effects};
use super::table::Table;
use super::workbook::Workbook;
use super::{append, change_file, settle, stale, strings};

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Insert {
    /// The xlsx or xlsm file.
    path: PathBuf,
    /// The name of the sheet. Default: the first visible one.
    sheet: Option<String>,
    /// The number of the first new row. The row that has this number now moves down.
    row: u32,
    /// How many rows to insert. Default: 1.
    count: Option<u32>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(crate) struct Delete {
    /// The xlsx or xlsm file.
    path: PathBuf,
    /// The name of the sheet. Default: the first visible one.
    sheet: Option<String>,
    /// The number of the first row to delete.
    row: u32,
    /// How many rows to delete. Default: 1.
    count: Option<u32>,
    /// Whether references to the deleted cells become #REF!. By default, such a reference makes the call fail.
    #[serde(default)]
    break_references: bool,
}

pub(crate) fn insert((): &mut (), Insert { path, sheet, row, count }: Insert, call: &Call) -> Result<Value, Failure> {
    run(Delete { path, sheet, row, count, break_references: false }, true, call)
}

pub(crate) fn delete((): &mut (), arguments: Delete, call: &Call) -> Result<Value, Failure> {
    run(arguments, false, call)
}

fn run(arguments: Delete, is_insertion: bool, call: &Call) -> Result<Value, Failure> {
    let Delete { path, sheet, row, count, break_references } = arguments;
    let (count, key) = (count.unwrap_or(1), call.idempotency_key.clone());
    let verb = if is_insertion { "insert rows in" } else { "delete rows in" };
    change_file(verb, &path.clone(), move |book| {
        if row == 0 || count == 0 || row.saturating_add(count - 1) > ROWS_MAX {
            return Err(format!("`row` and `count` start at 1, and the last row of a sheet is {ROWS_MAX}"));
        }
        let sheets = book.sheet_names();
        if let Some(name) = sheet.as_ref().filter(|name| find_sheet(&sheets, name).is_none()) {
            return Err(format!("it has no sheet `{name}`; its sheets are `{}`", sheets.join("`, `")));
        }
        let sheet = book.select(sheet.as_deref())?;
        let identity = key.map(|key| format!("{key} {verb} {sheet} {row} {count}"));
        if identity.map_or(Ok(true), |identity| receipt::add(book, &identity))? {
            // The rows of a table do not take the format of its header.
            let is_below_header = |table: &Table| table.header().is_some() && *table.body().start() == row;
            let tables = Table::all_on(book, sheet)?;
            let is_first = is_insertion && lists::starts_sum(book, sheet, row)?;
            let model = if is_first || tables.iter().any(is_below_header) { row } else { row - 1 };
            let loses_total =
                |table: &&Table| !is_insertion && table.has_total && (row..row + count).contains(table.area.rows.end());
            let lost_totals = tables.iter().filter(loses_total).map(|table| table.name.to_lowercase()).collect();
            let shift = Shift { sheets, sheet, row, count, is_insertion, model, break_references, lost_totals };
            if is_insertion { insert_records(book, &shift, is_first)? } else { apply(book, &shift)? }
        }
        Ok(json!({"path": path, "sheet": book.sheets[sheet].name, "row": row, "count": count}))
    })
}

/// Inserts empty rows in the format of the row above, for a caller that fills them.
pub(super) fn make_room(book: &mut Workbook, sheet: usize, row: u32, count: u32) -> Result<(), String> {
    let shift = Shift {
        sheets: book.sheet_names(),
        sheet,
        row,
        count,
        is_insertion: true,
        model: row - 1,
        break_references: false,
        lost_totals: Vec::new(),
    };
    apply(book, &shift)
}

/// Inserts rows that become records of the list around them, or its first ones.
fn insert_records(book: &mut Workbook, shift: &Shift, is_first: bool) -> Result<(), String> {
    let summed = lists::summed_above(book, shift)?;
    let chains = chains::cut_columns(book, shift)?;
    apply(book, shift)?;

    let mut effects = Effects::default();
    if is_first {
        lists::extend_upwards(book, shift)?;
        effects.changed.push(Area { rows: shift.span(), ..Area::ALL });
    }
    let mut changes = lists::column_formulas(book, shift, is_first)?;
    chains::mend(book, shift, &chains, &mut changes)?;
    match summed {
        Some(list) => append::extend(book, &list, shift.count, &mut changes, &mut effects)?,
        None if changes.cells.is_empty() && !is_first => return Ok(()),
        None => {}
    }
    render::save(book, shift.sheet, changes, &mut effects)?;
    settle(book, shift.sheet, effects)
}

fn apply(book: &mut Workbook, shift: &Shift) -> Result<(), String> {
    if book.link("revisionHeaders")?.is_some() {
        return Err("it tracks changes; turn that off in a spreadsheet program".to_owned());
    }
    let changed = vec![(shift.sheet, Area { rows: shift.span(), ..Area::ALL })];
    let mut effects = Effects::default();
    // The references to deleted rows exist only before the move, and those to new rows only after it.
    let mut is_stale = !shift.is_insertion && stale::remove_results(book, changed.clone(), true)?;
    tables::follow(book, shift)?;
    cells::follow(book, shift)?;
    cells::move_rows(book, shift, &mut effects)?;
    settings::follow(book, shift)?;
    linked::follow(book, shift)?;
    if shift.is_insertion {
        tables::fill(book, shift, &mut effects)?;
        is_stale = stale::remove_results(book, changed, true)?;
    }
    if is_stale {
        book.request_calculation()?;
    }
    book.forget_calculation_chain()?;
    strings::erase_unused(book, effects.released_texts)
}
