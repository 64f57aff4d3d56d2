//! The checked rows of a batch, as the reader of a file passes them to the operation that adds them.

use serde_json::Value;

/// A job to add.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Item {
    /// Its line or row, from 1; in a list, its position.
    pub line: u64,
    /// The input of the job.
    pub input: Value,
    /// The reference of the job; empty if it has none.
    pub reference: String,
    /// Its values as the data has them, if they differ from the input.
    pub cells: Option<Value>,
    /// The original of a downloaded row, as its column `fleet_row` names it; otherwise empty.
    pub corrects: String,
}

/// A row that gets no job.
#[derive(Debug)]
pub struct BadRow {
    /// As [`Item::line`].
    pub line: u64,
    /// Its values as the data has them.
    pub cells: Value,
    /// Why it is refused.
    pub error: String,
}
