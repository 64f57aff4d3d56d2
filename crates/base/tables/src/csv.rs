//! Parses and formats CSV as people and spreadsheet programs save it. All values are text.

mod comments;
mod dialect;
mod fields;
mod lists;
mod write;

use serde_json::Value;

pub(crate) use write::unprotect;
pub use write::without_apostrophe;

use crate::budget::Budget;
use crate::find::cells::is_remark;
use crate::text::{self, Encoding};
use crate::{Aside, AsideKind, Doubtful, Error, Options, Row, Setting};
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
        let has_final_break =
            whole.trim_end_matches(END_OF_FILE).chars().last().is_none_or(|last| "\n\r".contains(last));
        let mut csv = Self { rows: Vec::new(), separator, encoding, line_break: "\n", has_final_break };
        csv.add_rows(text, if declared.is_some() { 2 } else { 1 }, Budget::new(options))?;
        let is_guess = given.or(declared).is_none() && options.first_row.is_none() && options.range.is_none();
        if is_guess
            && separator == b';'
            && options.has_header()
            && lists::is_one_column(&csv.rows)
            && !text.contains(',')
        {
            return Self::parse(whole, encoding, &Options { separator: Some(",".to_owned()), ..options.clone() });
        }
        if let [first, .., before, last] = csv.rows.as_slice()
            && !has_final_break
            && options.doubtful == Doubtful::Fail
            && last.number == before.number + 1
            && !last.cells.iter().all(is_remark)
            && last.filled() > 0
            && last.cells.len() < before.cells.len()
            && csv.rows[..csv.rows.len() - 1].iter().all(|row| row.cells.len() == first.cells.len())
        {
            let cause = format!("it ends in the middle of row {}, so it may be incomplete", last.number);
            return Err(Error::invalid(cause).resolved_by(Setting::Doubtful, "`keep` or `skip` if it is complete"));
        }
        Ok(csv)
    }

    /// Removes the comments above the header, and returns them.
    pub(crate) fn take_comments(&mut self) -> Vec<Aside> {
        let header = self.header().map_or(0, |row| row.number);
        let above = self.rows.drain(..self.rows.partition_point(|row| row.number < header));
        above.filter(|row| row.filled() > 0).map(|row| Aside { row, kind: AsideKind::Title }).collect()
    }

    /// The first row that is neither blank nor a comment.
    pub fn header(&self) -> Option<&Row> {
        let mut rows = self.rows.iter().filter(|row| row.filled() > 0);
        rows.nth(comments::count(rows.clone()))
    }

    /// The `bytes` of this file without the mark with which DOS programs end it. Added rows must not follow that mark.
    pub fn without_end_mark<'a>(&self, mut bytes: &'a [u8]) -> &'a [u8] {
        if let Ok(mark) = text::encode(&END_OF_FILE.to_string(), self.encoding, None, false) {
            while let Some(rest) = bytes.strip_suffix(mark.as_slice()) {
                bytes = rest;
            }
        }
        bytes
    }

    /// Whether its `text` is JSON, prose, or too little to be an export.
    pub(crate) fn is_message(&self, text: &str) -> bool {
        let text = text.trim_start();
        let in_array = text.strip_prefix('[').map(str::trim_start);
        let is_json = text.starts_with('{') || in_array.is_some_and(|rest| rest.starts_with(['{', '[', '"']));
        let is_prose = b",;".contains(&self.separator)
            && text.split(char::from(self.separator)).skip(1).all(|rest| rest.starts_with(char::is_whitespace));
        let separators: usize = self.rows.iter().map(|row| row.cells.len().saturating_sub(1)).sum();
        is_json || is_prose || separators < if self.separator == b'\t' { 1 } else { 2 }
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
