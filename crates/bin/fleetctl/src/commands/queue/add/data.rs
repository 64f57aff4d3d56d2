//! The flags that name the data of `queue add` and say how to read it.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor};
use std::num::NonZeroUsize;
use std::path::Path;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use fleet_batch::{DateOrder, Format, Options, Spelling};
use fleet_core::{Error, ErrorKind};
use serde::de::IgnoredAny;

use crate::error::invalid;
use crate::input::STDIN;

const SPELLING: Spelling = Spelling {
    format: "--data-format",
    first_row: "--first-row",
    separator: "--separator",
    encoding: "--encoding",
    sheet: "--sheet",
    decimal: "--decimal",
    date_order: "--date-order",
};

#[derive(Args, Debug, Default)]
pub(super) struct DataFlags {
    /// Items: JSON, `@FILE`, or `-` for standard input. A file has one JSON value per line, a JSON array, or a table with
    /// a header: CSV or a workbook
    #[arg(long, value_name = "JSON|@FILE|-")]
    data: String,
    /// Field of the items with a reference, which is unique in the queue; an item with a known one adds no job
    #[arg(long, value_name = "FIELD")]
    reference_field: Option<String>,
    /// Format of the data [default: detected]
    #[arg(long, value_name = "FORMAT", value_parser = PossibleValuesParser::new(["json", "table"]).try_map(|name| name.parse::<Format>()))]
    data_format: Option<Format>,
    /// Line or row with the header of a table, from 1 [default: detected]
    #[arg(long, value_name = "NUMBER")]
    first_row: Option<NonZeroUsize>,
    /// Character between the values of CSV, or `tab` [default: detected]
    #[arg(long, value_name = "CHARACTER")]
    separator: Option<String>,
    /// Encoding of text, such as windows-1252 [default: that of a byte order mark, or utf-8]
    #[arg(long, value_name = "NAME")]
    encoding: Option<String>,
    /// Sheet of a workbook [default: the first visible one]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
    /// Decimal mark of the numbers in a table: `.` or `,` [default: detected; a number such as 1.234 may be refused]
    #[arg(long, value_name = "MARK", value_parser = parse_decimal)]
    decimal: Option<char>,
    /// Order of day and month in the dates of a table: `dmy` or `mdy` [default: a date such as 04/03/2025 is refused]
    #[arg(long, value_name = "ORDER")]
    date_order: Option<DateOrder>,
}

/// The opened data.
pub(super) struct Data {
    pub(super) reader: Box<dyn BufRead>,
    pub(super) options: Options,
    /// Whether another program writes it while it is read.
    pub(super) is_stream: bool,
    /// The name of its batch; `None` for text on the command line.
    pub(super) name: Option<String>,
}

impl DataFlags {
    /// Opens JSON text, `@FILE`, or `-` for standard input. The name of a file needs no `@`.
    pub(super) fn open(&self) -> Result<Data, Error> {
        let data = self.data.as_str();
        let path = data.strip_prefix('@').or_else(|| Path::new(data).is_file().then_some(data));
        let (reader, likely_format, is_stream): (Box<dyn BufRead>, _, _) = match path {
            Some(path) if path != STDIN => {
                let file = File::open(path).map_err(|source| {
                    let is_missing = source.kind() == io::ErrorKind::NotFound;
                    let kind = if is_missing { ErrorKind::NotFound } else { ErrorKind::InvalidInput };
                    Error::new(kind, format!("read the items in {path}")).with_source(source)
                })?;
                (Box::new(BufReader::new(file)), Format::of_file(path), !Path::new(path).is_file())
            }
            None if data != STDIN => {
                check_text(data)?;
                (Box::new(Cursor::new(data.to_owned())), None, false)
            }
            _ => (Box::new(BufReader::new(io::stdin())), None, true),
        };
        let options = Options {
            format: self.data_format,
            likely_format,
            first_row: self.first_row.map(NonZeroUsize::get),
            separator: self.separator.clone(),
            encoding: self.encoding.clone(),
            sheet: self.sheet.clone(),
            decimal: self.decimal,
            date_order: self.date_order,
            reference_field: self.reference_field.clone(),
            cells_max: None,
            spelling: SPELLING,
        };
        let name = match path.unwrap_or(data) {
            STDIN => Some("standard input".to_owned()),
            _ => path.and_then(|path| Path::new(path).file_name()).map(|name| name.to_string_lossy().into_owned()),
        };
        Ok(Data { reader, options, is_stream, name })
    }
}

fn parse_decimal(text: &str) -> Result<char, &'static str> {
    text.parse().ok().filter(|mark| ['.', ','].contains(mark)).ok_or("use `.` or `,`")
}

/// Refuses a single line that is not JSON, such as the name of a missing file: it would be a CSV header without records.
fn check_text(data: &str) -> Result<(), Error> {
    let data = data.trim();
    if data.is_empty() || data.contains('\n') || data.starts_with(['{', '[']) {
        return Ok(());
    }
    if serde_json::from_str::<IgnoredAny>(data).is_ok() {
        return Ok(());
    }
    let error = invalid(format!("`{data}` is neither an existing file nor JSON"));
    Err(error.with_next_step("Use `--data @FILE` for a file, or JSON such as `--data '{\"order\": 7}'`."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_file_is_not_taken_for_a_header() {
        let open = |data: &str| DataFlags { data: data.to_owned(), ..DataFlags::default() }.open();
        assert_eq!(open("@/nowhere/x").err().expect("it does not exist").kind, ErrorKind::NotFound);
        let missing = open("orders.jsonl").err().expect("it does not exist and is no CSV header");
        assert!(missing.message.contains("`orders.jsonl` is neither an existing file nor JSON"), "{missing}");
        assert!(open("7").is_ok() && open("order\n7\n").is_ok());
    }
}
