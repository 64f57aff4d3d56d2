//! The lines of a page or a table cell. A space or a list marker is written only when text follows it.

use super::element::{Element, Role, Spacing};

/// Deeper lists are not indented further.
const LIST_LEVEL_MAX: usize = 8;

#[derive(Default)]
pub(super) struct Flow {
    text: String,
    gap: Gap,
    /// The marker of a list item that has no text yet.
    marker: String,
    skips_line_end: bool,
    has_rows: bool,
}

/// A finished flow, without blank lines at its end. Those at its start align a cell with its neighbors.
pub(super) struct Lines {
    pub(super) text: String,
    /// Whether it contains a table of several lines.
    pub(super) has_rows: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Gap {
    #[default]
    None,
    BetweenDigits,
    Space,
}

impl Flow {
    pub(super) fn write(&mut self, text: &str, spacing: Spacing) {
        let skips_line_end = std::mem::take(&mut self.skips_line_end);
        for character in text.strip_prefix('\n').filter(|_| skips_line_end).unwrap_or(text).chars() {
            match character {
                '\n' if spacing != Spacing::Collapsed => self.break_line(),
                _ if character.is_ascii_whitespace() && spacing != Spacing::Kept => self.gap = Gap::Space,
                // Invisible characters and no-break spaces would defeat a search for the visible text.
                '\0' | '\u{ad}' | '\u{34f}' | '\u{200b}' | '\u{2060}' | '\u{feff}' => {}
                '\u{a0}' | '\u{202f}' => self.push(' '),
                _ => self.push(character),
            }
        }
    }

    pub(super) fn write_table(&mut self, text: &str) {
        self.end_line();
        if !text.is_empty() {
            self.text.push_str(&std::mem::take(&mut self.marker));
            self.text.push_str(text);
            self.has_rows |= text.contains('\n');
            self.end_line();
        }
    }

    /// Separates the content of `element` from the text before it.
    pub(super) fn begin(&mut self, element: &Element) {
        match element.display {
            Role::Break => self.break_line(),
            _ => self.separate(element),
        }
        // A line end directly after `<pre>` is not content.
        self.skips_line_end |= element.name == "pre";
    }

    /// Marks an edge of `element`.
    pub(super) fn separate(&mut self, element: &Element) {
        match element.display {
            Role::Inline | Role::Source | Role::Break => {}
            Role::Box | Role::Cell => self.gap = Gap::Space,
            // This keeps two numbers apart, but not `1` and `st`.
            Role::Shifted => self.gap = self.gap.max(Gap::BetweenDigits),
            Role::Block | Role::Heading | Role::Paragraph | Role::Definition | Role::List | Role::Item => {
                self.end_line()
            }
            Role::Table | Role::Rows | Role::Row => self.end_line(),
        }
    }

    /// Ends the line, also if it is empty.
    fn break_line(&mut self) {
        self.text.truncate(self.text.trim_end_matches([' ', '\t']).len());
        self.text.push('\n');
    }

    /// Ends the line, unless it is empty.
    pub(super) fn end_line(&mut self) {
        self.skips_line_end = false;
        if !self.is_at_line_start() {
            self.break_line();
        }
    }

    pub(super) fn begin_item(&mut self, level: usize, number: Option<i64>) {
        self.end_line();
        let marker = number.map_or("-".to_owned(), |number| format!("{number}."));
        self.marker = format!("{}{marker} ", "  ".repeat(level.min(LIST_LEVEL_MAX)));
    }

    pub(super) fn end_item(&mut self) {
        self.end_line();
        self.marker.clear();
    }

    pub(super) fn finish(self) -> Lines {
        Lines { text: self.text.trim_end().to_owned(), has_rows: self.has_rows }
    }

    fn push(&mut self, character: char) {
        let has_space = match std::mem::take(&mut self.gap) {
            Gap::None => false,
            Gap::BetweenDigits => character.is_numeric() && self.text.ends_with(char::is_numeric),
            Gap::Space => true,
        };
        if self.is_at_line_start() {
            self.text.push_str(&std::mem::take(&mut self.marker));
        } else if has_space {
            self.text.push(' ');
        }
        self.text.push(character);
    }

    fn is_at_line_start(&self) -> bool {
        self.text.is_empty() || self.text.ends_with('\n')
    }
}
