//! Decides which cells are equal.
//!
//! Two texts are equal only if they have the same letters, because `007` and `7`, or `1.10` and `1.1`, may be different codes. But once
//! one of the compared cells is a number of JSON, all are numbers, so a key from a database finds its row in a CSV file.

use indexmap::IndexMap;
use rust_decimal::Decimal;
use unicode_normalization::UnicodeNormalization;

use super::ListError;
use super::arguments::Arguments;
use super::column::{Cell, Column};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Key {
    Number(Decimal),
    Text(String),
}

/// The keys of one row. An empty cell has none.
pub(super) type RowKey = Vec<Option<Key>>;

/// The rule for some cells that are compared with each other.
pub(super) struct Equality {
    is_numeric: bool,
    /// `None` if the author has not decided, so that a case in which it matters is an error.
    ignores_case: Option<bool>,
}

impl Equality {
    pub(super) fn of<'c>(
        cells: impl Iterator<Item = &'c Cell<'c>> + Clone,
        arguments: &Arguments<'_>,
    ) -> Result<Self, ListError> {
        let as_text = arguments.is_set("asText")?;
        let number = cells.clone().find(|cell| !as_text && cell.is_typed_number());
        if let Some(number) = number
            && let Some(text) = cells.clone().find(|cell| cell.number().is_none())
        {
            return Err(ListError::Mixed(format!("{} (a number)", number.describe()), text.describe()));
        }
        Ok(Self { is_numeric: number.is_some(), ignores_case: arguments.flag("ignoreCase")? })
    }

    pub(super) fn key(&self, cell: &Cell<'_>) -> Key {
        match cell.number().filter(|_| self.is_numeric) {
            Some(number) => Key::Number(number),
            None if self.ignores_case == Some(true) => Key::Text(folded(&cell.text)),
            None => Key::Text(cell.text.nfc().collect()),
        }
    }
}

pub(super) fn folded(text: &str) -> String {
    text.nfc().flat_map(char::to_lowercase).collect()
}

/// The keys of all rows of the `lists`, in their order. Each list has the same number of columns, which are compared in pairs.
pub(super) fn row_keys(lists: &[&[Column<'_>]], arguments: &Arguments<'_>) -> Result<Vec<RowKey>, ListError> {
    let count = lists.iter().filter_map(|columns| columns.first()).map(|column| column.cells.len()).sum();
    let mut keys = vec![RowKey::new(); count];
    for position in 0..lists.first().map_or(0, |columns| columns.len()) {
        let cells = lists.iter().flat_map(|columns| &columns[position].cells);
        let equality = Equality::of(cells.clone().flatten(), arguments)?;
        for (key, cell) in keys.iter_mut().zip(cells) {
            key.push(cell.as_ref().map(|cell| equality.key(cell)));
        }
    }

    if arguments.flag("ignoreCase")?.is_none() {
        refuse_other_cases(&keys)?;
    }
    Ok(keys)
}

/// Refuses two keys that would be equal if their letter case were ignored.
fn refuse_other_cases(keys: &[RowKey]) -> Result<(), ListError> {
    let fold = |key: &Option<Key>| match key {
        Some(Key::Text(text)) => Some(Key::Text(folded(text))),
        other => other.clone(),
    };
    let mut seen: IndexMap<RowKey, &RowKey> = IndexMap::new();
    for key in keys {
        let first = *seen.entry(key.iter().map(fold).collect()).or_insert(key);
        if let Some((Some(Key::Text(one)), Some(Key::Text(other)))) =
            first.iter().zip(key).find(|(one, other)| one != other)
        {
            return Err(ListError::LetterCase(one.clone(), other.clone()));
        }
    }
    Ok(())
}
