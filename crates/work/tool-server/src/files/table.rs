//! Converts between the rows of a CSV file or sheet and the rows of a workflow. It does no I/O.

use std::collections::HashSet;

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::{RESULT_BYTES_MAX, too_large};
use crate::Failure;

/// Most cells in a table that a tool reads.
pub const CELLS_MAX: usize = 5_000_000;

/// A row of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Row {
    /// Its line or row number, from 1.
    pub number: usize,
    /// Its values.
    pub cells: Vec<Value>,
}

/// The rows of a file that are not blank, and the names of their columns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Table {
    /// Unique names; `None` without a header.
    pub columns: Option<Vec<String>>,
    /// The rows below the header.
    pub rows: Vec<Row>,
}

/// A row that a workflow writes.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "a row must be an object or an array")]
pub enum Record {
    /// Values by the names of their columns.
    Object(Map<String, Value>),
    /// Values in the order of the columns.
    Array(Vec<Value>),
}

impl Row {
    /// The number of cells that are not blank.
    pub fn filled(&self) -> usize {
        self.cells.iter().filter(|cell| !is_blank(cell)).count()
    }
}

impl Table {
    /// Takes the names of the columns from the first row if there is a `header`. Ignores rows above `first_row`.
    ///
    /// # Errors
    /// The reason, if the first row looks like a title or a row has more values than the header.
    pub fn new(mut rows: Vec<Row>, header: bool, first_row: Option<usize>) -> Result<Self, String> {
        rows.retain(|row| row.number >= first_row.unwrap_or(0) && row.filled() > 0);
        if !header || rows.is_empty() {
            return Ok(Self { columns: header.then(Vec::new), rows });
        }
        let head = rows.remove(0);
        let (number, filled) = (head.number, head.filled());
        if first_row.is_none()
            && let Some(wide) = rows.iter().take(20).find(|row| row.filled() >= 2 * filled)
        {
            let (other, count) = (wide.number, wide.filled());
            return Err(format!(
                "row {number} names {filled} of the {count} columns of row {other}, so it may be a title; \
                 set `firstRow` to the number of the header row"
            ));
        }
        let used = |row: &Row| row.cells.iter().rposition(|cell| !is_blank(cell)).map_or(0, |last| last + 1);
        if let Some(long) = rows.iter().find(|row| used(row) > head.cells.len()) {
            let (other, count, width) = (long.number, used(long), head.cells.len());
            return Err(format!(
                "row {other} has {count} values, but the header in row {number} has {width}; \
                 quote values that contain the separator, or set `separator` or `firstRow`"
            ));
        }
        let width = rows.iter().map(used).fold(used(&head), usize::max);
        Ok(Self { columns: Some(unique_names(&head.cells[..width])), rows })
    }

    /// A part of the table as the result of a tool. `blank` fills short rows.
    ///
    /// # Errors
    /// If the part exceeds the limit of a result.
    pub fn page(self, offset: usize, limit: Option<usize>, blank: &Value) -> Result<Value, Failure> {
        let (total, mut size) = (self.rows.len(), json!(self.columns).to_string().len());
        let (mut rows, mut numbers) = (Vec::new(), Vec::new());
        for Row { number, cells } in self.rows.into_iter().skip(offset).take(limit.unwrap_or(usize::MAX)) {
            let row = match &self.columns {
                Some(names) => {
                    names.iter().cloned().zip(cells.into_iter().chain(std::iter::repeat(blank.clone()))).collect()
                }
                None => Value::Array(cells),
            };
            size += format!("{row},{number},").len();
            if size > RESULT_BYTES_MAX {
                let fitting = rows.len();
                return Err(too_large(&format!(
                    "read the {total} rows in parts with `offset` and a `limit` below {fitting}"
                )));
            }
            rows.push(row);
            numbers.push(number);
        }
        let count = rows.len();
        Ok(
            json!({"columns": self.columns, "rows": Value::Array(rows), "rowNumbers": numbers, "count": count, "total": total}),
        )
    }
}

/// The keys of all objects in `records`, in the order of their first use.
pub fn keys(records: &[Record]) -> Vec<String> {
    let mut seen = HashSet::new();
    let all = records.iter().filter_map(|record| match record {
        Record::Object(members) => Some(members.keys()),
        Record::Array(_) => None,
    });
    all.flatten().filter(|key| seen.insert(*key)).cloned().collect()
}

/// Checks that the header of an existing table has all `wanted` columns.
///
/// # Errors
/// The reason, which names the first missing column.
pub fn require_columns(header: &[String], wanted: &[String]) -> Result<(), String> {
    match wanted.iter().find(|name| !header.contains(name)) {
        Some(name) => Err(format!("it has no column `{name}`; its columns are {}", header.join(", "))),
        None => Ok(()),
    }
}

/// The values of each record in the order of `columns`. Other keys are left out.
///
/// # Errors
/// The reason, if the result exceeds [`CELLS_MAX`].
pub fn arrange(records: Vec<Record>, columns: &[String]) -> Result<Vec<Vec<Value>>, String> {
    if records.len().saturating_mul(columns.len()) > CELLS_MAX {
        return Err(format!("the rows have more than {CELLS_MAX} cells; write them in parts"));
    }
    let cells = |record| match record {
        Record::Object(members) => columns.iter().map(|name| members.get(name).cloned().unwrap_or_default()).collect(),
        Record::Array(cells) => cells,
    };
    Ok(records.into_iter().map(cells).collect())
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

fn is_blank(cell: &Value) -> bool {
    cell.is_null() || cell.as_str().is_some_and(|text| text.trim().is_empty())
}
