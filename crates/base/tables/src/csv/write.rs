//! Formats rows as CSV, and protects the person who opens the file from text that would run as a formula.
//!
//! Such text gets an apostrophe, which the reader removes again. Text that already looks protected gets another one.

use serde_json::Value;

use super::Csv;
use crate::notation::{CURRENCIES, without_currency};
use crate::{Row, cell_text};

impl Csv {
    /// Formats rows with the separator and line break of this file. With `formulas`, text is not protected.
    pub fn format(&self, rows: &[Vec<Value>], formulas: bool) -> String {
        let separator = char::from(self.separator).to_string();
        let field = |value: &Value, is_alone: bool| {
            let text = cell_text(value);
            let text =
                if !formulas && value.is_string() && needs_apostrophe(&text) { format!("'{text}") } else { text };
            // Quotes around all usual separators keep the detection of readers right.
            let has_separator = text.contains(&separator) || text.contains(['"', '\n', '\r', ';', '\t', '|']);
            // Without a separator in the row, readers assume a comma. They may take a first space for padding.
            if has_separator || is_alone && text.contains(',') || text.starts_with(' ') {
                format!("\"{}\"", text.replace('"', "\"\""))
            } else {
                text
            }
        };
        let line = |row: &Vec<Value>| row.iter().map(|value| field(value, row.len() == 1)).collect::<Vec<_>>();
        rows.iter().map(|row| line(row).join(&separator) + self.line_break).collect()
    }
}

/// The text that [`Csv::format`] has received.
pub fn without_apostrophe(mut text: String) -> String {
    if text.starts_with('\'') && needs_apostrophe(&text) {
        text.remove(0);
    }
    text
}

/// Removes what protects text from a spreadsheet program: the formula around `="01067"`, and any apostrophe.
pub(crate) fn unprotect(rows: &mut [Row], keep_apostrophes: bool) {
    for cell in rows.iter_mut().flat_map(|row| &mut row.cells) {
        let Value::String(text) = cell else { continue };
        match text.as_bytes() {
            [b'=', b'"', inner @ .., b'"'] if !inner.contains(&b'"') => *text = text[2..text.len() - 1].to_owned(),
            [b'\'', ..] if !keep_apostrophes => *text = without_apostrophe(std::mem::take(text)),
            _ => {}
        }
    }
}

/// Whether a spreadsheet program would calculate the text, apart from its apostrophes. Signed amounts cannot run.
fn needs_apostrophe(text: &str) -> bool {
    let text = text.trim_start_matches('\'').trim_start();
    let is_digit = |one: char| one.is_ascii_digit() || ".,% '\u{a0}\u{202f}".contains(one) || CURRENCIES.contains(&one);
    let is_number = |rest: &str| rest.chars().all(is_digit) || without_currency(rest).0.chars().all(is_digit);
    let is_dash = |rest: &str| rest.chars().all(|one| one == '-');
    text.starts_with(['=', '@']) || text.strip_prefix(['+', '-']).is_some_and(|rest| !is_number(rest) && !is_dash(rest))
}
