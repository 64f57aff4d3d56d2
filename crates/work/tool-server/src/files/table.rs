//! Converts between the rows of a CSV file or sheet and the rows of a workflow. It does no I/O.

use std::collections::HashSet;

use fleet_tables::notation::date;
use fleet_tables::{Aside, Doubtful, Error, Row, Setting, Table};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

pub use fleet_tables::{CELLS_MAX, cell_text, unique_names};

use super::{CONTENT_BYTES_MAX, exceeds};
use crate::Failure;

/// How many of the rows that are no records a result lists.
const SET_ASIDE_MAX: usize = 1000;

/// A column that a table must have.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(untagged, deny_unknown_fields)]
#[serde(expecting = "a column must be a name, or an object with `name` and the `type` text, number or date")]
pub enum Column {
    /// Its name.
    Name(String),
    /// Its name and its type.
    Typed {
        /// Its name.
        name: String,
        /// The type of its values.
        #[serde(rename = "type")]
        wanted: ColumnType,
    },
}

/// The type of the values in a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "descriptions would turn the list of values in the schema into alternatives")]
pub enum ColumnType {
    Text,
    Number,
    Date,
}

/// What to do with a row that may be no record.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "descriptions would turn the list of values in the schema into alternatives")]
pub enum DoubtfulRows {
    #[default]
    Fail,
    Keep,
    Skip,
}

/// The decimal mark of numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[expect(missing_docs, reason = "descriptions would turn the list of values in the schema into alternatives")]
pub enum Decimal {
    #[serde(rename = ".")]
    Point,
    #[serde(rename = ",")]
    Comma,
}

/// The order of day, month and year.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[expect(missing_docs, reason = "descriptions would turn the list of values in the schema into alternatives")]
pub enum DateOrder {
    Dmy,
    Mdy,
}

impl From<Column> for fleet_tables::Column {
    fn from(column: Column) -> Self {
        let (name, wanted) = match column {
            Column::Name(name) => (name, None),
            Column::Typed { name, wanted: ColumnType::Text } => (name, Some(fleet_tables::ColumnType::Text)),
            Column::Typed { name, wanted: ColumnType::Number } => (name, Some(fleet_tables::ColumnType::Number)),
            Column::Typed { name, wanted: ColumnType::Date } => (name, Some(fleet_tables::ColumnType::Date)),
        };
        Self { name, wanted }
    }
}

impl From<DoubtfulRows> for Doubtful {
    fn from(choice: DoubtfulRows) -> Self {
        match choice {
            DoubtfulRows::Fail => Self::Fail,
            DoubtfulRows::Keep => Self::Keep,
            DoubtfulRows::Skip => Self::Skip,
        }
    }
}

impl From<Decimal> for char {
    fn from(mark: Decimal) -> Self {
        match mark {
            Decimal::Point => '.',
            Decimal::Comma => ',',
        }
    }
}

impl From<DateOrder> for date::DateOrder {
    fn from(order: DateOrder) -> Self {
        match order {
            DateOrder::Dmy => Self::DayFirst,
            DateOrder::Mdy => Self::MonthFirst,
        }
    }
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

/// A part of the table as the result of a tool. `blank` fills short rows.
///
/// # Errors
/// If the part exceeds the limit of a result.
pub fn page(table: Table, offset: usize, limit: Option<usize>, blank: &Value) -> Result<Value, Failure> {
    let total = table.rows.len();
    let others = set_aside(&table.set_aside);
    let mut size = json!(table.columns).to_string().len() + others.to_string().len();
    let (mut rows, mut numbers) = (Vec::new(), Vec::new());
    for Row { number, cells } in table.rows.into_iter().skip(offset).take(limit.unwrap_or(usize::MAX)) {
        let row = match &table.columns {
            Some(names) => {
                names.iter().cloned().zip(cells.into_iter().chain(std::iter::repeat(blank.clone()))).collect()
            }
            None => Value::Array(cells),
        };
        size += format!("{row},{number},").len();
        if size > CONTENT_BYTES_MAX {
            let fitting = rows.len();
            return Err(exceeds(
                CONTENT_BYTES_MAX,
                &format!("read the {total} rows in parts with `offset` and a `limit` below {fitting}"),
            ));
        }
        rows.push(row);
        numbers.push(number);
    }
    let count = rows.len();
    let mut result =
        json!({"columns": table.columns, "rows": [], "rowNumbers": numbers, "count": count, "total": total});
    // The macro would copy them.
    result["rows"] = Value::Array(rows);
    result["setAside"] = others;
    Ok(result)
}

/// The first of the `rows` that are no records, as the member `setAside` of a result.
pub fn set_aside(rows: &[Aside]) -> Value {
    let entry = |Aside { row, kind }: &Aside| json!({"row": row.number, "kind": kind.name(), "cells": row.cells});
    rows.iter().take(SET_ASIDE_MAX).map(entry).collect()
}

/// The cause of `error`, and the argument of a tool that resolves it.
pub fn explain(error: &Error) -> String {
    error.explain(|setting| {
        Some(match setting {
            Setting::FirstRow => "firstRow",
            Setting::Separator => "separator",
            Setting::Encoding => "encoding",
            Setting::Sheet => "sheet",
            Setting::Range => "range",
            Setting::Uncalculated => "uncalculated",
            Setting::Header => "header",
            Setting::Columns => "columns",
            Setting::Doubtful => "doubtfulRows",
            Setting::Decimal => "decimal",
            Setting::DateOrder => "dateOrder",
        })
    })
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

/// Why records cannot be written to a table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// The table lacks a column.
    #[error("it has no column `{name}`; its columns are {}", .header.join(", "))]
    MissingColumn {
        /// The wanted column.
        name: String,
        /// The columns of the table.
        header: Vec<String>,
    },
    /// The records are above the limit.
    #[error("the rows have more than {CELLS_MAX} cells; write them in parts")]
    TooManyCells,
}

/// The message, for callers that only show it.
impl From<TableError> for String {
    fn from(error: TableError) -> Self {
        error.to_string()
    }
}

/// Checks that the header of an existing table has all `wanted` columns.
///
/// # Errors
/// For the first missing column.
pub fn require_columns(header: &[String], wanted: &[String]) -> Result<(), TableError> {
    match wanted.iter().find(|name| !header.contains(name)) {
        Some(name) => Err(TableError::MissingColumn { name: name.clone(), header: header.to_vec() }),
        None => Ok(()),
    }
}

/// The values of each record in the order of `columns`. Other keys are left out.
///
/// # Errors
/// If the result exceeds [`CELLS_MAX`].
pub fn arrange(records: Vec<Record>, columns: &[String]) -> Result<Vec<Vec<Value>>, TableError> {
    if records.len().saturating_mul(columns.len()) > CELLS_MAX {
        return Err(TableError::TooManyCells);
    }
    let cells = |record| match record {
        Record::Object(members) => columns.iter().map(|name| members.get(name).cloned().unwrap_or_default()).collect(),
        Record::Array(cells) => cells,
    };
    Ok(records.into_iter().map(cells).collect())
}
