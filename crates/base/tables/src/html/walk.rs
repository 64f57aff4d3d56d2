//! Turns tags into nested elements, and reports them to a visitor as they arrive.
//!
//! A stack of the open elements supplies the end tags that HTML may omit. No tree is built, so a long document takes
//! little memory.

use std::cell::OnceCell;

use html5gum::{DefaultEmitter, StartTag, State, StringReader, Token, Tokenizer};

use super::element::{Element, Role, attribute, shown_value};

/// Deeper elements only separate their text. Inline elements, which authors often leave open, may fill half of it.
pub(super) const DEPTH_MAX: usize = 512;

/// Receives the elements and the text of a document, also the hidden ones.
pub(super) trait Visitor {
    type Error;

    fn begin(&mut self, element: &Element, parent: Option<&Element>) -> Result<(), Self::Error>;
    fn write(&mut self, text: &str, parent: Option<&Element>);
    fn end(&mut self, element: &Element) -> Result<(), Self::Error>;
}

pub(super) struct Walk<'a, V> {
    pub(super) visitor: V,
    html: &'a str,
    tokens: Tokenizer<StringReader<'a>>,
    open: Vec<Element>,
    choice: Option<Choice>,
    has_title_end: OnceCell<bool>,
}

/// An open `select`. It shows its selected option, or else its first one.
#[derive(Default)]
struct Choice {
    /// `None` before the first option.
    text: Option<String>,
    is_in_chosen_option: bool,
}

impl<'a, V: Visitor> Walk<'a, V> {
    pub(super) fn new(html: &'a str, visitor: V) -> Self {
        let mut emitter = DefaultEmitter::default();
        emitter.naively_switch_states(true);
        let tokens = Tokenizer::new_with_emitter(html, emitter);
        Self { visitor, html, tokens, open: Vec::new(), choice: None, has_title_end: OnceCell::new() }
    }

    /// Reads a tag or a piece of text. It returns false at the end of the document.
    pub(super) fn step(&mut self) -> Result<bool, V::Error> {
        let Some(Ok(token)) = self.tokens.next() else { return Ok(false) };
        match token {
            Token::StartTag(tag) => {
                self.close_innermost_if(|open| open.role == Role::Source)?;
                if self.has_markup(&tag) {
                    self.tokens.set_state(State::Data);
                }
                self.start(&tag)?;
            }
            Token::EndTag(tag) => {
                self.close_innermost_if(|open| open.role == Role::Source)?;
                self.end(&String::from_utf8_lossy(&tag.name))?;
            }
            Token::String(text) => self.write(&String::from_utf8_lossy(&text)),
            Token::Comment(_) | Token::Doctype(_) | Token::ProcessingInstruction(_) | Token::Error(_) => {}
        }
        Ok(true)
    }

    pub(super) fn has_more(&mut self) -> bool {
        self.tokens.next().is_some()
    }

    /// Closes the elements that are still open.
    pub(super) fn finish(&mut self) -> Result<(), V::Error> {
        self.close_from(0)
    }

    /// Whether markup follows `tag` in any case. No script runs, and a title without an end must not swallow the document.
    fn has_markup(&self, tag: &StartTag<()>) -> bool {
        let has_title_end =
            || *self.has_title_end.get_or_init(|| super::find(self.html.as_bytes(), "</title").is_some());
        tag.self_closing || tag.name.as_slice() == b"noscript" || tag.name.as_slice() == b"title" && !has_title_end()
    }

    fn write(&mut self, text: &str) {
        let parent = self.open.last();
        match self.choice.as_mut().filter(|_| parent.is_some_and(|parent| parent.name == "option")) {
            Some(Choice { text: Some(chosen), is_in_chosen_option: true }) => chosen.push_str(text),
            Some(_) => {}
            None => self.visitor.write(text, parent),
        }
    }

