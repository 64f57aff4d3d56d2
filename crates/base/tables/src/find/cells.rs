//! The kinds of cells that tell names, records and remarks apart.

use serde_json::Value;

use crate::Row;
use crate::notation::{MARKS, as_json, without_currency};
use crate::table::is_blank;

/// Words that stand for a missing number.
const PLACEHOLDERS: [&str; 11] =
    ["n/a", "n.a.", "na", "nan", "null", "nil", "none", "unknown", "tbd", "k.a.", "pending"];
/// The English names of months begin in this way.
const MONTHS: [&str; 12] = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
/// The characters with which programs draw a line.
const LINE_CHARACTERS: [char; 7] = ['-', '=', '_', '+', ':', ' ', '─'];
/// Fewer characters stand for a missing value.
const LINE_LENGTH_MIN: usize = 3;
/// The name of a person or a place has fewer words.
const SENTENCE_WORDS_MIN: usize = 5;
/// The name of a company or the title of a task has fewer words.
const PROSE_WORDS_MIN: usize = 12;
/// The words with which the remarks below a table begin.
const REMARK_WORDS: [&str; 7] = ["source", "sources", "note", "notes", "generated", "printed", "exported"];

/// What a cell holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// Nothing, a symbol or a placeholder.
    Missing,
    /// Text that could name a column.
    Word,
    /// A whole number that may be a year.
    Year,
    /// Another number, or an amount.
    Number,
    /// A date, a time, or other digits such as `0-4`.
    Period,
}

impl Kind {
    pub(crate) fn of(cell: &Value) -> Self {
        let of_number = |number: f64| {
            if number.fract() == 0.0 && (1900.0..2100.0).contains(&number) { Self::Year } else { Self::Number }
        };
        let text = match cell {
            Value::Null | Value::Object(_) | Value::Array(_) => return Self::Missing,
            Value::Bool(_) => return Self::Number,
            Value::Number(number) => return number.as_f64().map_or(Self::Number, of_number),
            Value::String(text) => text.trim(),
        };

        let has_letters = text.contains(char::is_alphabetic);
        if !text.contains(|one: char| one.is_ascii_digit()) {
            return if has_letters && !is_placeholder(text) { Self::Word } else { Self::Missing };
        }
        if let Ok(number) = text.parse() {
            return if text.len() == 4 { of_number(number) } else { Self::Number };
        }
        match amounts(cell) {
            [None, None] if is_placeholder(text) => Self::Missing,
            [None, None] if has_letters && !is_date(text) => Self::Word,
            [None, None] => Self::Period,
            _ => Self::Number,
        }
    }

    pub(crate) fn is_data(self) -> bool {
        matches!(self, Self::Year | Self::Number | Self::Period)
    }
}

