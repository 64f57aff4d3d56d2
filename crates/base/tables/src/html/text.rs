//! Turns HTML into the text that a browser shows: a line for each block and table row, and a tab between cells.

mod table;

use std::convert::Infallible;

use self::table::Table;
use super::element::{Element, Group, Role, Spacing};
use super::flow::Flow;
use super::walk::{Visitor, Walk};

/// Where the reading of a document stops.
#[derive(Clone, Copy, Debug)]
pub struct TextLimits {
    /// It stops when the text is certain to be longer than this.
    pub bytes_max: usize,
    /// Most tags and pieces of text, which bounds the time.
    pub tokens_max: usize,
}

/// The text of a document.
#[derive(Debug)]
pub struct Rendered {
    /// Its lines, without blank ones at the start and the end.
    pub text: String,
    /// Whether a limit has left out the rest of the document.
    pub is_truncated: bool,
}

/// The text that a browser shows for `html`.
pub fn to_text(html: &str, limits: TextLimits) -> Rendered {
    let mut walk = Walk::new(html, Layout::default());
    for _ in 0..limits.tokens_max {
        if walk.visitor.word_bytes > limits.bytes_max || walk.step() == Ok(false) {
            break;
        }
    }
    let Ok(()) = walk.finish();
    let is_truncated = walk.has_more();
    Rendered { text: walk.visitor.page.finish().text.trim_start_matches('\n').to_owned(), is_truncated }
}

#[derive(Default)]
struct Layout {
    page: Flow,
    /// One for each open cell that is shown.
    cells: Vec<Flow>,
    /// One for each open table that is shown.
    tables: Vec<Table>,
    /// For each open list that is shown, the number of its next item. A list with bullets has none.
    lists: Vec<Option<i64>>,
    /// The length of the text so far, without white space.
    word_bytes: usize,
}

impl Layout {
    fn flow(&mut self) -> &mut Flow {
        self.cells.last_mut().unwrap_or(&mut self.page)
    }

    fn change_table(&mut self, change: impl FnOnce(&mut Table)) {
        self.flow().end_line();
        if let Some(table) = self.tables.last_mut() {
            change(table);
        }
    }

    /// Content between the rows of a CSS table stays in its place, so the rows before it are written first.
    fn interrupt_styled_table(&mut self, parent: Option<&Element>) {
        if parent.is_some_and(Element::is_styled_as_rows) {
            let text = self.tables.last_mut().map(|table| std::mem::take(table).finish()).unwrap_or_default();
            if !text.is_empty() {
                self.flow().write_table(&text);
            }
        }
    }

    fn begin_item(&mut self, item: &Element) {
        let number = self.lists.last_mut().and_then(Option::as_mut).map(|next| {
            let number = item.number.unwrap_or(*next);
            *next = number.saturating_add(1);
            number
        });
        let level = self.lists.len().saturating_sub(1);
        self.flow().begin_item(level, number);
    }
}

impl Visitor for Layout {
    type Error = Infallible;

    fn begin(&mut self, element: &Element, parent: Option<&Element>) -> Result<(), Infallible> {
        if element.is_hidden() {
            return Ok(());
        }
        if !element.display.is_in_table() {
            self.interrupt_styled_table(parent);
        }
        match element.display {
            Role::Item => self.begin_item(element),
            Role::Table => {
                self.flow().end_line();
                self.tables.push(Table::default());
            }
            Role::Rows => self.change_table(|table| table.begin_group(element.group)),
            Role::Row => self.change_table(Table::begin_row),
            Role::Cell => self.cells.push(Flow::default()),
            _ => self.flow().begin(element),
        }
        if element.role == Role::List {
            self.lists.push(element.number);
        }
        Ok(())
    }

    fn write(&mut self, text: &str, parent: Option<&Element>) {
        if parent.is_some_and(Element::is_hidden) {
            return;
        }
        if !text.trim().is_empty() {
            self.interrupt_styled_table(parent);
        }
        self.word_bytes += text.split_whitespace().map(str::len).sum::<usize>();
        self.flow().write(text, parent.map_or(Spacing::Collapsed, |parent| parent.spacing));
    }

    fn end(&mut self, element: &Element) -> Result<(), Infallible> {
        if element.is_hidden() {
            return Ok(());
        }
        match element.display {
            Role::Item => self.flow().end_item(),
            Role::Table => {
                let text = self.tables.pop().map(Table::finish).unwrap_or_default();
                self.flow().write_table(&text);
            }
            Role::Rows => self.change_table(|table| table.begin_group(Group::Body)),
            Role::Row => self.change_table(Table::end_row),
            Role::Cell => {
                if let (Some(cell), Some(table)) = (self.cells.pop(), self.tables.last_mut()) {
                    table.add(element, cell.finish());
                }
            }
            _ => self.flow().separate(element),
        }
        if element.role == Role::List {
            self.lists.pop();
        }
        Ok(())
    }
}
