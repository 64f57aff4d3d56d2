//! Parses and formats CSV as people and spreadsheet programs save it. All values are text.

mod dialect;
mod fields;
mod write;

use serde_json::Value;

pub(crate) use write::remove_apostrophes;
pub use write::without_apostrophe;

use crate::budget::Budget;
use crate::text::Encoding;
use crate::{Error, Options, Row};
use fields::{End, Fields};

/// DOS programs end a text with this character.
const END_OF_FILE: char = '\x1a';

/// The content of a CSV file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Csv {
    /// Its rows, numbered by their first line.
    pub rows: Vec<Row>,
    /// The character between values.
    pub separator: u8,
    /// Its encoding.
    pub encoding: Encoding,
    /// The end of its first row.
    pub line_break: &'static str,
    /// Whether its last line is ended.
    pub has_final_break: bool,
}

impl Csv {
    /// Parses the text of a file that has this `encoding`. Detects the separator unless `options` give it.
    ///
    /// # Errors
    /// If it is incomplete or has too many cells.
    pub fn parse(whole: &str, encoding: Encoding, options: &Options) -> Result<Self, Error> {
        let given = options.separator.as_deref().map(dialect::parse_separator).transpose()?;
        let (declared, text) = dialect::without_declaration(whole.trim_start_matches('\u{feff}'));
        let text = text.trim_end_matches(END_OF_FILE);
        let separator = given.or(declared).unwrap_or_else(|| dialect::detect_separator(text, options));
        let has_final_break = whole.is_empty() || whole.trim_end_matches(END_OF_FILE).ends_with(['\n', '\r']);
        let mut csv = Self { rows: Vec::new(), separator, encoding, line_break: "\n", has_final_break };
        csv.add_rows(text, if declared.is_some() { 2 } else { 1 }, Budget::new(options))?;
        if let [first, .., before, last] = csv.rows.as_slice()
            && !has_final_break
            && last.filled() > 0
            && last.cells.len() < before.cells.len()
            && csv.rows[..csv.rows.len() - 1].iter().all(|row| row.cells.len() == first.cells.len())
        {
            return Err(Error::invalid(format!("it ends in the middle of row {}; it may be incomplete", last.number)));
        }
        Ok(csv)
    }

    fn add_rows(&mut self, text: &str, first_line: usize, mut budget: Budget) -> Result<(), Error> {
        let padding = dialect::detect_padding(text, self.separator);
        let (mut cells, mut number, mut line) = (Vec::new(), first_line, first_line);
        for field in Fields::new(text, &[self.separator], padding) {
            let ends_row = !matches!(field.end, End::Separator(_));
            if !(ends_row && cells.is_empty() && field.raw.is_empty()) {
                budget.spend(1, 0)?;
                let unclosed = || format!("a quote in row {number} is not closed; the file may be incomplete");
                cells.push(Value::from(field.value().ok_or_else(|| Error::invalid(unclosed()))?));
            }
            line += field.line_breaks();
            if ends_row {
                if let (End::Line(line_break), true) = (field.end, self.rows.is_empty()) {
                    self.line_break = line_break;
                }
                if !cells.is_empty() {
                    // The vector keeps its capacity, and the row gets no more than it needs.
                    let mut exact = Vec::with_capacity(cells.len());
                    exact.append(&mut cells);
                    self.rows.push(Row { number, cells: exact });
                }
                line += 1;
                number = line;
            }
        }
        Ok(())
    }
}
