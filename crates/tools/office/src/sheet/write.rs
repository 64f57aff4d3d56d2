//! The tool `write`, and the base of all tools that change a workbook. They change the XML that a call affects, copy
//! everything else, and then replace the file.
//!
//! There is no model of the whole workbook, so features that this code does not know cannot get lost. Each step reads
//! the parts that it needs from the package in memory, and puts them back. The file is untouched if a step fails.

mod allowed_formulas;
mod append;
mod area_index;
pub(super) mod calculate;
mod changes;
mod columns;
mod content;
mod follower;
mod formula;
mod growth;
mod inputs;
mod list;
mod operands;
mod placement;
mod reference;
mod render;
mod rewrite;
pub(super) mod rows;
mod stale;
mod stretch;
mod strings;
mod styles;
mod syntax;
mod table;
mod workbook;
mod worksheet;

use std::path::{Path, PathBuf};

use fleet_tables::area::{Area, Position};
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table::{Record, keys};
use fleet_tool_server::files::turn::Turn;
use fleet_tool_server::{Failure, with_warnings};
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use self::changes::{Changes, Rows};
use self::render::Effects;
use self::workbook::Workbook;
use crate::ooxml::package::Package;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Write {
    /// The xlsx or xlsm file. A missing xlsx file is created.
    path: PathBuf,
    /// The name of the sheet. A missing one is created. Default: the first visible one.
    sheet: Option<String>,
    /// Values by address, such as {"B2": 5, "C2": {"formula": "=B2*2"}, "D2": {"date": "2025-03-31"}}.
    #[serde(default)]
    cells: Map<String, Value>,
    /// Rows, as objects or arrays.
    rows: Option<Vec<Record>>,
    /// The cell where the rows start. Default: A1.
    at: Option<String>,
    /// Whether to add the rows below the last row, in its format.
    #[serde(default)]
    append: bool,
    /// The names and order of the columns. Default: the keys of the rows.
    columns: Option<Vec<String>>,
    /// Whether a row above the rows names their columns. Default: true.
    header: Option<bool>,
    /// Whether to remove all values of the sheet first. Formats stay.
    #[serde(default)]
    clear: bool,
    /// The columns of `rows` and the addresses in `cells` that may have a formula. Without it, a formula causes a warning.
    formulas: Option<Vec<String>>,
}

pub(super) fn write(arguments: Write) -> Result<Value, Failure> {
    let path = arguments.path.clone();
    if !matches!((disk::extension(&path).as_str(), path.exists()), ("xlsx", _) | ("xlsm", true)) {
        return Err(refuse("write", &path, "this tool writes xlsx files; for CSV, use `files.writeCsv`"));
    }

    let turn = Turn::take(&path)?;
    let existing = turn.content.clone();
    let (bytes, result) = isolate(&format!("write `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        let path = arguments.path.clone();
        change(existing.as_deref(), arguments).map_err(|reason| refuse("write", &path, reason))
    })?;
    turn.replace(&bytes)?;
    Ok(result)
}

/// Replaces an existing workbook with the result of `change`. `verb` is for messages.
fn change_file(
    verb: &'static str,
    path: &Path,
    change: impl FnOnce(&mut Workbook) -> Result<Value, String> + Send + 'static,
) -> Result<Value, Failure> {
    // A missing file is an error here, and gets no folder.
    disk::open(path)?;
    let turn = Turn::take(path)?;
    let old = turn.content.clone().unwrap_or_default();
    let owned = path.to_owned();

    let (bytes, result) = isolate(&format!("{verb} `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        let changed = Package::open(&old, "xlsx").and_then(Workbook::open).and_then(|mut book| {
            let result = change(&mut book)?;
            Ok((book.package.finish()?, result))
        });
        changed.map_err(|reason| refuse(verb, &owned, reason))
    })?;
    turn.replace(&bytes)?;
    Ok(result)
}

/// The new content of the file, and the result of the tool.
fn change(existing: Option<&[u8]>, arguments: Write) -> Result<(Vec<u8>, Value), String> {
    let formula_warning = allowed_formulas::check(&arguments)?;
    let Write { path, sheet, cells, rows, at, append, columns, header, clear, .. } = arguments;
    let mut book = existing.map_or_else(Workbook::new, |bytes| Workbook::open(Package::open(bytes, "xlsx")?))?;
    let sheet = book.select(sheet.as_deref())?;
    let (mut changes, mut effects) = (Changes::default(), Effects::default());
    if clear {
        render::clear(&mut book, sheet, &mut effects)?;
    }
    let count = rows.as_ref().map_or(0, Vec::len);
    if let Some(records) = rows {
        let columns = columns.unwrap_or_else(|| keys(&records));
        let rows = Rows { records, columns, header: header.unwrap_or(true) };
        match (append, at) {
            (true, Some(_)) => return Err("give either `at` or `append`".to_owned()),
            (true, None) => append::append(&mut book, sheet, rows, &mut changes, &mut effects)?,
            (false, at) => changes.put(at.as_deref().map_or(Ok(Position::FIRST), Position::parse)?, rows)?,
        }
    }
    for (address, value) in cells {
        changes.set(Position::parse(&address)?, value)?;
    }
    let range = changes.range.as_ref().map(reference::address);
    let lost_columns = table::follow_cells(&mut book, sheet, &mut changes, &mut effects)?;
    let mut warnings = std::mem::take(&mut changes.warnings);
    warnings.extend(changes.outside_warning());
    warnings.extend(formula_warning);
    render::save(&mut book, sheet, changes, &mut effects)?;
    table::require_unused(&book, &lost_columns)?;
    settle(&mut book, sheet, effects)?;
    let result = json!({"path": path, "sheet": book.sheets[sheet].name, "range": range, "count": count});
    Ok((book.package.finish()?, with_warnings(result, warnings)))
}

/// Brings the rest of the workbook in line with a changed sheet.
fn settle(book: &mut Workbook, sheet: usize, effects: Effects) -> Result<(), String> {
    let changed: Vec<(usize, Area)> = effects.changed.into_iter().map(|area| (sheet, area)).collect();
    if stale::remove_results(book, changed, false)? || effects.has_changed_formulas {
        book.request_calculation()?;
    }
    if effects.has_changed_formulas {
        book.forget_calculation_chain()?;
    }
    strings::erase_unused(book, effects.released_texts)
}