fn is_placeholder(text: &str) -> bool {
    let is_error = text == "#N/A" || text.starts_with('#') && text.ends_with(['!', '?']);
    is_error || PLACEHOLDERS.iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// Whether `text`, which has digits and letters, is a timestamp or a date with the name of its month.
fn is_date(text: &str) -> bool {
    let mut words = text.split(|one: char| !one.is_alphabetic()).filter(|word| !word.is_empty());
    let is_month = |word: &str| word.get(..3).is_some_and(|start| MONTHS.contains(&start.to_lowercase().as_str()));
    let is_timestamp = text.starts_with(|one: char| one.is_ascii_digit()) && text.contains(':');
    let has_year = text.chars().filter(char::is_ascii_digit).count() >= 4;
    if is_timestamp { words.all(|word| word.len() <= 4) } else { has_year && words.all(is_month) }
}

/// The number in `cell` with each of the two decimal marks.
pub(super) fn amounts(cell: &Value) -> [Option<f64>; 2] {
    let Some(text) = cell.as_str() else { return [cell.as_f64(); 2] };
    if !text.contains(|one: char| one.is_ascii_digit()) {
        return [None; 2];
    }
    let (number, _) = without_currency(text.trim().trim_end_matches('%'));
    MARKS.map(|mark| as_json(&number, mark)?.parse().ok())
}

pub(crate) fn is_name(cell: &Value) -> bool {
    Kind::of(cell) == Kind::Word
}

pub(crate) fn has_only_names(row: &Row) -> bool {
    row.cells.iter().all(|cell| is_blank(cell) || is_name(cell))
}

/// The text of a cell; nothing for other types.
pub(crate) fn text(cell: &Value) -> &str {
    cell.as_str().unwrap_or_default()
}

/// The cells that are not blank, with their columns.
pub(super) fn values(row: &Row) -> impl Iterator<Item = (usize, &Value)> {
    row.cells.iter().enumerate().filter(|(_, cell)| !is_blank(cell))
}

/// The number of its values. A text or a date that is repeated, as that of a merged cell is, counts once.
pub(crate) fn breadth(row: &Row) -> usize {
    let is_copy = |(column, cell): &(usize, &Value)| {
        *column > 0 && row.cells[column - 1] == **cell && matches!(Kind::of(cell), Kind::Word | Kind::Period)
    };
    values(row).filter(|value| !is_copy(value)).count()
}

/// Whether it is a number, or begins like one.
pub(super) fn begins_with_digit(cell: &Value) -> bool {
    cell.is_number() || text(cell).starts_with(|one: char| one.is_ascii_digit())
}

/// Whether it is one word with digits, as the key of a record often is.
pub(super) fn is_code(cell: &Value) -> bool {
    let text = text(cell).trim();
    !text.contains(' ') && text.contains(|one: char| one.is_ascii_digit())
}

/// Whether there is an empty line between two rows.
pub(super) fn is_apart(upper: &Row, lower: &Row) -> bool {
    // The number of a row of CSV is that of its first line.
    let line_breaks = || upper.cells.iter().map(|cell| text(cell).matches('\n').count()).sum::<usize>();
    lower.number > upper.number + 1 && lower.number != upper.number + 1 + line_breaks()
}

pub(super) fn is_line(row: &Row) -> bool {
    let is_drawn =
        |cell: &Value| cell.as_str().is_some_and(|text| text.chars().all(|one| LINE_CHARACTERS.contains(&one)));
    row.cells.iter().all(|cell| cell.is_null() || is_drawn(cell))
        && row.cells.iter().any(|cell| text(cell).trim().chars().count() >= LINE_LENGTH_MIN)
}

/// Whether a label such as `Printed:` is followed by its value.
pub(super) fn has_label(row: &Row) -> bool {
    let is_label = |cell: &Value| text(cell).trim_end().ends_with(':');
    let mut cells = values(row).map(|(_, cell)| cell);
    cells.next().is_some_and(is_label) && cells.next().is_some_and(|next| !is_label(next))
}

/// Whether it reads like a sentence or a footnote. The name of a company or a task may do so too.
pub(crate) fn is_remark(cell: &Value) -> bool {
    let text = text(cell).trim();
    let is_worded = text.split_whitespace().count() >= SENTENCE_WORDS_MIN || text.ends_with('。');
    is_footnote(cell) || is_name(cell) && (is_worded || text.contains(": "))
}

/// Whether it is too long for a name or a title.
pub(super) fn is_prose(cell: &Value) -> bool {
    let text = text(cell).trim();
    text.split_whitespace().count() >= PROSE_WORDS_MIN || text.ends_with('。')
}

/// Whether it is written as only a remark is, such as `* Provisional`, `Source: our shop` or `As of: 1 March`.
pub(super) fn is_footnote(cell: &Value) -> bool {
    let text = text(cell).trim();
    let words = text.split_whitespace().count();
    let first_word = text.split([' ', ':']).next().unwrap_or_default().to_lowercase();
    let is_marked = words > 1 && text.starts_with(['*', '(', '[', '#', '©']);
    let is_product = words == 2 && !text.contains(|one: char| one == ':' || one.is_ascii_digit());
    let is_labelled = text.ends_with(':') || text.contains(": ") && text.contains(|one: char| one.is_ascii_digit());
    is_name(cell) && (is_marked || is_labelled || REMARK_WORDS.contains(&first_word.as_str()) && !is_product)
}

/// Whether all its values are in brackets, as units often are.
pub(super) fn is_bracketed(row: &Row) -> bool {
    values(row).all(|(_, cell)| {
        let text = text(cell).trim();
        text.starts_with(['(', '[']) && text.ends_with([')', ']']) && Kind::of(cell) != Kind::Number
    })
}
