//! Recognizes a download whose added columns were renamed or deleted. As new data, its completed rows would run again.

use serde_json::{Map, Value};

use super::{ERROR, EXACT, INPUT, NOTATION, PROBE, RESULT, ROW, ROW_PREFIX, STATE, UNREAD};
use crate::cell_text;

const ADDED: [&str; 9] = [ROW, STATE, ERROR, RESULT, INPUT, UNREAD, NOTATION, EXACT, PROBE];
/// The values of [`STATE`] for rows that have ended.
const ENDED_STATES: [&str; 8] =
    ["completed", "failed", "refused", "skipped", "cancelled", "resolved", "discarded", "retried"];

/// The problem of `cells`, which lack [`ROW`], if they come from a download.
pub(super) fn lost_original(cells: &Map<String, Value>) -> Option<String> {
    let names_original = |cell: &Value| cell.as_str().is_some_and(|text| text.trim_start().starts_with(ROW_PREFIX));
    if let Some((name, _)) = cells.iter().find(|(_, cell)| names_original(cell)) {
        return Some(renamed(name, ROW));
    }

    // One similar name is no proof, because data about vehicles may have a column `Fleet State`.
    let similar: Vec<_> =
        cells.iter().filter_map(|(name, cell)| Some((name, cell, added_column_like(name)?))).collect();
    let is_download = match similar[..] {
        [] => false,
        [(_, cell, STATE)] => cell.as_str().is_some_and(|state| ENDED_STATES.contains(&state)),
        [(name, _, added)] => stem(name) == added,
        _ => true,
    };
    let (name, ..) = similar.first().filter(|_| is_download)?;
    Some(format!(
        "`{name}` is from a download, but `{ROW}` is missing, so completed rows would run again; restore that column, \
         or delete all of Fleet's columns to add new rows"
    ))
}

/// The problem of `cells`, which have [`ROW`], if a change of another added column would change the input.
pub(super) fn lost_column(cells: &Map<String, Value>) -> Option<String> {
    let has = |added: &str| cells.keys().any(|name| stem(name) == added);
    for name in cells.keys() {
        if let Some(added) = added_column_like(name).filter(|added| !has(added)) {
            return Some(renamed(name, added));
        }
    }

    let is_filled = |name: &str| cells.get(name).is_some_and(|cell| !cell_text(cell).trim().is_empty());
    let (kept, lost) =
        [(EXACT, PROBE), (PROBE, EXACT)].into_iter().find(|(kept, lost)| is_filled(kept) && !has(lost))?;
    Some(format!("`{lost}` is missing, so lost digits cannot be restored; check the numbers, and empty `{kept}`"))
}

fn renamed(name: &str, added: &str) -> String {
    format!("the column `{added}` of the download was renamed to `{name}`; restore its name")
}

/// The added column from which `name` differs at most in case, spaces and punctuation.
fn added_column_like(name: &str) -> Option<&'static str> {
    ADDED.into_iter().find(|added| letters(stem(name)).eq(letters(added)))
}

fn letters(name: &str) -> impl Iterator<Item = char> {
    name.chars().filter(|letter| letter.is_alphanumeric()).map(|letter| letter.to_ascii_lowercase())
}

/// `fleet_result` for `fleet_result.id`.
fn stem(name: &str) -> &str {
    name.split_once('.').map_or(name, |(start, _)| start)
}
