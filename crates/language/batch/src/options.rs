//! The choices of the person who adds the data. By default, everything is detected.

use std::path::Path;
use std::str::FromStr;

use fleet_core::{Error, ErrorKind};
use fleet_tables::{Doubtful, Setting};

use crate::DateOrder;

/// How to read the data.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The format, whatever the content looks like.
    pub format: Option<Format>,
    /// The format that the origin of the data suggests. It decides only if the content fits both.
    pub likely_format: Option<Format>,
    /// The line or row of a table's header, from 1.
    pub first_row: Option<usize>,
    /// The character between the values of CSV, or `tab`.
    pub separator: Option<String>,
    /// The encoding of text, such as `windows-1252`.
    pub encoding: Option<String>,
    /// The sheet of a workbook.
    pub sheet: Option<String>,
    /// The decimal mark of numbers in text: `.` or `,`.
    pub decimal: Option<char>,
    /// The order of day and month in dates.
    pub date_order: Option<DateOrder>,
    /// The field with the references of the jobs.
    pub reference_field: Option<String>,
    /// A lower limit for the cells of a table that is read at once, for a caller with little memory.
    pub cells_max: Option<usize>,
    /// How messages name these options.
    pub spelling: Spelling,
}

/// A family of formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// JSON Lines, or a list or one value in JSON or YAML.
    Json,
    /// CSV, a workbook or a web page with a table.
    Table,
}

/// The names of the [`Options`] in an interface, such as flags or the labels of a form.
#[derive(Clone, Copy, Debug, Default)]
#[expect(missing_docs, reason = "each member names the option of the same name")]
pub struct Spelling {
    pub format: &'static str,
    pub first_row: &'static str,
    pub separator: &'static str,
    pub encoding: &'static str,
    pub sheet: &'static str,
    pub decimal: &'static str,
    pub date_order: &'static str,
}

impl Format {
    /// The format that the extension of a file suggests.
    pub fn of_file(name: &str) -> Option<Self> {
        match Path::new(name).extension()?.to_str()?.to_lowercase().as_str() {
            "json" | "jsonl" | "ndjson" | "yaml" | "yml" => Some(Self::Json),
            "csv" | "tsv" | "xls" => Some(Self::Table),
            _ => None,
        }
    }
}

impl FromStr for Format {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "json" => Ok(Self::Json),
            "table" => Ok(Self::Table),
            _ => Err("use `json` or `table`"),
        }
    }
}

impl Options {
    /// The format of content that fits both. An option that only tables have also suggests one.
    pub(crate) fn preferred_format(&self) -> Option<Format> {
        let has_table_option = self.first_row.is_some() || self.separator.is_some();
        self.format.or(has_table_option.then_some(Format::Table)).or(self.likely_format)
    }

    pub(crate) fn for_tables(&self) -> fleet_tables::Options {
        fleet_tables::Options {
            first_row: self.first_row,
            separator: self.separator.clone(),
            encoding: self.encoding.clone(),
            sheet: self.sheet.clone(),
            // Each of them becomes a bad item.
            doubtful: Doubtful::Skip,
            fill_merged: true,
            leading_zeros: true,
            cells_max: self.cells_max,
            ..fleet_tables::Options::default()
        }
    }
}

impl Spelling {
    /// An error of the reader of tables, with its advice in these names.
    pub(crate) fn error(&self, error: &fleet_tables::Error) -> Error {
        unreadable(self.explain(error))
    }

    /// The text of an error of the reader of tables.
    pub(crate) fn explain(&self, error: &fleet_tables::Error) -> String {
        let name = |setting| match setting {
            Setting::FirstRow => Some(self.first_row),
            Setting::Separator => Some(self.separator),
            Setting::Encoding => Some(self.encoding),
            Setting::Sheet => Some(self.sheet),
            _ => None,
        };
        error.explain(name)
    }
}

/// The error for data that yields no items at all.
pub(crate) fn unreadable(cause: impl std::fmt::Display) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("cannot read the data: {cause}"))
}
