//! `list.group` and `list.unique`, which both gather the rows with equal keys.

use indexmap::{IndexMap, IndexSet};
use rust_decimal::Decimal;

use super::ListError;
use super::arguments::Arguments;
use super::column::{Cell, Column};
use super::keys::row_keys;
use crate::expr::Val;

/// The words of the argument `keep`, each with whether it keeps the last row.
pub(super) const KEPT_ROWS: [(&str, bool); 2] = [("first", false), ("last", true)];
/// The most cells that `unique` compares without `by`.
const CELLS_MAX: usize = 2_000_000;
const COUNT: &str = "count";

/// A row for each group, with its key, its `count` and its sums. Without `by`, all rows are one group.
pub(super) fn group(arguments: &Arguments<'_>) -> Result<Vec<Val>, ListError> {
    let rows = arguments.rows("rows")?;
    let keys = arguments.columns("rows", "by")?;
    let summed = arguments.columns("rows", "sum")?;
    summed.iter().try_for_each(Column::require_clear_points)?;
    // A sum of counts takes the place of the count.
    let mut names = IndexSet::new();
    let repeated = keys.iter().chain(&summed).find(|column| !names.insert(column.name));
    if let Some(repeated) = repeated.or_else(|| keys.iter().find(|column| column.name == COUNT)) {
        return Err(ListError::Collision(repeated.name.to_owned()));
    }

    let groups = if keys.is_empty() { vec![(0..rows.len()).collect()] } else { groups(&keys, arguments)? };
    let row_of = |group: Vec<usize>| {
        let mut members = Vec::new();
        for column in &keys {
            members.push((column.name, rows[group[0]].get(column.name).cloned().unwrap_or_default()));
        }
        members.push((COUNT, Val::Int(group.len() as i64)));
        for column in &summed {
            members.push((column.name, sum(column, &group)?));
        }
        Ok(Val::from_members(members))
    };
    groups.into_iter().map(row_of).collect()
}

/// One row of each group. Without `by`, rows are duplicates if all their cells are equal.
pub(super) fn unique(arguments: &Arguments<'_>) -> Result<Vec<Val>, ListError> {
    let rows = arguments.rows("rows")?;
    let keeps_last = arguments.word("keep", &KEPT_ROWS)?;
    let mut keys = arguments.columns("rows", "by")?;
    // Rows that lack their key are not known to be duplicates.
    let keyless = (0..rows.len()).find(|index| keys.iter().all(|column| column.cells[*index].is_none()));
    if let Some((column, index)) = keys.first().zip(keyless) {
        return Err(ListError::Empty(column.place(index)));
    }
    if keys.is_empty() {
        let names: IndexSet<&str> =
            rows.iter().filter_map(Val::as_members).flatten().map(|(name, _)| &**name).collect();
        if names.len() * rows.len() > CELLS_MAX {
            return Err(ListError::TooManyCells(CELLS_MAX));
        }
        keys = names.into_iter().map(|name| Column::of(rows, "rows", name)).collect::<Result<_, _>>()?;
    }

    let groups = groups(&keys, arguments)?;
    let mut kept: Vec<usize> = groups.iter().map(|group| group[if keeps_last { group.len() - 1 } else { 0 }]).collect();
    kept.sort_unstable();
    Ok(kept.into_iter().map(|index| rows[index].clone()).collect())
}

/// The positions of the rows with equal `keys`, in the order of each group's first row.
fn groups(keys: &[Column<'_>], arguments: &Arguments<'_>) -> Result<Vec<Vec<usize>>, ListError> {
    let mut groups: IndexMap<_, Vec<usize>> = IndexMap::new();
    for (index, key) in row_keys(&[keys], arguments)?.into_iter().enumerate() {
        groups.entry(key).or_default().push(index);
    }
    Ok(groups.into_values().collect())
}

/// The sum in decimal arithmetic, so that 0.1 and 0.2 give 0.3. Empty cells add nothing.
fn sum(column: &Column<'_>, group: &[usize]) -> Result<Val, ListError> {
    let overflow = || ListError::Overflow(column.name.to_owned());
    let mut sum = Decimal::ZERO;
    for cell in group.iter().filter_map(|index| column.cells[*index].as_ref()) {
        let number = cell.number().ok_or_else(|| ListError::NotNumber(cell.describe()))?;
        sum = sum.checked_add(number).ok_or_else(overflow)?;
    }

    let digits = sum.normalize().to_string();
    if let Ok(whole) = digits.parse() {
        return Ok(Val::Int(whole));
    }
    // A computed float such as 1/3 is inexact already, so its sum may be too.
    let is_inexact = |cell: &Cell<'_>| cell.is_typed_number() && cell.text.contains('.');
    let float = digits.parse::<f64>().ok();
    float
        .filter(|float| float.to_string() == digits || column.filled().any(is_inexact))
        .map(Val::Float)
        .ok_or_else(overflow)
}
