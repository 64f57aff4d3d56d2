//! Writes the rows of a batch as a file: the original columns first, and then the [annotations](fleet_tables::annotations). Pure.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_tables::annotations::{self, ERROR, EXACT, INPUT, NOTATION, PROBE, RESULT, ROW, ROW_PREFIX, STATE, UNREAD};
use fleet_tables::csv::Csv;
use fleet_tables::text::Encoding;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::views::Batch;
use crate::output::document;

/// Most cells of a table.
const CELLS_MAX: usize = 2_000_000;
/// Characters of the original name that the name of a download has.
const STEM_CHARACTERS_MAX: usize = 50;

/// The format of a download.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FileFormat {
    Xlsx,
    Csv,
    Jsonl,
}

impl FileFormat {
    /// The format that keeps all values of `batch`, also in the program with which people edit it.
    pub fn default_for(batch: &Batch) -> Self {
        if batch.columns.is_empty() { Self::Jsonl } else { Self::Xlsx }
    }

    /// The format of files with this extension.
    ///
    /// # Errors
    /// `InvalidInput` if there is none.
    pub fn named(extension: &str) -> Result<Self, Error> {
        let found = [Self::Xlsx, Self::Csv, Self::Jsonl]
            .into_iter()
            .find(|one| one.extension().eq_ignore_ascii_case(extension));
        found.ok_or_else(|| Error::new(ErrorKind::InvalidInput, "the file must end in `.xlsx`, `.csv` or `.jsonl`"))
    }

    pub fn extension(self) -> &'static str {
        match self {
            Self::Xlsx => "xlsx",
            Self::Csv => "csv",
            Self::Jsonl => "jsonl",
        }
    }

    pub(super) fn media_type(self) -> &'static str {
        match self {
            Self::Xlsx => "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet",
            Self::Csv => "text/csv; charset=utf-8",
            Self::Jsonl => "application/jsonl",
        }
    }
}

/// Such as `customers-failed.xlsx`. It is safe as a path and in a header.
pub(super) fn name(batch: &Batch, only_failed: bool, is_partial: bool, format: FileFormat) -> String {
    let stem = batch.file.rsplit_once('.').map_or(batch.file.as_str(), |(stem, _)| stem);
    let stem: String = stem.chars().take(STEM_CHARACTERS_MAX).collect();
    let mut words: Vec<&str> =
        stem.split(|one: char| !one.is_alphanumeric() && one != '_').filter(|word| !word.is_empty()).collect();
    words.push(if only_failed { "failed" } else { "results" });
    words.extend(is_partial.then_some("partial"));
    format!("{}.{}", words.join("-"), format.extension())
}

pub(super) fn content(batch: &Batch, rows: &[v1::BatchRow], format: FileFormat) -> Result<Vec<u8>, Error> {
    let refused = |cause: &str| {
        Error::new(ErrorKind::FailedPrecondition, format!("cannot write the rows as {}: {cause}", format.extension()))
    };
    match format {
        FileFormat::Jsonl => {
            let lines = rows.iter().map(|row| Value::Object(annotated(batch, row, format)).to_string() + "\n");
            Ok(lines.collect::<String>().into_bytes())
        }
        _ if batch.columns.is_empty() => {
            Err(refused("a table would lose the types of JSON").with_next_step("Download them as `jsonl`."))
        }
        FileFormat::Xlsx => fleet_tables::book::write::xlsx(&table(batch, rows, format)?)
            .map_err(|error| refused(&error.explain(|_| None)).with_next_step("Download them as `csv`.")),
        FileFormat::Csv => {
            let dialect = Csv {
                rows: Vec::new(),
                separator: batch.separator.as_ref().and_then(|text| text.bytes().next()).unwrap_or(b','),
                encoding: Encoding::UTF_8,
                line_break: "\r\n",
                has_final_break: true,
            };
            // Without the byte order mark, Excel assumes the code page of the machine.
            Ok(format!("\u{feff}{}", dialect.format(&table(batch, rows, format)?, false)).into_bytes())
        }
    }
}

fn annotated(batch: &Batch, row: &v1::BatchRow, format: FileFormat) -> Map<String, Value> {
    let mut cells = match document(&row.cells) {
        Value::Object(cells) => cells,
        other => Map::from_iter([(INPUT.to_owned(), other)]),
    };
    if format == FileFormat::Csv {
        cells.extend(annotations::protection(&cells));
    }

    cells.insert(STATE.to_owned(), row.state.as_str().into());
    cells.insert(ERROR.to_owned(), row.error.as_str().into());
    match document(&row.output) {
        Value::Null => {}
        Value::Object(members) if format != FileFormat::Jsonl => {
            cells.extend(members.into_iter().map(|(name, value)| (format!("{RESULT}.{name}"), value)));
        }
        output => cells.extend([(RESULT.to_owned(), output)]),
    }
    cells.insert(ROW.to_owned(), format!("{ROW_PREFIX}{}:{}", batch.batch_id, row.line).into());
    cells
}

/// The header and the rows. A corrected row may have columns that the original file lacked.
fn table(batch: &Batch, rows: &[v1::BatchRow], format: FileFormat) -> Result<Vec<Vec<Value>>, Error> {
    let known = batch.columns.iter().cloned().chain([STATE, ERROR, ROW].map(str::to_owned));
    let mut names: Map<String, Value> = known.map(|name| (name, Value::Null)).collect();
    for row in rows {
        names.extend(annotated(batch, row, format));
        if names.len() * rows.len() > CELLS_MAX {
            return Err(super::too_large(&format!("{CELLS_MAX} cells")));
        }
    }

    let added = [STATE, ERROR, UNREAD, RESULT, ROW, NOTATION, EXACT, PROBE];
    let mut columns: Vec<&str> = names.keys().map(String::as_str).collect();
    columns.sort_by_key(|name| added.iter().position(|one| name.split('.').next() == Some(*one)));

    let mut table = vec![columns.iter().map(|name| Value::from(*name)).collect::<Vec<_>>()];
    for row in rows {
        let mut cells = annotated(batch, row, format);
        table.push(columns.iter().map(|name| cells.swap_remove(*name).unwrap_or_default()).collect());
    }
    Ok(table)
}
