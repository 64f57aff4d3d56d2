//! `list.sort`: sorts rows by columns. Equal rows keep their order, and empty cells come last in both directions.

use std::cmp::Ordering;

use super::ListError;
use super::arguments::Arguments;
use super::column::{Column, Rank, ranks};
use crate::expr::Val;

pub(super) fn sort(arguments: &Arguments<'_>) -> Result<Vec<Val>, ListError> {
    let rows = arguments.rows("rows")?;
    let as_text = arguments.is_set("asText")?;
    let is_descending = arguments.is_set("descending")?;
    let columns = arguments.columns("rows", "by")?;
    let columns: Vec<_> = columns.iter().map(|column| ranks_by_row(column, as_text)).collect::<Result<_, _>>()?;

    let compare = |one: &Option<Rank>, other: &Option<Rank>| match (one, other) {
        (Some(one), Some(other)) if is_descending => other.cmp(one),
        (Some(one), Some(other)) => one.cmp(other),
        _ => one.is_none().cmp(&other.is_none()),
    };
    let mut order: Vec<usize> = (0..rows.len()).collect();
    order.sort_by(|one, other| {
        let mut orders = columns.iter().map(|ranks| compare(&ranks[*one], &ranks[*other]));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    });
    Ok(order.into_iter().map(|index| rows[index].clone()).collect())
}

fn ranks_by_row(column: &Column<'_>, as_text: bool) -> Result<Vec<Option<Rank>>, ListError> {
    if !as_text {
        column.require_clear_points()?;
    }
    let filled: Vec<_> = column.filled().collect();
    let mut ranks = ranks(&filled, as_text)?.into_iter();
    Ok(column.cells.iter().map(|cell| cell.as_ref().and_then(|_| ranks.next())).collect())
}
