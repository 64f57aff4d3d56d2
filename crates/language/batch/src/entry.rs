//! The result for one line, row or element of the data.

use std::fmt;

use fleet_core::text::cut;
use fleet_tables::batch_rows::{BadRow, Item};
use serde_json::Value;

/// Bytes of a value that a message repeats.
const SHOWN_BYTES_MAX: usize = 60;

/// An item, or the reasons why this part of the data is none.
pub type Entry = Result<Item, Refusal>;

/// A bad item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// As [`Item::line`].
    pub line: u64,
    /// At least one.
    pub problems: Vec<Problem>,
    /// Its values, for the download of the failed rows. `None` for a downloaded row, whose original is still there.
    pub cells: Option<Box<Value>>,
}

/// One fault of an item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The column or member, such as `amount` or `items.0.price`; `None` if the fault concerns the whole item.
    pub field: Option<String>,
    /// The cause, and the correction unless it is obvious.
    pub message: String,
}

impl Problem {
    pub(crate) fn of_item(message: impl Into<String>) -> Self {
        Self { field: None, message: message.into() }
    }

    pub(crate) fn of_field(field: &str, message: impl Into<String>) -> Self {
        Self { field: Some(field.to_owned()), message: message.into() }
    }

    /// The problem of the value that the names in `path` lead to.
    pub(crate) fn at(path: &[String], message: impl Into<String>) -> Self {
        Self { field: (!path.is_empty()).then(|| path.join(".")), message: message.into() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.field {
            Some(field) => write!(formatter, "field `{field}`: {}", self.message),
            None => formatter.write_str(&self.message),
        }
    }
}

impl Refusal {
    /// All problems as one text.
    pub fn reason(&self) -> String {
        self.problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; ")
    }
}

/// The bad items among `entries` that their batch keeps.
#[must_use]
pub fn bad_rows(entries: &[Entry]) -> Vec<BadRow> {
    let row = |bad: &Refusal| Some(BadRow { line: bad.line, cells: *bad.cells.clone()?, error: bad.reason() });
    entries.iter().filter_map(|entry| row(entry.as_ref().err()?)).collect()
}

/// `text` as a message quotes it.
pub(crate) fn shown(text: &str) -> String {
    let start = cut(text, SHOWN_BYTES_MAX);
    format!("`{start}{}`", if start.len() < text.len() { "…" } else { "" })
}
