//! The tools `sheets` and `read`.

use std::path::{Path, PathBuf};

use fleet_tables::{BYTES_MAX, Error, ErrorKind, Options};
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::table::{self, Column, DateOrder, Decimal, DoubtfulRows};
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Sheets {
    /// The xlsx, xlsm, xlsb, xls, ods, csv or html file.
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
    /// The xlsx, xlsm, xlsb, xls, ods, csv or html file.
    path: PathBuf,
    /// The name of the sheet. Default: the first visible one, or the one with `columns`.
    sheet: Option<String>,
    /// The cells to read, such as B2, A1:C9 or A3:C. Default: all.
    range: Option<String>,
    /// Whether a row names the columns. Rows are then objects, otherwise arrays. Default: true, except for one row.
    header: Option<bool>,
    /// The row of the header, or of the first record if there is no header. Default: detected.
    first_row: Option<usize>,
    /// The columns that the table must have, in any letter case. Each is a name, or an object with `name` and the `type`
    /// text, number or date. With `header: false`, they name the columns in order.
    #[serde(default)]
    columns: Vec<Column>,
    /// The decimal mark in columns of the type number. Default: the one that the column shows.
    decimal: Option<Decimal>,
    /// The order of day and month in columns of the type date. Default: the one that the column shows.
    date_order: Option<DateOrder>,
    /// What to do with a row that may be no record, such as a total with another sum. Default: fail.
    #[serde(default)]
    doubtful_rows: DoubtfulRows,
    /// How many rows to skip below the header.
    #[serde(default)]
    offset: usize,
    /// The most rows to return. Default: all.
    limit: Option<usize>,
    /// What to do with a formula that has no current result. Default: fail.
    #[serde(default)]
    uncalculated: Uncalculated,
    /// Whether every cell of a merged range has its value. Default: yes, except for amounts, which a sum would count twice.
    fill_merged: Option<bool>,
    /// Whether a number with a format such as 00000 becomes text such as 01234. Default: true.
    leading_zeros: Option<bool>,
    /// Whether to leave out the rows that are hidden or filtered away.
    #[serde(default)]
    skip_hidden_rows: bool,
    /// The character between the values of a text file. Default: detected.
    separator: Option<String>,
    /// The encoding of a text file, such as windows-1252. Default: that of a byte order mark, or utf-8.
    encoding: Option<String>,
}

pub(super) fn sheets(Sheets { path }: Sheets) -> Result<Value, Failure> {
    isolate(&format!("read `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        let options = Options { refuse_messages: !is_named_text(&path), ..Options::default() };
        let names = fleet_tables::sheet_names_with(&disk::read(&path, BYTES_MAX)?, &options);
        Ok(json!({"sheets": names.map_err(|error| failure(&path, &error))?}))
    })
}

pub(super) fn read(arguments: Read) -> Result<Value, Failure> {
    isolate(&format!("read `{}`", arguments.path.display()), DOCUMENT_TIME_MAX, move || read_sheet(arguments))
}

fn read_sheet(arguments: Read) -> Result<Value, Failure> {
    let options = Options {
        refuse_messages: arguments.separator.is_none() && !is_named_text(&arguments.path),
        sheet: arguments.sheet,
        range: arguments.range,
        header: arguments.header,
        first_row: arguments.first_row,
        separator: arguments.separator,
        encoding: arguments.encoding,
        uncalculated: match arguments.uncalculated {
            Uncalculated::Fail => fleet_tables::Uncalculated::Fail,
            Uncalculated::Blank => fleet_tables::Uncalculated::Blank,
            Uncalculated::Formula => fleet_tables::Uncalculated::Formula,
        },
        columns: arguments.columns.into_iter().map(Into::into).collect(),
        decimal: arguments.decimal.map(Into::into),
        date_order: arguments.date_order.map(Into::into),
        doubtful: arguments.doubtful_rows.into(),
        fill_merged: arguments.fill_merged.unwrap_or(true),
        fill_amounts: arguments.fill_merged.unwrap_or(false),
        leading_zeros: arguments.leading_zeros.unwrap_or(true),
        skip_hidden_rows: arguments.skip_hidden_rows,
        as_sheet: true,
        ..Options::default()
    };
    let bytes = disk::read(&arguments.path, BYTES_MAX)?;
    let table = fleet_tables::read(&bytes, &options).map_err(|error| failure(&arguments.path, &error))?;
    let (sheet, format) = (json!(table.sheet), json!(table.format.name()));
    let mut result = table::page(table, arguments.offset, arguments.limit, &Value::Null)?;
    (result["sheet"], result["format"]) = (sheet, format);
    Ok(result)
}

fn is_named_text(path: &Path) -> bool {
    ["csv", "tsv", "txt"].contains(&disk::extension(path).as_str())
}

fn failure(path: &Path, error: &Error) -> Failure {
    let failure = refuse("read", path, table::explain(error));
    match error.kind() {
        ErrorKind::Invalid => failure,
        ErrorKind::NotFound => Failure { kind: FailureKind::NotFound, ..failure },
    }
}
