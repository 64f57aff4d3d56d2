//! Compares a row with the rows below it. A header differs from them, and a record resembles them.

use serde_json::Value;

use super::cells::{Kind, has_label, text, values};
use super::names::repeats;
use crate::Row;

/// How many rows show what a column holds.
pub(super) const SAMPLE_ROWS: usize = 50;
/// The fewest digits in a code that is recognized by its pattern alone.
const CODE_DIGITS_MIN: usize = 4;
/// The fewest consecutive numbers that name columns.
const SERIES_MIN: usize = 4;

/// What the cells of a row suggest.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// The columns in which it has a name above numbers or dates.
    pub(super) named: Vec<usize>,
    /// How many of its cells are like the values of a record.
    pub(super) alike: usize,
    has_label: bool,
}

impl Evidence {
    /// The evidence about the first of `rows`.
    pub(super) fn of(rows: &[Row]) -> Self {
        let Some((row, below)) = rows.split_first() else { return Self::default() };
        let is_comparable = |other: &&Row| !repeats(other, row) && (row.filled() == 1 || other.filled() > 1);
        let below: Vec<&Row> = below.iter().take(SAMPLE_ROWS).filter(is_comparable).collect();
        let years = row.cells.iter().filter(|cell| Kind::of(cell) == Kind::Year).count();
        let is_numbered = is_series(row) && below.first().is_some_and(|next| !is_series(next));

        let mut evidence = Self { has_label: has_label(row), ..Self::default() };
        for (column, cell) in values(row) {
            let cells: Vec<&Value> = below.iter().filter_map(|other| other.cells.get(column)).collect();
            let kinds: Vec<Kind> = cells.iter().map(|cell| Kind::of(cell)).collect();
            let is_above = |is_wanted: fn(Kind) -> bool| prevails(&kinds, is_wanted);
            let is_above_amounts = is_above(|kind| kind == Kind::Number);
            let is_above_no_year = !below.is_empty() && !kinds.contains(&Kind::Year);
            match Kind::of(cell) {
                Kind::Missing => {}
                Kind::Word if is_like_others(cell, &cells) => evidence.alike += 1,
                Kind::Word if is_above(Kind::is_data) && !cells.contains(&cell) => evidence.named.push(column),
                Kind::Word => {}
                Kind::Period if is_above_amounts => evidence.named.push(column),
                Kind::Year if years > 1 && is_above_amounts => evidence.named.push(column),
                Kind::Year if years > 1 && is_above_no_year => {}
                Kind::Number if is_numbered => {}
                Kind::Year | Kind::Number | Kind::Period => evidence.alike += 1,
            }
        }
        evidence
    }

    /// Whether the row can be a header.
    pub(super) fn allows_header(&self) -> bool {
        self.named.len() > self.alike || self.alike == 0 && !self.has_label
    }

    /// Whether the row names numbers or dates, and has nothing of a record.
    pub(super) fn shows_header(&self) -> bool {
        !self.named.is_empty() && self.alike == 0 && !self.has_label
    }
}

/// Whether at least four fifths of the values are of a wanted kind.
pub(super) fn prevails(kinds: &[Kind], is_wanted: fn(Kind) -> bool) -> bool {
    let wanted = kinds.iter().filter(|kind| is_wanted(**kind)).count();
    wanted > 0 && 5 * wanted >= 4 * kinds.iter().filter(|kind| **kind != Kind::Missing).count()
}

/// Whether it ends with consecutive numbers, as a header of months or ages does.
fn is_series(row: &Row) -> bool {
    let number = |(_, cell): (usize, &Value)| cell.as_i64().or_else(|| text(cell).trim().parse().ok());
    let numbers: Vec<i64> = values(row).filter_map(number).collect();
    numbers.len() >= SERIES_MIN && numbers.windows(2).all(|pair| pair[0].checked_add(1) == Some(pair[1]))
}

/// Whether a text equals most `others` or has their pattern, as `INV-10` or a mail address may.
fn is_like_others(cell: &Value, others: &[&Value]) -> bool {
    let own = text(cell).trim();
    let texts = || others.iter().map(|other| text(other)).filter(|other| !other.trim().is_empty());
    let digits = |text: &str| text.chars().filter(char::is_ascii_digit).count();
    let letters = |text: &str| text.replace(|one: char| one.is_ascii_digit(), "");
    let pattern = |text: &str| text.replace(char::is_alphabetic, "a").replace(|one: char| one.is_ascii_digit(), "0");
    let is_similar = |other: &&str| {
        text(cell) == *other
            || ["@", "://"].iter().any(|mark| own.contains(mark) && other.contains(mark))
            || digits(own) > 0 && digits(other) > 0 && letters(own) == letters(other.trim())
            || digits(own) >= CODE_DIGITS_MIN && pattern(own) == pattern(other.trim())
    };
    2 * texts().filter(is_similar).count() > texts().count()
}
