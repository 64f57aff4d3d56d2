//! `list.join`: adds the columns of another list to the rows with the same key.
//!
//! It is a lookup, so it never repeats a row. A repeated key in the other list is an error, where SQL would pay an invoice twice.

use std::sync::Arc;

use indexmap::{IndexMap, IndexSet};

use super::ListError;
use super::arguments::{Arguments, wrong};
use super::column::{Cell, Column};
use super::keys::{RowKey, row_keys};
use crate::expr::{LARGE_VALUE_BYTES_MAX, Val};

/// What happens to a row for which the other list has none.
#[derive(Clone, Copy)]
pub(super) enum Unmatched {
    Fail,
    /// Its new columns are `null`.
    Keep,
    Drop,
}

/// The words of the argument `unmatched`.
pub(super) const UNMATCHED: [(&str, Unmatched); 3] =
    [("fail", Unmatched::Fail), ("keep", Unmatched::Keep), ("drop", Unmatched::Drop)];

pub(super) fn join(arguments: &Arguments<'_>) -> Result<Vec<Val>, ListError> {
    let rows = arguments.rows("rows")?;
    let others = arguments.rows("other")?;
    let unmatched = arguments.word("unmatched", &UNMATCHED)?;
    let columns = arguments.columns("rows", "by")?;
    let other_columns = arguments.columns("other", if arguments.has("otherBy") { "otherBy" } else { "by" })?;
    if columns.len() != other_columns.len() {
        return Err(wrong("otherBy", "as many columns as `by`"));
    }

    let keys = row_keys(&[&columns, &other_columns], arguments)?;
    let (keys, other_keys) = keys.split_at(rows.len());
    let positions = positions(other_keys)?;
    let mut added: IndexSet<&Arc<str>> =
        others.iter().filter_map(Val::as_members).flatten().map(|(name, _)| name).collect();
    added.retain(|name| !other_columns.iter().any(|column| column.name == &***name));

    let mut joined = Vec::new();
    let mut bytes = 0;
    for (index, (row, key)) in rows.iter().zip(keys).enumerate() {
        let row = match (positions.get(key), unmatched) {
            (Some(position), _) => merged(row, &others[*position], &added)?,
            (None, Unmatched::Keep) => merged(row, &Val::Null, &added)?,
            (None, Unmatched::Drop) => continue,
            (None, Unmatched::Fail) => return Err(ListError::Unmatched(describe_key(&columns, index))),
        };
        bytes += row.bytes();
        if bytes > LARGE_VALUE_BYTES_MAX {
            return Err(ListError::TooLarge(LARGE_VALUE_BYTES_MAX));
        }
        joined.push(row);
    }
    Ok(joined)
}

/// The position of each key. A key that is quite empty matches nothing.
fn positions(keys: &[RowKey]) -> Result<IndexMap<&RowKey, usize>, ListError> {
    let mut positions = IndexMap::new();
    for (index, key) in keys.iter().enumerate().filter(|(_, key)| key.iter().any(Option::is_some)) {
        if let Some(earlier) = positions.insert(key, index) {
            return Err(ListError::RepeatedKey(earlier + 1, index + 1));
        }
    }
    Ok(positions)
}

fn describe_key(columns: &[Column<'_>], index: usize) -> String {
    let describe = |column: &Column<'_>| {
        column.cells[index].as_ref().map_or_else(|| format!("{} is empty", column.place(index)), Cell::describe)
    };
    columns.iter().map(describe).collect::<Vec<_>>().join(", and ")
}

/// `row` with the `added` columns of `other`.
fn merged(row: &Val, other: &Val, added: &IndexSet<&Arc<str>>) -> Result<Val, ListError> {
    let mut members: IndexMap<&Arc<str>, &Val> = row.as_members().into_iter().flatten().collect();
    for name in added {
        let value = other.get(name).unwrap_or(&Val::Null);
        let own = members.entry(name).or_insert(value);
        match (Cell::single(own), Cell::single(value)) {
            (None, _) => *own = value,
            (Some(one), Some(other)) if one.text != other.text => return Err(ListError::Collision(name.to_string())),
            _ => {}
        }
    }
    Ok(Val::from_members(members.into_iter().map(|(name, value)| (Arc::clone(name), value.clone()))))
}
