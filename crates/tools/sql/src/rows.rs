//! Collects the part of a query's rows that a workflow has asked for.

use std::ops::Range;

use fleet_tool_server::Failure;
use fleet_tool_server::files::table::unique_names;
use fleet_tool_server::files::{RESULT_BYTES_MAX, too_large};
use serde_json::{Value, json};

pub(super) struct Rows {
    wanted: Range<usize>,
    columns: Vec<String>,
    kept: Vec<Value>,
    total: usize,
    bytes: usize,
}

impl Rows {
    pub(super) fn new(offset: usize, limit: Option<usize>) -> Self {
        let wanted = offset..offset.saturating_add(limit.unwrap_or(usize::MAX));
        Self { wanted, columns: Vec::new(), kept: Vec::new(), total: 0, bytes: 0 }
    }

    /// A join may return two columns with one name. Both are kept.
    pub(super) fn set_columns<T: Into<Value>>(&mut self, names: impl Iterator<Item = T>) {
        self.columns = unique_names(&names.map(Into::into).collect::<Vec<_>>());
    }

    /// Counts a row. Calls `cell` with the index of each column if the row is wanted.
    pub(super) fn push(&mut self, cell: impl Fn(usize) -> Result<Value, Failure>) -> Result<(), Failure> {
        if self.wanted.contains(&self.total) {
            let members = self.columns.iter().enumerate().map(|(index, name)| Ok((name.clone(), cell(index)?)));
            let row = Value::Object(members.collect::<Result<_, Failure>>()?);
            self.bytes += row.to_string().len() + 1;
            if self.bytes > RESULT_BYTES_MAX {
                let fitting = self.kept.len();
                return Err(too_large(&format!("select fewer columns, or use `offset` and a `limit` below {fitting}")));
            }
            self.kept.push(row);
        }
        self.total += 1;
        Ok(())
    }

    pub(super) fn finish(self) -> Value {
        json!({"columns": self.columns, "rows": self.kept, "count": self.kept.len(), "total": self.total})
    }
}
