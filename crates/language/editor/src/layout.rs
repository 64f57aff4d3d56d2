//! Finds the bytes that belong to each member and item of a file. The parser gives only their start.
//!
//! The search follows indentation, brackets and quotes, and does not know aliases. So every edit is checked by parsing
//! its result.

use std::ops::Range;

use fleet_workflow::dsl::describe;
use fleet_workflow::source::{self, Content, Member, Node, Position};

use crate::Error;

/// A file with its tree.
pub(crate) struct Layout<'a> {
    pub(crate) text: &'a str,
    pub(crate) root: Node,
    line_starts: Vec<usize>,
}

impl<'a> Layout<'a> {
    pub(crate) fn new(text: &'a str) -> Result<Self, Error> {
        let refuse = |error: &source::SyntaxError| {
            Error::new(format!("correct line {} first: {}", error.position.line, error.message))
        };
        let tree = source::parse(text.as_bytes()).map_err(|error| refuse(&error))?;
        if let Some(error) = tree.errors.first() {
            return Err(refuse(error));
        }
        let first = text.len() - text.strip_prefix('\u{feff}').unwrap_or(text).len();
        let line_starts = std::iter::once(first).chain(text.match_indices('\n').map(|(at, _)| at + 1)).collect();
        Ok(Self { text, root: tree.root, line_starts })
    }

    /// The node at a JSON pointer.
    pub(crate) fn node(&self, pointer: &str) -> Option<&Node> {
        self.root.at(pointer)
    }

    pub(crate) fn newline(&self) -> &'static str {
        if self.text.split_once('\n').is_some_and(|(first, _)| first.ends_with('\r')) { "\r\n" } else { "\n" }
    }

    pub(crate) fn offset(&self, position: Position) -> usize {
        let line = self.line((position.line as usize).saturating_sub(1));
        let column = self.text[line.clone()].char_indices().nth((position.column as usize).saturating_sub(1));
        column.map_or(line.end, |(at, _)| line.start + at)
    }

    /// The index of the line that contains an offset, from 0.
    pub(crate) fn line_at(&self, offset: usize) -> usize {
        self.line_starts.partition_point(|start| *start <= offset).saturating_sub(1)
    }

    /// The bytes of a line, without its ending.
    pub(crate) fn line(&self, index: usize) -> Range<usize> {
        let start = self.line_starts.get(index).copied().unwrap_or(self.text.len());
        let end = self.line_starts.get(index + 1).map_or(self.text.len(), |next| next - 1);
        start..start + self.text[start..end].trim_end_matches('\r').len()
    }

    /// The text between the start of the line and an offset.
    pub(crate) fn before(&self, offset: usize) -> &'a str {
        self.text.get(self.line(self.line_at(offset)).start..offset).unwrap_or_default()
    }

    pub(crate) fn column(&self, offset: usize) -> usize {
        self.before(offset).chars().count()
    }

    pub(crate) fn begins_line(&self, offset: usize) -> bool {
        self.before(offset).trim().is_empty()
    }

    /// Whether an object or array is written in brackets.
    pub(crate) fn is_flow(&self, node: &Node) -> bool {
        let bracket = if matches!(node.content, Content::Array(_)) { '[' } else { '{' };
        self.text[self.offset(node.position)..].starts_with(bracket)
    }

    /// The bytes of a member from its key, or of an item from its dash, to the end of its value.
    pub(crate) fn entry(&self, parent: &Node, index: usize) -> Option<Range<usize>> {
        let (position, value) = match &parent.content {
            Content::Object(members) => members.get(index).map(|member| (member.position, Some(&member.value)))?,
            Content::Array(items) => (items.get(index)?.position, None),
            _ => return None,
        };
        let start = self.offset(position);
        if self.is_flow(parent) {
            return Some(start..start + flow_length(&self.text[start..]));
        }
        let start = if value.is_some() { start } else { self.dash_before(start)? };
        let has_items = value.is_some_and(|value| matches!(value.content, Content::Array(_)));
        Some(start..self.block_end(start, has_items))
    }

    /// As [`Self::entry`], with the comments directly above it.
    pub(crate) fn commented_entry(&self, parent: &Node, index: usize) -> Option<Range<usize>> {
        let mut entry = self.entry(parent, index)?;
        let indentation = self.before(entry.start);
        if self.is_flow(parent) || !self.begins_line(entry.start) {
            return Some(entry);
        }
        for line in (0..self.line_at(entry.start)).rev().map(|index| self.line(index)) {
            if !self.text[line.clone()].strip_prefix(indentation).is_some_and(|rest| rest.starts_with('#')) {
                break;
            }
            entry.start = line.start + indentation.len();
        }
        Some(entry)
    }

    /// The bytes of a key, with its quotes.
    pub(crate) fn key(&self, member: &Member) -> Range<usize> {
        let start = self.offset(member.position);
        let rest = &self.text[start..];
        let plain = if rest.starts_with(&member.key) { member.key.len() } else { 0 };
        start..start + quoted_length(rest).unwrap_or(plain)
    }

    /// The offset after the colon of a member.
    pub(crate) fn after_colon(&self, member: &Member) -> Option<usize> {
        let end = self.key(member).end;
        self.text[end..].trim_start().strip_prefix(':').map(|rest| self.text.len() - rest.len())
    }

    fn dash_before(&self, offset: usize) -> Option<usize> {
        (0..=self.line_at(offset)).rev().map(|index| self.line(index)).find_map(|line| {
            let content = self.text.get(line.start..line.end.min(offset))?.trim_start();
            content.starts_with('-').then(|| line.end.min(offset) - content.len())
        })
    }

    /// The end of the last line that is indented more than `start`. Items may be as far left as their key.
    fn block_end(&self, start: usize, has_items: bool) -> usize {
        let (column, first) = (self.column(start), self.line_at(start));
        let mut end = self.line(first).end;
        let mut is_after_outer_comment = false;
        for line in (first + 1..self.line_starts.len()).map(|index| self.line(index)) {
            let content = self.text[line.clone()].trim_start_matches(' ');
            let indentation = line.len() - content.len();
            if content.trim().is_empty() {
                continue;
            }
            if content.starts_with('#') && (indentation <= column || is_after_outer_comment) {
                is_after_outer_comment = true;
                continue;
            }
            let is_item = has_items && (content == "-" || content.starts_with("- "));
            let continues = indentation == column && (is_item || content.starts_with([']', '}']));
            if indentation <= column && !continues {
                break;
            }
            (end, is_after_outer_comment) = (line.end, false);
        }
        end
    }
}

