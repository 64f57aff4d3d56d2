//! The tools `sheets` and `read`.

use std::path::{Path, PathBuf};

use fleet_tables::{BYTES_MAX, Error, ErrorKind, Options};
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table;
use fleet_tool_server::{Failure, FailureKind};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::isolate::{DOCUMENT_TIME_MAX, isolate};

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
        let names = fleet_tables::sheet_names(&disk::read(&path, BYTES_MAX)?);
        Ok(json!({"sheets": names.map_err(|error| failure(&path, &error))?}))
    })
}

pub(super) fn read(arguments: Read) -> Result<Value, Failure> {
    isolate(&format!("read `{}`", arguments.path.display()), DOCUMENT_TIME_MAX, move || read_sheet(arguments))
}

fn read_sheet(arguments: Read) -> Result<Value, Failure> {
    let Read { path, sheet, range, header, first_row, offset, limit, uncalculated } = arguments;
    let uncalculated = match uncalculated {
        Uncalculated::Fail => fleet_tables::Uncalculated::Fail,
        Uncalculated::Blank => fleet_tables::Uncalculated::Blank,
        Uncalculated::Formula => fleet_tables::Uncalculated::Formula,
    };
    let options = Options { sheet, range, header, first_row, uncalculated, as_sheet: true, ..Options::default() };
    let table = fleet_tables::read(&disk::read(&path, BYTES_MAX)?, &options).map_err(|error| failure(&path, &error))?;
    let sheet = table.sheet.clone();
    let mut result = table::page(table, offset, limit, &Value::Null)?;
    result["sheet"] = sheet.into();
    Ok(result)
}

fn failure(path: &Path, error: &Error) -> Failure {
    let failure = refuse("read", path, table::explain(error));
    match error.kind() {
        ErrorKind::Invalid => failure,
        ErrorKind::NotFound => Failure { kind: FailureKind::NotFound, ..failure },
    }
}
