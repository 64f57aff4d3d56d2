//! The tools `readCsv` and `writeCsv`.

use std::path::PathBuf;

use fleet_tables::csv::{self, Csv};
use fleet_tables::text::{self, Encoding};
use fleet_tables::{BYTES_MAX, Error, Options};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::disk::{self, refuse};
use super::table::{self, Record, explain};
use super::turn::Turn;
use crate::Failure;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ReadCsv {
    /// The file.
    path: PathBuf,
    /// Whether the first row names the columns. Rows are then objects, otherwise arrays. Default: true.
    header: Option<bool>,
    /// The line where the table starts, if there is a title above it.
    first_row: Option<usize>,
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
    let ReadCsv { path, header, first_row, separator, encoding, offset, limit, keep_apostrophes } = arguments;
    let options = Options { header, first_row, separator, encoding, keep_apostrophes, ..Options::default() };
    let table = fleet_tables::read(&disk::read(&path, BYTES_MAX)?, &options);
    let table = table.map_err(|error| refuse("read", &path, explain(&error)))?;
    let (separator, encoding) = (json!(table.separator), json!(table.encoding));
    let mut result = table::page(table, offset, limit, &json!(""))?;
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
    let mut csv = parse(existing, encoding.as_deref(), separator, header).map_err(|error| explain(&error))?;
    let existing = csv.without_end_mark(existing);
    let mut columns = columns.unwrap_or_else(|| table::keys(&rows));
    let mut lines = Vec::new();
    let mut width = None;
    match csv.header() {
        _ if header == Some(false) => {}
        Some(head) => {
            let names = table::unique_names(&head.cells).into_iter();
            let names: Vec<_> =
                names.map(|name| if columns.contains(&name) { name } else { csv::without_apostrophe(name) }).collect();
            table::require_columns(&names, &columns)?;
            (width, columns) = (Some(names.len()), names);
        }
        None if columns.is_empty() => {}
        None => {
            width = Some(columns.len());
            lines.push(columns.iter().map(|name| json!(name)).collect());
        }
    }
    let rows = table::arrange(rows, &columns)?;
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

/// Parses the file to continue. Its code page need not be certain as long as only ASCII is added.
fn parse(bytes: &[u8], label: Option<&str>, separator: Option<String>, header: Option<bool>) -> Result<Csv, Error> {
    let label =
        label.map_or_else(|| text::encoding_for_ascii(bytes).map(Encoding::name), |label| Ok(label.to_owned()))?;
    let (text, encoding) = text::decode(bytes, Some(&label))?;
    Csv::parse(&text, encoding, &Options { separator, header, ..Options::default() })
}