/// The fields of a task. Items of arrays have no controls of their own, and describing thousands of them would be slow.
pub(crate) fn described(task: &Node) -> Vec<describe::Field> {
    describe::task(&without_items(task))
}

fn without_items(node: &Node) -> Node {
    let member =
        |old: &Member| Member { key: old.key.clone(), position: old.position, value: without_items(&old.value) };
    let content = match &node.content {
        Content::Array(_) => Content::Array(Vec::new()),
        Content::Object(members) => Content::Object(members.iter().map(member).collect()),
        scalar => scalar.clone(),
    };
    Node { position: node.position, content }
}

pub(crate) fn unescape(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

pub(crate) fn escape(key: &str) -> String {
    key.replace('~', "~0").replace('/', "~1")
}

pub(crate) fn members(node: &Node) -> &[Member] {
    if let Content::Object(members) = &node.content { members } else { &[] }
}

pub(crate) fn items(node: &Node) -> &[Node] {
    if let Content::Array(items) = &node.content { items } else { &[] }
}

/// The length of the quoted string at the start of a text.
fn quoted_length(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let quote = *bytes.first().filter(|first| matches!(first, b'"' | b'\''))?;
    let mut at = 1;
    loop {
        match (quote, *bytes.get(at)?, bytes.get(at + 1)) {
            (b'"', b'\\', _) | (b'\'', b'\'', Some(b'\'')) => at += 2,
            (_, byte, _) if byte == quote => return Some(at + 1),
            _ => at += 1,
        }
    }
}

/// The length of a text up to the first comma or closing bracket of the enclosing collection, without trailing spaces
/// and comments.
pub(crate) fn flow_length(text: &str) -> usize {
    let (mut at, mut end, mut depth, mut last) = (0, 0, 0_usize, ',');
    while let Some(character) = text[at..].chars().next() {
        let rest = &text[at..];
        // A quote inside a plain scalar is an ordinary character.
        let quoted = matches!(last, ',' | ':' | '[' | '{').then(|| quoted_length(rest)).flatten();
        if (at > end && character == '#') || (rest.starts_with("//") && (at > end || last == ',')) {
            at += rest.find('\n').unwrap_or(rest.len());
            continue;
        }
        match character {
            ',' | ']' | '}' if depth == 0 => break,
            ']' | '}' => depth -= 1,
            '[' | '{' => depth += 1,
            _ => {}
        }
        at += quoted.unwrap_or(character.len_utf8());
        if !character.is_whitespace() {
            (end, last) = (at, character);
        }
    }
    end
}

/// The length of a value on one line, without its comment and trailing spaces.
pub(crate) fn uncommented_length(line: &str) -> usize {
    let value = line.trim_start();
    let flow = value.starts_with(['[', '{']).then(|| flow_length(value));
    let from = line.len() - value.len() + quoted_length(value).or(flow).unwrap_or(0);
    let is_comment = |at: &usize| *at >= from && line[..*at].ends_with([' ', '\t']);
    let comment = line.match_indices('#').map(|(at, _)| at).find(is_comment);
    line[..comment.unwrap_or(line.len())].trim_end().len()
}
