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
mod footer;
mod formula;
mod growth;
mod header;
mod inputs;
mod list;
mod operands;
mod overwrite;
mod placement;
mod reference;
mod render;
mod rewrite;
pub(super) mod rows;
mod spelling;
mod stale;
mod stretch;
mod strings;
mod styles;
mod sums;
mod syntax;
mod table;
mod typing;
mod workbook;
mod worksheet;

use std::path::{Path, PathBuf};

use fleet_tables::area::{Area, Position};
use fleet_tool_server::Failure;
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table::Record;
use fleet_tool_server::files::turn::Turn;
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use self::changes::{Changes, Rows};
use self::overwrite::Block;
use self::render::Effects;
use self::strings::Strings;
use self::sums::Sums;
use self::table::Table;
use self::workbook::Workbook;
use self::worksheet::Worksheet;
use crate::ooxml::package::Package;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Write {
    /// The xlsx or xlsm file. A missing xlsx file is created.
    path: PathBuf,
    /// The name of the sheet. A missing one is created. Default: the first visible one.
    sheet: Option<String>,
    /// Values by address, such as {"B2": 5, "C2": {"formula": "=B2*2"}, "D2": {"date": "2025-03-31"}, "E2": {"text": "10"}}.
    #[serde(default)]
    cells: Map<String, Value>,
    /// Rows, as objects or arrays.
    rows: Option<Vec<Record>>,
    /// The cell where the rows start. Default: A1.
    at: Option<String>,
    /// Whether to add the rows below the last record, with its formats and formulas. Totals include them.
    #[serde(default)]
    append: bool,
    /// The names and order of the columns. Default: the keys of the rows.
    columns: Option<Vec<String>>,
    /// Whether a row above the rows names their columns. Default: true.
    header: Option<bool>,
    /// Whether to remove all values of the sheet first. Formats stay.
    #[serde(default)]
    clear: bool,
    /// The columns of `rows` and the addresses in `cells` that may have a formula. Default: none.
    #[serde(default)]
    formulas: Vec<String>,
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
    allowed_formulas::check(&arguments)?;
    let Write { path, sheet, cells, rows, at, append, columns, header, clear, formulas } = arguments;
    if append && at.is_some() && rows.is_some() {
        return Err("give either `at` or `append`".to_owned());
    }

    let mut book = existing.map_or_else(Workbook::new, |bytes| Workbook::open(Package::open(bytes, "xlsx")?))?;
    let sheet = book.select(sheet.as_deref())?;
    let old = book.package.read(&book.sheets[sheet].part)?;
    let mut changes = Changes::default();
    let mut effects = Effects::default();
    if clear {
        render::clear(&mut book, sheet, &mut effects)?;
    }

    let count = rows.as_ref().map_or(0, Vec::len);
    let mut block = None;
    let mut listing = None;
    if let Some(records) = rows {
        let rows = Rows::new(records, columns, header.unwrap_or(true))?;
        // Only a table has a header that outlasts `clear`.
        if append && !(clear && Table::all_on(&book, sheet)?.is_empty()) {
            listing = append::append(&mut book, sheet, rows, &mut changes, &mut effects)?;
        } else {
            let written = put(&book, &old, rows, at.as_deref(), clear, &mut changes)?;
            listing = Some(written.listing(clear));
            block = Some(written);
        }
    }
    for (address, value) in cells {
        changes.set(Position::parse(&address)?, value)?;
    }

    overwrite::follow(&mut book, sheet, &old, block.as_ref(), &mut changes, &mut effects)?;
    typing::convert(&mut book, sheet, &old, listing.as_ref(), &mut changes)?;

    let range = changes.range.as_ref().map(reference::address);
    let lost_columns = table::follow_cells(&mut book, sheet, &mut changes, &mut effects)?;
    let new_sums = Sums::none(&book)?.with_changes(sheet, &changes);
    render::save(&mut book, sheet, changes, &mut effects)?;
    if !formulas.is_empty() {
        new_sums.require_numbers(&book)?;
    }
    table::require_unused(&book, &lost_columns)?;
    settle(&mut book, sheet, effects)?;
    let result = json!({"path": path, "sheet": book.sheets[sheet].name, "range": range, "count": count});
    Ok((book.package.finish()?, result))
}

/// Enters `rows` at a fixed address of the sheet that was `old` before the call. They are the first `changes`.
fn put(
    book: &Workbook,
    old: &str,
    mut rows: Rows,
    at: Option<&str>,
    is_cleared: bool,
    changes: &mut Changes,
) -> Result<Block, String> {
    let start = at.map_or(Ok(Position::FIRST), Position::parse)?;
    let has_header = rows.has_header();
    let gaps = rows.follow_header(&Worksheet::parse(old)?, &Strings::load(book)?, start, is_cleared)?;
    changes.put(start, rows)?;
    changes.cells.retain(|position, _| !gaps.contains(&position.column));

    let empty = Area { rows: start.row..=start.row - 1, ..reference::only(start) };
    Ok(Block { area: changes.range.clone().unwrap_or(empty), has_header, is_placed: at.is_some() })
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
