//! Turns HTML into the text that a browser shows: a line for each block and table row, and a tab between cells.
//!
//! The tokens are laid out as they arrive. A stack of the open elements supplies the end tags that HTML may omit.

mod element;
mod flow;
mod table;
#[cfg(test)]
mod tests;

use html5gum::{DefaultEmitter, State, Token, Tokenizer};

use self::element::{Element, Role, Spacing};
use self::flow::Flow;
use self::table::Table;

/// Bounds the time for one document. It is enough for the longest text that a message may return.
const TOKENS_MAX: usize = 200_000;
/// Deeper elements only separate their text. Inline elements, which senders often leave open, may fill half of it.
const DEPTH_MAX: usize = 512;

pub(super) struct Rendered {
    pub(super) text: String,
    pub(super) is_truncated: bool,
}

pub(super) fn to_text(html: &str) -> Rendered {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut tokens = Tokenizer::new_with_emitter(html, emitter);
    let mut layout = Layout::default();
    for _ in 0..TOKENS_MAX {
        let Some(Ok(token)) = tokens.next() else { break };
        match token {
            Token::StartTag(tag) => {
                // Mail programs run no scripts, and `<title/>` must not swallow the document.
                if tag.self_closing || tag.name.as_slice() == b"noscript" {
                    tokens.set_state(State::Data);
                }
                layout.start(&tag);
            }
            Token::EndTag(tag) => layout.end(&String::from_utf8_lossy(&tag.name)),
            Token::String(text) => layout.write(&String::from_utf8_lossy(&text)),
            Token::Comment(_) | Token::Doctype(_) | Token::Error(_) => {}
        }
    }
    layout.close_from(0);
    Rendered { text: layout.page.finish().text, is_truncated: tokens.next().is_some() }
}

#[derive(Default)]
struct Layout {
    open: Vec<Element>,
    page: Flow,
    /// One for each open cell that is shown.
    cells: Vec<Flow>,
    /// One for each open table that is shown.
    tables: Vec<Table>,
}

impl Layout {
    fn flow(&mut self) -> &mut Flow {
        self.cells.last_mut().unwrap_or(&mut self.page)
    }

    fn write(&mut self, text: &str) {
        let parent = self.open.last();
        if !parent.is_some_and(|parent| parent.is_hidden) {
            let spacing = parent.map_or(Spacing::Collapsed, |parent| parent.spacing);
            self.flow().write(text, spacing);
        }
    }

    fn start(&mut self, tag: &html5gum::StartTag<()>) {
        let name = String::from_utf8_lossy(&tag.name);
        let mut role = Role::of(&name);
        if role.is_in_table() && !self.open.iter().any(|element| element.role == Role::Table) {
            role = if role == Role::Cell { Role::Box } else { Role::Block };
        }
        self.close_before(role);
        let mut element = Element::new(tag, role, self.open.last());
        let is_too_deep = self.open.len() >= if element.role.is_inline() { DEPTH_MAX / 2 } else { DEPTH_MAX };
        if is_too_deep && !element.role.is_inline() && element.role != Role::Break {
            element.role = Role::Block;
        }
        if !element.is_hidden {
            self.begin(&element);
        }
        // The text of a style or script must stay hidden at any depth. It has no children.
        if !element.is_empty && (!is_too_deep || role == Role::Source) {
            self.open.push(element);
        }
    }

    fn begin(&mut self, element: &Element) {
        match element.role {
            Role::Inline | Role::Source => {}
            Role::Box => self.flow().separate_words(),
            Role::Shifted => self.flow().separate_numbers(),
            Role::Break => self.flow().break_line(),
            Role::Block | Role::Paragraph | Role::Definition | Role::List => self.flow().end_line(),
            Role::Item => {
                let mut lists = self.open.iter_mut().rev().filter(|element| element.role == Role::List);
                let number = lists.next().and_then(|list| list.next_number(element));
                let level = lists.count();
                self.flow().begin_item(level, number);
            }
            Role::Table => self.tables.push(Table::default()),
            Role::Rows | Role::Row => self.tables.last_mut().into_iter().for_each(Table::end_row),
            Role::Cell => self.cells.push(Flow::default()),
        }
        if element.name == "pre" {
            self.flow().skip_next_line_end();
        }
    }

    /// Closes the elements that cannot contain one with `role`.
    fn close_before(&mut self, role: Role) {
        let found = match role {
            Role::Inline | Role::Source | Role::Box | Role::Shifted | Role::Break => return,
            Role::Cell => self.find(|open| open.role == Role::Cell, &[Role::Table]),
            Role::Row | Role::Rows => {
                let is_parent =
                    |open: &Element| open.role == Role::Table || role == Role::Row && open.role == Role::Rows;
                self.find(is_parent, &[]).map(|parent| parent + 1)
            }
            Role::Item | Role::Definition => {
                self.find(|open| open.role == role, &[Role::List, Role::Cell, Role::Table])
            }
            Role::Table => self.find(|open| open.role == Role::Table, &[Role::Cell]),
            Role::Block | Role::Paragraph | Role::List => None,
        };
        let paragraph = || self.find(|open| open.role == Role::Paragraph, &[Role::Cell, Role::Table]);
        if let Some(index) = found.or_else(paragraph) {
            self.close_from(index);
        }
    }

    fn end(&mut self, name: &str) {
        let role = Role::of(name);
        let limits: &[Role] = match role {
            Role::Break => return self.flow().break_line(),
            Role::Table | Role::Rows | Role::Row | Role::Cell => &[Role::Table],
            _ => &[Role::Cell, Role::Table],
        };
        match self.find(|open| open.name == name, limits) {
            // In `<b><p>a</b>b</p>`, the paragraph stays open.
            Some(index) if role.is_inline() && self.open[index + 1..].iter().any(|open| !open.role.is_inline()) => {
                self.open.remove(index);
            }
            Some(index) => self.close_from(index),
            None if role == Role::Paragraph || !role.is_inline() && self.open.len() >= DEPTH_MAX => {
                self.flow().end_line();
            }
            None => {}
        }
    }

    /// The innermost open element that is wanted. The search ends at an element with one of the roles in `limits`.
    fn find(&self, is_wanted: impl Fn(&Element) -> bool, limits: &[Role]) -> Option<usize> {
        let index = self.open.iter().rposition(|open| is_wanted(open) || limits.contains(&open.role))?;
        is_wanted(&self.open[index]).then_some(index)
    }

    /// Closes the element at `index` and all elements in it.
    fn close_from(&mut self, index: usize) {
        for element in self.open.split_off(index).into_iter().rev().filter(|element| !element.is_hidden) {
            match element.role {
                Role::Inline | Role::Source | Role::Break => {}
                Role::Box => self.flow().separate_words(),
                Role::Shifted => self.flow().separate_numbers(),
                Role::Block | Role::Paragraph | Role::Definition | Role::List => self.flow().end_line(),
                Role::Item => self.flow().end_item(),
                Role::Table => {
                    let text = self.tables.pop().map(Table::finish).unwrap_or_default();
                    self.flow().write_table(&text);
                }
                Role::Rows | Role::Row => self.tables.last_mut().into_iter().for_each(Table::end_row),
                Role::Cell => {
                    if let (Some(cell), Some(table)) = (self.cells.pop(), self.tables.last_mut()) {
                        table.add(cell.finish(), element.column_span, element.row_span);
                    }
                }
            }
        }
    }
}
