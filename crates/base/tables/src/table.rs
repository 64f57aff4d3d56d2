//! The result of reading a file: rows, the names of their columns, and how the file was understood.

use serde_json::Value;

use crate::{Aside, Error, Found, Header, Options, Search, find};

/// The rows of a file that are not blank, and the names of their columns.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Table {
    /// Unique names, none of them empty; `None` without a header.
    pub columns: Option<Vec<String>>,
    /// The records. A doubtful row of CSV that was kept may have fewer cells than there are columns.
    pub rows: Vec<Row>,
    /// The kind of file.
    pub format: Format,
    /// The encoding of a text file, in lower case.
    pub encoding: Option<String>,
    /// The separator of CSV.
    pub separator: Option<char>,
    /// The name of the sheet.
    pub sheet: Option<String>,
    /// The line or row of the header, from 1.
    pub header_row: Option<usize>,
    /// The rows that are no records.
    pub set_aside: Vec<Aside>,
}

/// A kind of file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Format {
    /// Text with separators. All values are text.
    #[default]
    Csv,
    /// An xlsx, xlsm, xlsb, xls or ods file. Values have types, and an empty cell is `null`.
    Workbook,
    /// A web page with a table. Values are text, and an empty cell is `null`.
    Html,
}

/// A row of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its line or row number, from 1.
    pub number: usize,
    /// Its values.
    pub cells: Vec<Value>,
}

impl Table {
    /// Finds the table in its rows. It begins at `first_row`, if that is known.
    pub(crate) fn found(mut self, first_row: Option<usize>, options: &Options) -> Result<Self, Error> {
        let header = match first_row {
            _ if !options.has_header() => Header::Absent,
            Some(_) => Header::First,
            None => Header::Unknown,
        };
        let names: Vec<String> = options.columns.iter().map(|column| column.name.clone()).collect();
        self.rows.retain(|row| row.number >= first_row.unwrap_or(0));

        let search = Search { header, columns: &names, doubtful: options.doubtful };
        let Found { columns, header_row, rows, set_aside } = find(self.rows, &search)?;
        Ok(Self { columns, rows, header_row, set_aside, ..self })
    }
}

impl Format {
    /// Its name in results.
    pub fn name(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Workbook => "workbook",
            Self::Html => "html",
        }
    }
}

impl Row {
    /// A row whose cells are all text.
    pub fn of_texts(number: usize, texts: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { number, cells: texts.into_iter().map(|text| Value::String(text.into())).collect() }
    }

    /// The number of cells that are not blank.
    pub fn filled(&self) -> usize {
        self.cells.iter().filter(|cell| !is_blank(cell)).count()
    }

    /// The number of cells up to the last one that is not blank.
    pub(crate) fn used(&self) -> usize {
        self.cells.iter().rposition(|cell| !is_blank(cell)).map_or(0, |last| last + 1)
    }
}

/// A value as text: nothing for `null`, a string without quotes, and JSON for the rest.
pub fn cell_text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Names for columns: trimmed, `column3` for a blank third cell, and `name_2` for a repeated name.
pub fn unique_names(cells: &[Value]) -> Vec<String> {
    let mut uses = std::collections::HashMap::new();
    let name = |(index, cell): (usize, &Value)| {
        let mut name = if is_blank(cell) { format!("column{}", index + 1) } else { cell_text(cell).trim().to_owned() };
        while let Some(count) = uses.get_mut(&name) {
            *count += 1;
            name = format!("{name}_{count}");
        }
        uses.insert(name.clone(), 1_usize);
        name
    };
    cells.iter().enumerate().map(name).collect()
}

pub(crate) fn is_blank(cell: &Value) -> bool {
    match cell {
        // Nearly every cell of a large file is decided by its first byte.
        Value::String(text) => !matches!(text.as_bytes(), [b'!'..=b'~', ..]) && text.trim().is_empty(),
        other => other.is_null(),
    }
}
