//! The tools `sheets` and `read`.

use std::path::PathBuf;

use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table::{CELLS_MAX, Row, Table};
use fleet_tool_server::{Failure, FailureKind};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::area::Area;
use super::book::{Book, Cell, too_many_cells};
use super::{find_sheet, load};
use crate::isolate::{DOCUMENT_TIME_MAX, isolate};

const EXPANDED_BYTES_MAX: usize = 512 << 20;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sheets {
    /// The xlsx, xlsm, xls, ods or csv file.
    path: PathBuf,
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Uncalculated {
    #[default]
    Fail,
    Blank,
    Formula,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Read {
    /// The xlsx, xlsm, xls, ods or csv file.
    path: PathBuf,
    /// The name of the sheet. Default: the first visible one.
    sheet: Option<String>,
    /// The cells to read, such as B2, A1:C9 or A3:C. Default: all.
    range: Option<String>,
    /// Whether the first row names the columns. Rows are then objects, otherwise arrays. Default: true, except for one row.
    header: Option<bool>,
    /// The row where the table starts, if there is a title above it.
    first_row: Option<usize>,
    /// How many rows to skip below the header.
    #[serde(default)]
    offset: usize,
    /// The most rows to return. Default: all.
    limit: Option<usize>,
    /// What to do with a formula that has no current result. Default: fail.
    #[serde(default)]
    uncalculated: Uncalculated,
}

pub(super) fn sheets(Sheets { path }: Sheets) -> Result<Value, Failure> {
    isolate(&format!("read `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        let bytes = load(&path, EXPANDED_BYTES_MAX)?;
        let book = Book::open(&bytes, &disk::extension(&path)).map_err(|reason| refuse("read", &path, reason))?;
        Ok(json!({"sheets": book.names()}))
    })
}

pub(super) fn read(arguments: Read) -> Result<Value, Failure> {
    isolate(&format!("read `{}`", arguments.path.display()), DOCUMENT_TIME_MAX, move || read_sheet(arguments))
}

fn read_sheet(arguments: Read) -> Result<Value, Failure> {
    let Read { path, sheet, range, header, first_row, offset, limit, uncalculated } = arguments;
    let refused = |reason: String| refuse("read", &path, reason);
    let parse = |text| Area::parse(text).ok_or_else(|| refused(format!("`{text}` is not a range such as A1:C9")));
    let area = range.as_deref().map_or(Ok(Area::ALL), parse)?;
    let bytes = load(&path, EXPANDED_BYTES_MAX)?;
    let book = Book::open(&bytes, &disk::extension(&path)).map_err(refused)?;
    let names = book.names();
    let index = sheet.as_deref().map_or(Some(book.first_visible()), |wanted| find_sheet(&names, wanted));
    let Some(name) = index.and_then(|index| names.get(index)) else {
        let reason = format!("it has no sheet `{}`; its sheets are {}", sheet.unwrap_or_default(), names.join(", "));
        return Err(Failure { kind: FailureKind::NotFound, ..refused(reason) });
    };
    let mut cells = book.cells(name, &area).map_err(refused)?;
    cells.retain(|cell| cell.position.row as usize >= first_row.unwrap_or(0));
    let header = header.unwrap_or(area.rows.start() != area.rows.end());
    // Arrays keep the positions of their columns. Objects need no names for a blank margin.
    let margin = cells.iter().map(|cell| cell.position.column).min().filter(|_| header);
    let rows = rows(cells, margin.unwrap_or(*area.columns.start()), uncalculated).map_err(refused)?;
    let first_row = first_row.or((*area.rows.start() > 1).then_some(*area.rows.start() as usize));
    let mut result = Table::new(rows, header, first_row).map_err(refused)?.page(offset, limit, &Value::Null)?;
    result["sheet"] = name.as_str().into();
    Ok(result)
}

/// Sorted `cells` as rows of equal width that start at the column `left`.
fn rows(cells: Vec<Cell>, left: u32, uncalculated: Uncalculated) -> Result<Vec<Row>, String> {
    let width = cells.iter().map(|cell| (cell.position.column - left) as usize + 1).max().unwrap_or(0);
    if cells.chunk_by(|one, other| one.position.row == other.position.row).count() * width > CELLS_MAX {
        return Err(too_many_cells());
    }
    let mut rows: Vec<Row> = Vec::new();
    for Cell { position, value, uncalculated: formula } in cells {
        let value = match (formula, uncalculated) {
            (None, _) => value,
            (Some(_), Uncalculated::Blank) => Value::Null,
            (Some(formula), Uncalculated::Formula) => json!({"formula": format!("={formula}")}),
            (Some(_), Uncalculated::Fail) => {
                return Err(format!(
                    "the formula in {position} has no current result; save the file in a spreadsheet program, \
                     or set `uncalculated` to `blank` or `formula`"
                ));
            }
        };
        let number = position.row as usize;
        let mut row =
            rows.pop_if(|row| row.number == number).unwrap_or_else(|| Row { number, cells: vec![Value::Null; width] });
        row.cells[(position.column - left) as usize] = value;
        rows.push(row);
    }
    Ok(rows)
}
