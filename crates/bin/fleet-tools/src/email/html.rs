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
use self::table::{Group, Table};

/// Bounds the time for one document. The longest text of a message fits, even as one-digit cells of 40 tokens each.
const TOKENS_MAX: usize = 2_000_000;
/// Deeper elements only separate their text. Inline elements, which senders often leave open, may fill half of it.
const DEPTH_MAX: usize = 512;

pub(super) struct Rendered {
    pub(super) text: String,
    pub(super) is_truncated: bool,
}

/// Stops when the text is certain to be longer than `bytes_max`.
pub(super) fn to_text(html: &str, bytes_max: usize) -> Rendered {
    render(html, bytes_max, TOKENS_MAX)
}

fn render(html: &str, bytes_max: usize, tokens_max: usize) -> Rendered {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut tokens = Tokenizer::new_with_emitter(html, emitter);
    let mut layout = Layout::default();
    for _ in 0..tokens_max {
        if layout.word_bytes > bytes_max {
            break;
        }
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
    let text = layout.page.finish().text.trim_start_matches('\n').to_owned();
    Rendered { text, is_truncated: tokens.next().is_some() }
}

#[derive(Default)]
struct Layout {
    open: Vec<Element>,
    page: Flow,
    /// One for each open cell that is shown.
    cells: Vec<Flow>,
    /// One for each open table that is shown.
    tables: Vec<Table>,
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

    fn write(&mut self, text: &str) {
        let parent = self.open.last();
        if parent.is_some_and(|parent| parent.is_hidden) {
            return;
        }
        let spacing = parent.map_or(Spacing::Collapsed, |parent| parent.spacing);
        if !text.trim().is_empty() {
            self.interrupt_styled_table();
        }
        self.word_bytes += text.split_whitespace().map(str::len).sum::<usize>();
        self.flow().write(text, spacing);
    }

    /// Content between the rows of a CSS table stays in its place, so the rows before it are written first.
    fn interrupt_styled_table(&mut self) {
        if self.open.last().is_some_and(Element::is_styled_as_rows) {
            let text = self.tables.last_mut().map(|table| std::mem::take(table).finish()).unwrap_or_default();
            if !text.is_empty() {
                self.flow().write_table(&text);
            }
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
        if is_too_deep && !element.display.is_inline() && element.display != Role::Break {
            element.display = Role::Block;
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
        if !element.display.is_in_table() {
            self.interrupt_styled_table();
        }
        match element.display {
            Role::Inline | Role::Source => {}
            Role::Box => self.flow().separate_words(),
            Role::Shifted => self.flow().separate_numbers(),
            Role::Break => self.flow().break_line(),
            Role::Block | Role::Heading | Role::Paragraph | Role::Definition | Role::List => self.flow().end_line(),
            Role::Item => {
                let mut lists = self.open.iter_mut().rev().filter(|element| element.role == Role::List);
                let number = lists.next().and_then(|list| list.next_number(element));
                let level = lists.count();
                self.flow().begin_item(level, number);
            }
            Role::Table => {
                self.flow().end_line();
                self.tables.push(Table::default());
            }
            Role::Rows => self.change_table(|table| table.begin_group(element.group)),
            Role::Row => self.change_table(Table::begin_row),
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
            Role::Block | Role::Heading | Role::Paragraph | Role::List => None,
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
        // The end tag of a heading closes a heading of any level.
        match self.find(|open| open.name == name || role == Role::Heading && open.role == role, limits) {
            // In `<b><p>a</b>b</p>`, the paragraph stays open.
            Some(index)
                if role.is_inline()
                    && self.open[index].display.is_inline()
                    && self.open[index + 1..].iter().any(|open| !open.role.is_inline()) =>
            {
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
            match element.display {
                Role::Inline | Role::Source | Role::Break => {}
                Role::Box => self.flow().separate_words(),
                Role::Shifted => self.flow().separate_numbers(),
                Role::Block | Role::Heading | Role::Paragraph | Role::Definition | Role::List => self.flow().end_line(),
                Role::Item => self.flow().end_item(),
                Role::Table => {
                    let text = self.tables.pop().map(Table::finish).unwrap_or_default();
                    self.flow().write_table(&text);
                }
                Role::Rows => self.change_table(|table| table.begin_group(Group::Body)),
                Role::Row => self.change_table(Table::end_row),
                Role::Cell => {
                    if let (Some(cell), Some(table)) = (self.cells.pop(), self.tables.last_mut()) {
                        table.add(cell.finish(), element.column_span, element.row_span);
                    }
                }
            }
        }
    }
}
