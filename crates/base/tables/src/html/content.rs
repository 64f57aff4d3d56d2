//! The text that a browser shows in a cell.

use html5gum::StartTag;

use super::{attribute, is_hidden, is_one_of};

/// Elements whose text a browser does not show.
const INVISIBLE: [&str; 6] = ["script", "style", "title", "noscript", "template", "datalist"];
/// Elements that start and end a line.
const BLOCKS: [&str; 11] = ["p", "div", "li", "h1", "h2", "h3", "h4", "h5", "h6", "pre", "blockquote"];
/// Elements without an end tag.
const VOID: [&str; 8] = ["area", "br", "hr", "img", "input", "link", "meta", "wbr"];
/// Types of inputs that do not show their value.
const SILENT_INPUTS: [&str; 6] = ["hidden", "checkbox", "radio", "password", "image", "file"];

#[derive(Default)]
pub(super) struct Content {
    text: String,
    /// The name of the hidden element that is open, and how many elements of this name are open in it.
    hidden: Option<(Vec<u8>, usize)>,
    list: Option<List>,
}

/// An open `select`. It shows the selected option, or else the first one.
struct List {
    /// The length of the text before it.
    start: usize,
    has_options: bool,
    is_in_choice: bool,
}

impl Content {
    pub(super) fn start(&mut self, tag: &StartTag<()>) {
        let name = tag.name.as_slice();
        if let Some((hidden, depth)) = &mut self.hidden {
            *depth += usize::from(hidden == name);
            return;
        }
        match (name, &mut self.list) {
            (b"option", Some(list)) => {
                list.is_in_choice = !list.has_options || attribute(tag, "selected").is_some();
                list.has_options = true;
                if list.is_in_choice {
                    self.text.truncate(list.start);
                }
            }
            _ if is_hidden(tag) || is_one_of(name, &INVISIBLE) => {
                self.hidden = (!is_one_of(name, &VOID)).then(|| (name.to_vec(), 0));
            }
            (b"select", _) => {
                self.list = Some(List { start: self.text.len(), has_options: false, is_in_choice: false })
            }
            (b"input", _) => {
                let kind = attribute(tag, "type").unwrap_or_default().to_lowercase();
                if !SILENT_INPUTS.contains(&kind.as_str()) {
                    self.write(&attribute(tag, "value").unwrap_or_default());
                }
            }
            (b"br", _) => self.text.push('\n'),
            _ if is_one_of(name, &BLOCKS) => self.end_line(),
            _ => {}
        }
    }

    pub(super) fn end(&mut self, name: &[u8]) {
        match &mut self.hidden {
            Some((hidden, 0)) if hidden == name => self.hidden = None,
            Some((hidden, depth)) => *depth -= usize::from(hidden == name),
            None if name == b"select" => self.list = None,
            None if is_one_of(name, &BLOCKS) => self.end_line(),
            None => {}
        }
    }

    /// As in a browser, a run of white space is one space.
    pub(super) fn write(&mut self, added: &str) {
        if self.hidden.is_some() || self.list.as_ref().is_some_and(|list| !list.is_in_choice) {
            return;
        }
        for character in added.chars() {
            if !character.is_ascii_whitespace() {
                self.text.push(character);
            } else if !self.text.ends_with([' ', '\n']) {
                self.text.push(' ');
            }
        }
    }

    pub(super) fn end_line(&mut self) {
        if self.hidden.is_none() && !self.text.ends_with('\n') {
            self.text.push('\n');
        }
    }

    /// `None` if it is blank.
    pub(super) fn into_text(self) -> Option<String> {
        let text = self.text.trim();
        (!text.is_empty()).then(|| text.replace(" \n", "\n").replace('\u{a0}', " "))
    }
}
