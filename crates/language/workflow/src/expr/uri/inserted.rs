//! Checks that the values in an address do not lead to another resource than its author wrote. `/orders/{id}` must not
//! become `/orders/` or `/`.
//!
//! A value in the query may be empty: that is a usual way to leave out a filter.

use std::ops::Range;

use crate::expr::RESULT_BYTES_MAX;
use crate::expr::error::EvaluationError;

/// An address, with the positions of the values that were inserted into it.
#[derive(Default)]
pub(in crate::expr) struct Address {
    text: String,
    values: Vec<Inserted>,
}

struct Inserted {
    /// Its name in messages.
    name: String,
    range: Range<usize>,
    /// Whether it is the word `null` in place of a missing value.
    is_null: bool,
}

impl Address {
    /// Adds text of the author.
    pub(in crate::expr) fn add_literal(&mut self, text: &str) {
        self.text.push_str(text);
    }

    /// Adds the text of the value `name`.
    pub(in crate::expr) fn add_value(&mut self, name: String, text: &str, is_null: bool) {
        let start = self.text.len();
        self.text.push_str(text);
        self.values.push(Inserted { name, range: start..self.text.len(), is_null });
    }

    pub(in crate::expr) fn text(&self) -> &str {
        &self.text
    }

    pub(in crate::expr) fn into_text(self) -> String {
        self.text
    }

    /// Refuses an address above the limit of all results.
    pub(in crate::expr) fn check_length(&self) -> Result<(), EvaluationError> {
        match self.text.len() as u64 > RESULT_BYTES_MAX {
            true => Err(EvaluationError::Limit(format!("the address is longer than {RESULT_BYTES_MAX} bytes"))),
            false => Ok(()),
        }
    }

    /// Refuses the first value that leads to another resource.
    pub(in crate::expr) fn check(&self) -> Result<(), EvaluationError> {
        // The part after `#` is never sent. A value with a path may end with such a part on purpose.
        let cuts = |value: &&Inserted| {
            self.text.find('#').is_some_and(|at| value.range.contains(&at))
                && !self.text[value.range.clone()].contains('/')
        };
        if let Some(value) = self.values.iter().find(cuts) {
            return Err(EvaluationError::Misplaced(refusal(value, "has a `#`")));
        }
        let end = self.text.find(['?', '#']).unwrap_or(self.text.len());
        let mut start = 0;
        // Parsers of URLs read a backslash as a slash.
        for segment in self.text[..end].split(['/', '\\']) {
            let range = start..start + segment.len();
            start = range.end + 1;
            let touches = |value: &&Inserted| value.range.start <= range.end && range.start <= value.range.end;
            for value in self.values.iter().filter(touches) {
                if let Some(what) = self.fault(value, &range) {
                    return Err(EvaluationError::Misplaced(refusal(value, what)));
                }
            }
        }
        Ok(())
    }

    /// What is wrong with `value`, which is in the segment at `range` or borders on it.
    fn fault(&self, value: &Inserted, range: &Range<usize>) -> Option<&'static str> {
        let segment = &self.text[range.clone()];
        // Parsers drop tabs and line breaks, and spaces at the end.
        let read = segment.trim_end_matches(|character| character <= ' ').replace(['\t', '\n', '\r'], "");
        let is_after_slash = self.text[..value.range.start].ends_with('/');
        let is_blank = |character: char| character <= ' ' || is_after_slash && character == '/';
        let is_empty = self.text[value.range.clone()].chars().all(is_blank);
        let is_authority = self.text.find("://").is_some_and(|scheme| scheme + 3 == range.start);
        let lacks_port = is_authority && read.ends_with(':');
        if value.is_null || is_empty && (read.is_empty() || lacks_port) {
            return Some("is empty or missing");
        }
        matches!(read.to_ascii_lowercase().replace("%2e", ".").as_str(), "." | "..").then_some("gives `.` or `..`")
    }
}

fn refusal(value: &Inserted, what: &str) -> String {
    format!("{} of the address {what}, so the request would go to another resource; correct the value", value.name)
}
