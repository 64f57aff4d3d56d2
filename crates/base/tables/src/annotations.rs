//! The columns that Fleet adds to the downloaded rows of a batch, and removes when these rows come back.
//!
//! CSV has no types, so a spreadsheet program saves `007` as `7`, and rounds long numbers. A row with such values therefore
//! has a copy of them in [`EXACT`], which no program takes for a number. [`PROBE`] shows whether the program has converted
//! numbers. If it has not, a changed value is the user's correction. A rounded number is refused.

mod damage;

use serde_json::{Map, Value};

use crate::cell_text;
use crate::notation::{MARKS, as_json};
use crate::value::INTEGER_MAX;

/// The batch and line of the original row.
pub const ROW: &str = "fleet_row";
/// The beginning of each value of [`ROW`]. It identifies that column under any name.
pub const ROW_PREFIX: &str = "fleet-row:";
/// What has become of the row.
pub const STATE: &str = "fleet_state";
/// Why it has failed.
pub const ERROR: &str = "fleet_error";
/// The output of its job. In a table, each member has its own column, such as `fleet_result.id`.
pub const RESULT: &str = "fleet_result";
/// An item that is no object.
pub const INPUT: &str = "fleet_input";
/// The text of a row that could not be read. Its values may be in the wrong columns, so it is refused until this is emptied.
pub const UNREAD: &str = "fleet_unread";
/// How its ambiguous numbers and dates were read. The few failed rows may no longer show that.
pub const NOTATION: &str = "fleet_notation";
/// Its values that a spreadsheet program would change, as JSON.
pub const EXACT: &str = "fleet_exact";
/// A number with a leading zero.
pub const PROBE: &str = "fleet_probe";

/// The byte order mark of UTF-8, as a program reads it that assumes a Western code page.
const MISREAD_MARK: &str = "\u{ef}\u{bb}\u{bf}";
const PROBE_TEXT: &str = "01";
/// Excel saves a longer number with an exponent, and keeps as few as three digits.
const PLAIN_DIGITS_MAX: usize = 11;

/// What the added columns of a row say.
#[derive(Debug, Default)]
pub struct Annotations {
    /// The text of [`ROW`]; empty for a row that the user has added.
    pub row: String,
    /// Whether the row is from a download whose column [`ROW`] was renamed or deleted.
    pub has_lost_original: bool,
    /// The text of [`NOTATION`].
    pub notation: String,
    /// Whether a spreadsheet program has converted the values.
    pub is_converted: bool,
    /// The columns whose numbers have got their original form back.
    pub restored: Vec<String>,
    /// Why the row cannot be used.
    pub problem: Option<String>,
}

impl Annotations {
    /// Removes the added columns from `cells`, and restores converted numbers.
    pub fn take(cells: &mut Map<String, Value>) -> Self {
        if !cells.contains_key(ROW) {
            let problem = damage::lost_original(cells);
            return Self { has_lost_original: problem.is_some(), problem, ..Self::default() };
        }

        let damage = damage::lost_column(cells);
        cells.retain(|name, _| ![STATE, ERROR].contains(&name.as_str()) && name.split('.').next() != Some(RESULT));
        let [row, notation, unread, exact, probe] = [ROW, NOTATION, UNREAD, EXACT, PROBE]
            .map(|name| cell_text(&cells.shift_remove(name).unwrap_or_default()).trim().to_owned());

        let is_converted = !probe.is_empty() && probe != PROBE_TEXT;
        let mut restored = Vec::new();
        let problem = if cells.keys().any(|name| name.starts_with(MISREAD_MARK)) {
            Some("a program has opened this file with a wrong encoding; open the download as UTF-8".to_owned())
        } else if !unread.is_empty() {
            Some(format!("the original could not be read; correct its values, and then empty `{UNREAD}`"))
        } else if is_converted && !exact.is_empty() {
            restore(cells, &exact).map(|names| restored = names).err()
        } else {
            None
        };
        Self { row, has_lost_original: false, notation, is_converted, restored, problem: problem.or(damage) }
    }

    /// The same for an item of JSON.
    pub fn take_from_item(item: &mut Value) -> Self {
        let Some(members) = item.as_object_mut() else {
            return Self::default();
        };
        let annotations = Self::take(members);
        if let Some(input) = members.shift_remove(INPUT) {
            *item = input;
        }
        annotations
    }
}

/// The columns that protect `cells` in CSV; none if a spreadsheet program would leave all of them alone.
pub fn protection(cells: &Map<String, Value>) -> Map<String, Value> {
    let texts = cells.iter().map(|(name, cell)| (name.clone(), cell_text(cell)));
    let exact: Map<String, Value> =
        texts.filter(|(_, text)| is_fragile(text)).map(|(name, text)| (name, text.into())).collect();
    if exact.is_empty() {
        return Map::new();
    }
    Map::from_iter([(EXACT.to_owned(), Value::Object(exact).to_string().into()), (PROBE.to_owned(), PROBE_TEXT.into())])
}

/// Whether `text` may be taken for a number, date or time, and be saved in another form.
fn is_fragile(text: &str) -> bool {
    let is_plain = text.len() <= PLAIN_DIGITS_MAX && text.parse::<i64>().is_ok_and(|number| number.to_string() == text);
    let has_word = text.contains(|letter: char| letter.is_alphabetic() && !matches!(letter, 'e' | 'E'));
    !is_plain && !has_word && text.contains(|digit: char| digit.is_ascii_digit())
}

/// Gives converted numbers their original form. Returns the names of their columns.
fn restore(cells: &mut Map<String, Value>, exact: &str) -> Result<Vec<String>, String> {
    let originals: Map<String, Value> = serde_json::from_str(exact).map_err(|_| format!("`{EXACT}` is damaged"))?;
    let mut restored = Vec::new();
    for (name, original) in originals {
        let missing = || format!("`{name}` is gone, so its digits cannot be restored; check them, and empty `{EXACT}`");
        let cell = cells.get_mut(&name).ok_or_else(missing)?;
        let [saved, original] = [&*cell, &original].map(cell_text);
        if saved == original {
            continue;
        }

        // The lost digits may have had the user's correction.
        if is_rounded(&saved) {
            return Err(format!(
                "a spreadsheet program has rounded `{name}` to {saved}; it was {original}; enter it as text, or use xlsx"
            ));
        }
        if MARKS
            .into_iter()
            .any(|mark| number(&saved, mark).is_some_and(|saved| Some(saved) == number(&original, mark)))
        {
            *cell = original.into();
            restored.push(name);
        }
    }
    Ok(restored)
}

/// Whether `text` has an exponent, or only zeros after the digits that a spreadsheet program keeps.
fn is_rounded(text: &str) -> bool {
    let kept_digits = INTEGER_MAX.ilog10() as usize + 1;
    let is_long = text.len() > kept_digits && text.bytes().all(|byte| byte.is_ascii_digit());
    text.contains("E+") || is_long && text.trim_end_matches('0').len() <= kept_digits
}

/// The sign and all digits of the number in `text`, without zeros that do not change it.
fn number(text: &str, decimal: char) -> Option<(bool, String)> {
    as_json(text, decimal).map(|json| (json.starts_with('-'), json.trim_start_matches(['-', '0']).to_owned()))
}
