//! The tools `readCsv` and `writeCsv`.

use std::path::PathBuf;

use fleet_tables::csv::Csv;
use fleet_tables::text::{self, Encoding};
use fleet_tables::{BYTES_MAX, Error, Options, Setting};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::appending;
use super::disk::{self, refuse};
use super::table::{self, Column, DateOrder, Decimal, DoubtfulRows, Record, explain};
use super::turn::Turn;
use crate::Failure;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ReadCsv {
    /// The file.
    path: PathBuf,
    /// Whether a row names the columns. Rows are then objects, otherwise arrays. Default: true.
    header: Option<bool>,
    /// The line of the header, or of the first record if there is no header. Default: detected.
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
    /// The character between values. Default: detected.
    separator: Option<String>,
    /// The encoding, such as windows-1252. Default: that of a byte order mark, or utf-8.
    encoding: Option<String>,
    /// How many rows to skip below the header.
    #[serde(default)]
    offset: usize,
    /// The most rows to return. Default: all.
    limit: Option<usize>,
    /// Whether to keep the apostrophe that `writeCsv` puts before text such as =A1.
    #[serde(default)]
    keep_apostrophes: bool,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct WriteCsv {
    /// The file. Missing folders are created.
    path: PathBuf,
    /// The rows, as objects or arrays.
    rows: Vec<Record>,
    /// The names and order of the columns. Default: the keys of the rows.
    columns: Option<Vec<String>>,
    /// Whether the first row of the file names the columns. Default: true.
    header: Option<bool>,
    /// Whether to add the rows to an existing file, in its columns, separator and encoding.
    #[serde(default)]
    append: bool,
    /// The character between values. Default: a comma.
    separator: Option<String>,
    /// The encoding, such as windows-1252. Default: utf-8.
    encoding: Option<String>,
    /// Whether to write a byte order mark and Windows line breaks, so that Excel recognizes UTF-8.
    #[serde(default)]
    excel: bool,
    /// Whether to leave text such as =A1 as it is. By default it gets an apostrophe, so that it cannot run.
    #[serde(default)]
    formulas: bool,
}

pub(super) fn read(arguments: ReadCsv) -> Result<Value, Failure> {
    let path = arguments.path;
    let options = Options {
        header: arguments.header,
        first_row: arguments.first_row,
        separator: arguments.separator,
        encoding: arguments.encoding,
        keep_apostrophes: arguments.keep_apostrophes,
        columns: arguments.columns.into_iter().map(Into::into).collect(),
        decimal: arguments.decimal.map(Into::into),
        date_order: arguments.date_order.map(Into::into),
        doubtful: arguments.doubtful_rows.into(),
        fill_merged: true,
        leading_zeros: true,
        ..Options::default()
    };
    let table = fleet_tables::read(&disk::read(&path, BYTES_MAX)?, &options);
    let table = table.map_err(|error| refuse("read", &path, explain(&error)))?;
    let (separator, encoding) = (json!(table.separator), json!(table.encoding));
    let mut result = table::page(table, arguments.offset, arguments.limit, &json!(""))?;
    (result["separator"], result["encoding"]) = (separator, encoding);
    Ok(result)
}

pub(super) fn write(arguments: WriteCsv) -> Result<Value, Failure> {
    let (path, count) = (arguments.path.clone(), arguments.rows.len());
    let turn = arguments.append.then(|| Turn::take(&path)).transpose()?;
    let existing = turn.as_ref().and_then(|turn| turn.content.as_deref()).unwrap_or_default();
    let bytes = continued(existing, arguments).map_err(|reason| refuse("write", &path, reason))?;
    match turn {
        Some(turn) => turn.replace(&bytes)?,
        None => disk::write(&path, &bytes)?,
    }
    Ok(json!({"path": path, "count": count, "size": bytes.len()}))
}

/// The file `existing` with the new rows.
fn continued(existing: &[u8], arguments: WriteCsv) -> Result<Vec<u8>, String> {
    let WriteCsv { rows, columns, header, separator, encoding, excel, formulas, .. } = arguments;
    let mut csv =
        parse(existing, encoding.as_deref(), separator, header).map_err(|error| explain_for_writing(&error))?;
    let existing = csv.without_end_mark(existing);
    let keys = table::keys(&rows);
    let has_only_objects = rows.iter().all(|row| matches!(row, Record::Object(_)));
    if let Some(name) = columns.iter().flatten().find(|name| !keys.contains(name))
        && has_only_objects
        && !rows.is_empty()
    {
        return Err(format!(
            "no row has the column `{name}`, but they have {}; correct `columns`, or give a row that key with null",
            keys.join(", ")
        ));
    }
    let mut columns = columns.unwrap_or(keys);
    let mut lines = Vec::new();
    let mut width = None;
    let existing_columns = if header == Some(false) { None } else { appending::columns(&csv, &columns)? };
    match existing_columns {
        _ if header == Some(false) => {}
        Some(names) => (width, columns) = (Some(names.len()), names),
        None if columns.is_empty() => {}
        None => {
            width = Some(columns.len());
            lines.push(columns.iter().map(|name| json!(name)).collect());
        }
    }
    let mut rows = table::arrange(rows, &columns)?;
    appending::follow_decimal_marks(&csv, &mut rows);
    if let Some(width) = width
        && let Some((number, row)) = (1..).zip(&rows).find(|(_, row)| row.len() > width)
    {
        let count = row.len();
        return Err(format!(
            "item {number} of `rows` has {count} values, but the header has {width}; shorten it, or set `header: false`"
        ));
    }
    lines.extend(rows);
    let mut start = if csv.has_final_break { "" } else { csv.line_break };
    if excel && existing.is_empty() {
        csv.line_break = "\r\n";
        start = if csv.encoding == Encoding::UTF_8 { "\u{feff}" } else { "" };
    }
    let added = csv.format(&lines, formulas);
    if encoding.is_none() && !added.is_ascii() {
        text::decode(existing, None).map_err(|error| explain(&error))?;
    }
    let added = text::encode(&format!("{start}{added}"), csv.encoding, encoding.as_deref(), existing.is_empty());
    Ok([existing, &added.map_err(|error| explain(&error))?].concat())
}

fn explain_for_writing(error: &Error) -> String {
    if error.setting() == Some(Setting::Doubtful) { error.to_string() } else { explain(error) }
}

/// Parses the file to continue. Its code page need not be certain as long as only ASCII is added.
fn parse(bytes: &[u8], label: Option<&str>, separator: Option<String>, header: Option<bool>) -> Result<Csv, Error> {
    let label =
        label.map_or_else(|| text::encoding_for_ascii(bytes).map(Encoding::name), |label| Ok(label.to_owned()))?;
    let (text, encoding) = text::decode(bytes, Some(&label))?;
    Csv::parse(&text, encoding, &Options { separator, header, ..Options::default() })
}
