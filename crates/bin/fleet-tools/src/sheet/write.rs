//! The tool `write`. It changes a workbook in memory and then replaces the file.

use std::collections::BTreeSet;
use std::io::Cursor;
use std::path::PathBuf;

use fleet_tool_server::Failure;
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table::{self, Record};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use umya_spreadsheet::{CellFormulaValues, Column, Workbook};

use super::area::Position;
use super::book::{Book, damaged, has_placeholders};
use super::edit::{Editor, Rows, position};
use super::preserve::{require_same_cells, with_calculation};
use super::stale::{Formula, stale};
use super::{find_sheet, load};
use crate::isolate::{DOCUMENT_TIME_MAX, isolate};

/// The library needs about 20 times as much memory.
const EXPANDED_BYTES_MAX: usize = 64 << 20;
const NAME_CHARACTERS_MAX: usize = 31;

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
}

pub(super) fn write(arguments: Write) -> Result<Value, Failure> {
    let path = arguments.path.clone();
    let existing = match (disk::extension(&path).as_str(), path.exists()) {
        ("xlsx" | "xlsm", true) => Some(load(&path, EXPANDED_BYTES_MAX)?),
        ("xlsx", false) => None,
        _ => return Err(refuse("write", &path, "this tool writes xlsx files; for CSV, use `files.writeCsv`")),
    };
    let (bytes, result) = isolate(&format!("write `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        let path = arguments.path.clone();
        change(existing.as_deref(), arguments).map_err(|reason| refuse("write", &path, reason))
    })?;
    disk::write(&path, &bytes)?;
    Ok(result)
}

/// The new content of the file, and the result of the tool.
fn change(existing: Option<&[u8]>, arguments: Write) -> Result<(Vec<u8>, Value), String> {
    let Write { path, sheet, cells, rows, at, append, columns, header, clear } = arguments;
    let (mut book, first_visible) =
        existing.map_or_else(|| Ok((umya_spreadsheet::new_file_empty_worksheet(), 0)), open)?;
    let index = select(&mut book, sheet.as_deref(), first_visible)?;
    let (is_1904, widths) = (book.date1904(), columns_with_width(&book));
    let mut editor = Editor::new(book.sheet_mut(index).map_err(damaged)?, is_1904);
    if clear {
        editor.clear();
    }
    let count = rows.as_ref().map_or(0, Vec::len);
    if let Some(records) = rows {
        let columns = columns.unwrap_or_else(|| table::keys(&records));
        let rows = Rows { records, columns, header: header.unwrap_or(true) };
        match (append, at) {
            (true, Some(_)) => return Err("give either `at` or `append`".to_owned()),
            (true, None) => editor.append(rows)?,
            (false, at) => editor.put(at.as_deref().map_or(Ok(Position::FIRST), Position::parse)?, rows)?,
        }
    }
    for (address, value) in cells {
        editor.set(Position::parse(&address)?, value)?;
    }
    let Editor { written, changed, .. } = editor;
    let changed = changed.iter().map(|column| (index, *column)).collect();
    forget_stale_results(&mut book, changed, existing.is_some_and(has_placeholders));
    restore_default_widths(&mut book, &widths);
    let mut bytes = Vec::new();
    umya_spreadsheet::writer::xlsx::write_writer(&book, &mut bytes).map_err(|error| error.to_string())?;
    let name = names(&book).swap_remove(index);
    drop(book);
    if let Some(old) = existing {
        bytes = with_calculation(old, bytes)?;
        require_same_cells(old, &bytes, |sheet, cell| sheet == name && (clear || written.contains(&cell)))?;
    }
    Ok((bytes, json!({"path": path, "sheet": name, "range": bounds(&written), "count": count})))
}

/// A workbook, and the position of its first visible sheet.
fn open(bytes: &[u8]) -> Result<(Workbook, usize), String> {
    let first_visible = Book::open(bytes).map_err(|error| error.to_string())?.first_visible();
    let book = umya_spreadsheet::reader::xlsx::read_reader(Cursor::new(bytes), true).map_err(damaged)?;
    for sheet in book.sheet_collection() {
        // The library would save them as ordinary formulas, which have other results.
        let mut cells = sheet.cells().into_iter();
        let array =
            cells.find(|cell| cell.formula_obj().is_some_and(|it| *it.formula_type() == CellFormulaValues::Array));
        if let Some(cell) = array {
            let (name, cell) = (sheet.name(), position(cell));
            return Err(format!(
                "{name}!{cell} has an array formula, which this tool cannot keep; write to another file"
            ));
        }
    }
    Ok((book, first_visible))
}

fn names(book: &Workbook) -> Vec<String> {
    book.sheet_collection().iter().map(|sheet| sheet.name().to_owned()).collect()
}

/// The position of the sheet to change. Creates it if it is missing.
fn select(book: &mut Workbook, wanted: Option<&str>, default: usize) -> Result<usize, String> {
    let names = names(book);
    let found = wanted.map_or((default < names.len()).then_some(default), |wanted| find_sheet(&names, wanted));
    if let Some(index) = found {
        return Ok(index);
    }
    let name = wanted.unwrap_or("Sheet1");
    let is_forbidden = |one: char| one.is_control() || r"\/?*[]:".contains(one);
    if !(1..=NAME_CHARACTERS_MAX).contains(&name.chars().count())
        || name.contains(is_forbidden)
        || name.trim_matches('\'') != name
    {
        return Err(format!(
            r"the name of a sheet has 1 to {NAME_CHARACTERS_MAX} characters, and none of \ / ? * [ ] :"
        ));
    }
    book.new_sheet(name).map_err(|error| error.to_string())?;
    if names.is_empty() {
        book.set_active_sheet(0);
    }
    Ok(names.len())
}

/// Removes the results that may be wrong now. Spreadsheet programs calculate missing results when they open the file.
fn forget_stale_results(book: &mut Workbook, changed: BTreeSet<(usize, u32)>, are_all_stale: bool) {
    let (names, mut formulas) = (names(book), Vec::new());
    for (index, sheet) in book.sheet_collection().iter().enumerate() {
        let cells = sheet.cells().into_iter().filter(|cell| cell.is_formula());
        formulas.extend(cells.map(|cell| Formula::new(index, position(cell), cell.formula(), &names)));
    }
    for Formula { sheet, position, .. } in if are_all_stale { formulas } else { stale(formulas, changed) } {
        book.sheet_collection_mut()[sheet].cell_mut(position.pair()).set_formula_result_blank();
    }
}

/// The sheets and columns that have their own width.
fn columns_with_width(book: &Workbook) -> BTreeSet<(usize, u32)> {
    let sheets = book.sheet_collection().iter().enumerate();
    sheets
        .flat_map(|(index, sheet)| sheet.column_dimensions().iter().map(move |column| (index, column.col_num())))
        .collect()
}

/// The library gives each column that it touches its own default width instead of that of the sheet.
fn restore_default_widths(book: &mut Workbook, before: &BTreeSet<(usize, u32)>) {
    let added = Column::default().width();
    for (index, sheet) in book.sheet_collection_mut().iter_mut().enumerate() {
        sheet
            .column_dimensions_mut()
            .retain(|column| before.contains(&(index, column.col_num())) || column.width() != added);
    }
}

/// The smallest range that contains all `cells`.
fn bounds(cells: &BTreeSet<Position>) -> Option<String> {
    let columns = || cells.iter().map(|cell| cell.column);
    let start = Position { row: cells.first()?.row, column: columns().min()? };
    let end = Position { row: cells.last()?.row, column: columns().max()? };
    Some(format!("{start}:{end}"))
}
