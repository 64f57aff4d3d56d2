//! Decides which saved results of formulas a change makes stale.
//!
//! It follows references by whole columns. It takes a formula that it does not understand for stale.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::area::{Area, Position};
use super::find_sheet;

/// Functions whose arguments do not show which cells they read.
const INDIRECT: [&str; 2] = ["INDIRECT", "OFFSET"];

/// A formula in a workbook.
pub(super) struct Formula {
    pub(super) sheet: usize,
    pub(super) position: Position,
    /// The sheets and columns that it reads; `None` if they are unknown.
    inputs: Option<Vec<(usize, RangeInclusive<u32>)>>,
}

impl Formula {
    pub(super) fn new(sheet: usize, position: Position, text: &str, sheets: &[String]) -> Self {
        Self { sheet, position, inputs: inputs(text, sheet, sheets) }
    }
}

/// The formulas that depend on the `changed` sheets and columns, directly or through other formulas.
pub(super) fn stale(mut fresh: Vec<Formula>, mut changed: BTreeSet<(usize, u32)>) -> Vec<Formula> {
    let mut stale = Vec::new();
    loop {
        let is_changed = |(sheet, columns): &(usize, RangeInclusive<u32>)| {
            changed.range((*sheet, *columns.start())..=(*sheet, *columns.end())).next().is_some()
        };
        let is_stale = |formula: &mut Formula| formula.inputs.as_ref().is_none_or(|all| all.iter().any(is_changed));
        let found: Vec<_> = fresh.extract_if(.., is_stale).collect();
        if found.is_empty() {
            return stale;
        }
        changed.extend(found.iter().map(|formula| (formula.sheet, formula.position.column)));
        stale.extend(found);
    }
}

fn inputs(text: &str, own_sheet: usize, sheets: &[String]) -> Option<Vec<(usize, RangeInclusive<u32>)>> {
    let mut inputs = Vec::new();
    let outside_strings = text.split('"').step_by(2);
    for word in outside_strings.flat_map(words) {
        if let Some(function) = word.strip_suffix('(') {
            if function.contains(':') || INDIRECT.contains(&function.to_uppercase().as_str()) {
                return None;
            }
        } else if word.parse::<f64>().is_err() && !matches!(word, "TRUE" | "FALSE") {
            let (sheet, area) = match word.rsplit_once('!') {
                Some((name, area)) => (find_sheet(sheets, name.trim_matches('\''))?, area),
                None => (own_sheet, word),
            };
            inputs.push((sheet, Area::parse(area)?.columns));
        }
    }
    Some(inputs)
}

/// The references, names and numbers between operators. A function keeps its opening parenthesis.
fn words(text: &str) -> Vec<&str> {
    let (mut words, mut start, mut is_quoted) = (Vec::new(), 0, false);
    for (at, one) in text.char_indices() {
        is_quoted ^= one == '\'';
        if !is_quoted && "+-*/^&=<>%,;(){} \r\n".contains(one) {
            words.push(&text[start..at + usize::from(one == '(')]);
            start = at + 1;
        }
    }
    words.push(&text[start..]);
    words.retain(|word| !word.is_empty());
    words
}