    fn start(&mut self, tag: &StartTag<()>) -> Result<(), V::Error> {
        let mut role = Role::of(&String::from_utf8_lossy(&tag.name));
        if role.is_in_table() && !self.open.iter().any(|element| element.role == Role::Table) {
            role = if role == Role::Cell { Role::Box } else { Role::Block };
        }
        if tag.name.as_slice() == b"option" {
            self.start_option(tag)?;
        }
        if let Some(index) = self.closed_by(role) {
            self.close_from(index)?;
        }
        let mut element = Element::new(tag, role, self.open.last());
        // The text of a style or script must stay hidden at any depth. It has no children.
        element.is_too_deep =
            role != Role::Source && self.open.len() >= if role.is_inline() { DEPTH_MAX / 2 } else { DEPTH_MAX };
        if element.is_too_deep && !element.display.is_inline() && element.display != Role::Break {
            element.display = Role::Block;
        }
        self.visitor.begin(&element, self.open.last())?;
        if let Some(value) = shown_value(tag) {
            self.visitor.write(&value, Some(&element));
        }
        if element.is_empty || element.is_too_deep {
            return self.visitor.end(&element);
        }
        if element.name == "select" && attribute(tag, "multiple").is_none() {
            self.choice = Some(Choice::default());
        }
        self.open.push(element);
        Ok(())
    }

    fn start_option(&mut self, tag: &StartTag<()>) -> Result<(), V::Error> {
        if let Some(choice) = &mut self.choice {
            choice.is_in_chosen_option = choice.text.is_none() || attribute(tag, "selected").is_some();
            if choice.is_in_chosen_option {
                choice.text = Some(String::new());
            }
        }
        self.close_innermost_if(|open| open.name == "option")
    }

    /// The outermost open element that cannot contain one with `role`.
    fn closed_by(&self, role: Role) -> Option<usize> {
        let found = match role {
            Role::Inline | Role::Source | Role::Box | Role::Shifted | Role::Break => return None,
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
        found.or_else(paragraph)
    }

    fn end(&mut self, name: &str) -> Result<(), V::Error> {
        let role = Role::of(name);
        let empty = |name: &str| StartTag { name: name.as_bytes().to_vec().into(), ..StartTag::default() };
        let limits: &[Role] = match role {
            Role::Break => return self.start(&empty("br")),
            Role::Table | Role::Rows | Role::Row | Role::Cell => &[Role::Table],
            _ => &[Role::Cell, Role::Table],
        };
        // The end tag of a heading closes a heading of any level.
        match self.find(|open| open.name == name || role == Role::Heading && open.role == role, limits) {
            // In `<b><p>a</b>b</p>`, the paragraph stays open.
            Some(index)
                if role.is_inline()
                    && name != "select"
                    && self.open[index].display.is_inline()
                    && self.open[index + 1..].iter().any(|open| !open.role.is_inline()) =>
            {
                self.open.remove(index);
                Ok(())
            }
            Some(index) => self.close_from(index),
            // These end tags still end a line.
            None if role == Role::Paragraph || !role.is_inline() && self.open.len() >= DEPTH_MAX => {
                self.start(&empty("hr"))
            }
            None => Ok(()),
        }
    }

    /// The innermost open element that is wanted. The search ends at an element with one of the roles in `limits`.
    fn find(&self, is_wanted: impl Fn(&Element) -> bool, limits: &[Role]) -> Option<usize> {
        let index = self.open.iter().rposition(|open| is_wanted(open) || limits.contains(&open.role))?;
        is_wanted(&self.open[index]).then_some(index)
    }

    fn close_innermost_if(&mut self, is_wanted: impl Fn(&Element) -> bool) -> Result<(), V::Error> {
        if self.open.last().is_some_and(is_wanted) { self.close_from(self.open.len() - 1) } else { Ok(()) }
    }

    /// Closes the element at `index` and all elements in it.
    fn close_from(&mut self, index: usize) -> Result<(), V::Error> {
        for element in self.open.drain(index..).rev() {
            if let Some(text) = self.choice.take_if(|_| element.name == "select").and_then(|choice| choice.text) {
                self.visitor.write(&text, Some(&element));
            }
            self.visitor.end(&element)?;
        }
        Ok(())
    }
}
