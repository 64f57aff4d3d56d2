//! Parses JSON or YAML text into a tree in which every node has its line and column. The content decides the format.
//!
//! People's files are made standard first, see `plain`.
//!
//! This module knows nothing about workflows. Invariants: a tree has at most [`MAX_DEPTH`] levels, [`MAX_NODES`] nodes
//! and [`MAX_EXPANDED_BYTES`] bytes of text after alias expansion, and no object has duplicate keys. So the stack
//! needed to build, read and drop a tree is bounded.

mod builder;
mod cleanup;
mod json;
mod quoting;
mod suspects;
mod yaml;

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde_json::{Map, Number, Value};

use crate::text;

/// Largest file, in bytes.
pub const MAX_BYTES: usize = 1 << 20;
/// Largest job definition, in bytes of JSON. Aliases are expanded in it, so it may be larger than its file.
pub const MAX_DEFINITION_BYTES: usize = 2 * MAX_BYTES;
/// Maximum nesting of objects and arrays.
pub const MAX_DEPTH: usize = 100;
/// Maximum number of nodes after alias expansion.
pub const MAX_NODES: usize = 200_000;
/// Maximum bytes of keys and strings after alias expansion.
pub const MAX_EXPANDED_BYTES: usize = 4 << 20;

/// A position in the text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Line, from 1.
    pub line: u32,
    /// Column, from 1, in characters.
    pub column: u32,
}

/// One value of the text.
#[derive(Clone, Debug, PartialEq)]
pub struct Node {
    /// Its start.
    pub position: Position,
    /// Its value.
    pub content: Content,
}

/// The content of a node.
#[derive(Clone, Debug, PartialEq)]
pub enum Content {
    /// `null`, or an empty value in YAML.
    Null,
    /// `true` or `false`.
    Boolean(bool),
    /// A finite number.
    Number(Number),
    /// Text.
    Text(String),
    /// An array.
    Array(Vec<Node>),
    /// An object, with its members in the order of the file.
    Object(Vec<Member>),
}

/// One key and value of an object.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// The key.
    pub key: String,
    /// The start of the key.
    pub position: Position,
    /// The value.
    pub value: Node,
}

/// The reason a text could not be parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SyntaxError {
    /// The position of the error.
    pub position: Position,
    /// JSON pointer of the value or of its parent, as far as known.
    pub pointer: String,
    /// The error message.
    pub message: String,
}

impl Node {
    /// The value of an object's member.
    pub fn get(&self, key: &str) -> Option<&Node> {
        match &self.content {
            Content::Object(members) => members.iter().find(|member| member.key == key).map(|member| &member.value),
            _ => None,
        }
    }

    /// The node at a JSON pointer.
    pub fn at(&self, pointer: &str) -> Option<&Node> {
        pointer.split('/').skip(1).try_fold(self, |node, segment| match &node.content {
            Content::Array(items) => items.get(segment.parse::<usize>().ok()?),
            _ => node.get(&segment.replace("~1", "/").replace("~0", "~")),
        })
    }

    /// Converts the node to plain JSON.
    pub fn to_value(&self) -> Value {
        match &self.content {
            Content::Null => Value::Null,
            Content::Boolean(boolean) => Value::Bool(*boolean),
            Content::Number(number) => Value::Number(number.clone()),
            Content::Text(text) => Value::String(text.clone()),
            Content::Array(items) => Value::Array(items.iter().map(Node::to_value).collect()),
            Content::Object(members) => {
                let pairs = members.iter().map(|member| (member.key.clone(), member.value.to_value()));
                Value::Object(pairs.collect::<Map<_, _>>())
            }
        }
    }

    /// The type of the value, for messages: `a string`, `an object` and so on.
    pub fn kind(&self) -> &'static str {
        match &self.content {
            Content::Null => "null",
            Content::Boolean(_) => "a boolean",
            Content::Number(_) => "a number",
            Content::Text(_) => "a string",
            Content::Array(_) => "an array",
            Content::Object(_) => "an object",
        }
    }
}

/// A parsed text, with the errors that did not prevent parsing: duplicate keys and merge keys.
#[derive(Clone, Debug, PartialEq)]
pub struct Tree {
    /// The root of the tree.
    pub root: Node,
    /// Errors that did not prevent parsing.
    pub errors: Vec<SyntaxError>,
    /// The numbers that are written otherwise than they print, such as `12.50` and `007`, as they are written.
    pub spellings: BTreeMap<Position, String>,
}

/// Parses a file. It is JSON if it begins with `{` followed by `"` or `}`, or with `[`; otherwise it is YAML.
pub fn parse(bytes: &[u8]) -> Result<Tree, SyntaxError> {
    check_size(bytes, "the file", MAX_BYTES)?;
    parse_text(&plain(bytes)?)
}

/// Parses a file of another program, such as a Compose file. YAML keeps its scalars as they were typed, so `1.10` and `0123` are
/// texts, and `<<` is an ordinary key. The tag `!reset` or `!override` of a value is added to its key, after a space.
pub fn parse_literally(bytes: &[u8]) -> Result<Tree, SyntaxError> {
    check_size(bytes, "the file", MAX_BYTES)?;
    let text = plain(bytes)?;
    if text.trim().is_empty() || is_json(&text) { parse_text(&text) } else { yaml::parse_as(&text, true) }
}

/// Parses a job definition: the JSON of an accepted file.
pub fn parse_definition(json: &[u8]) -> Result<Tree, SyntaxError> {
    check_size(json, "the definition", MAX_DEFINITION_BYTES)?;
    parse_text(&decode(json)?)
}

/// The file in a form that every version of Fleet reads: unchanged where possible, else as `plain` text. Use it for
/// files that are sent or stored.
pub fn portable(file: Vec<u8>) -> Vec<u8> {
    let unmarked = file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(&file);
    match plain(&file) {
        Ok(text) if text.as_bytes() != unmarked => text.into_bytes(),
        _ => file,
    }
}

/// The text of a file: without a byte-order mark, and without a Markdown code fence around it. JSON also loses comments,
/// trailing commas and invisible spaces outside of strings, and YAML no-break spaces in its indentation. Everything else
/// keeps its line and column.
fn plain(bytes: &[u8]) -> Result<String, SyntaxError> {
    let text = decode(bytes)?;
    let text = cleanup::without_fence(&text);
    let json = cleanup::standard_json(&text);
    // With a comment before it, YAML may begin like JSON.
    if is_json(&json) && (is_json(&text) || serde_json::from_str::<IgnoredAny>(&json).is_ok()) {
        return Ok(json);
    }
    let is_correct = |yaml: &str| yaml::parse(yaml).is_ok_and(|tree| tree.errors.is_empty());
    match cleanup::with_plain_indentation(&text) {
        // A file that is correct as it is may have such spaces in its texts.
        Some(indented) if !is_correct(&text) && is_correct(&indented) => Ok(indented),
        _ => Ok(text.into_owned()),
    }
}

/// Reads a JSON value from a file as tolerantly as a workflow.
///
/// # Errors
/// If the file is not JSON.
pub fn read_json(bytes: &[u8]) -> Result<Value, SyntaxError> {
    let text = decode(bytes)?;
    let json = cleanup::standard_json(&cleanup::without_fence(&text));
    serde_json::from_str(&json).map_err(|error| json::refused(&json, &error, &Lines::new(&json)))
}

/// The first character of a YAML text that looks like syntax but is none, such as a no-break space after a key, with the
/// correction. Use it to explain an error: such characters may be part of a correct text.
pub fn suspect(yaml: &str) -> Option<(Position, String)> {
    let mut lines = (1..).zip(yaml.lines());
    lines.find_map(|(number, line)| suspects::in_line(line, number).or_else(|| suspects::quotation(line, number)))
}

fn check_size(bytes: &[u8], what: &str, bytes_max: usize) -> Result<(), SyntaxError> {
    if bytes.len() <= bytes_max {
        return Ok(());
    }
    let message = format!("{what} is too large: it has {} bytes, the maximum is {bytes_max}", bytes.len());
    Err(SyntaxError::at_start(message))
}

fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, SyntaxError> {
    let text = text::decode(bytes).map_err(|error| SyntaxError {
        position: Position { line: saturate(error.line), column: saturate(error.column) },
        pointer: String::new(),
        message: format!("{}: save it as UTF-8", error.cause),
    })?;
    // A binary file may begin like UTF-16. But JSON and YAML have ASCII characters.
    let is_converted = matches!(text, Cow::Owned(_));
    if is_converted && !text.bytes().any(|byte| byte.is_ascii()) {
        return Err(SyntaxError::at_start("the file is neither UTF-8 nor UTF-16 text".to_owned()));
    }
    Ok(text)
}

fn parse_text(text: &str) -> Result<Tree, SyntaxError> {
    if text.trim().is_empty() {
        return Err(SyntaxError::at_start("the file is empty".to_owned()));
    }
    if is_json(text) { json::parse(text) } else { yaml::parse(text) }
}

fn is_json(text: &str) -> bool {
    let mut start = text.chars().filter(|character| !character.is_whitespace());
    match (start.next(), start.next()) {
        (Some('['), _) | (Some('{'), None | Some('"' | '}')) => true,
        (Some('{'), Some(second)) => suspects::quotation_mark(second) == Some('"'),
        _ => false,
    }
}

impl SyntaxError {
    fn at_start(message: String) -> Self {
        Self { position: Position { line: 1, column: 1 }, pointer: String::new(), message }
    }
}

/// The number of bytes between two entries of [`Lines::counts`].
const COUNT_EVERY: usize = 64;

/// Converts byte offsets to positions. The cost does not depend on the length of the line: a file may be a single line.
pub(crate) struct Lines<'a> {
    text: &'a str,
    starts: Vec<usize>,
    /// The number of characters before each multiple of [`COUNT_EVERY`].
    counts: Vec<usize>,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        let ends = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(offset, _)| offset + 1);
        let mut counts = vec![0];
        for chunk in text.as_bytes().chunks(COUNT_EVERY) {
            counts.push(counts.last().copied().unwrap_or(0) + characters(chunk));
        }
        Self { text, starts: std::iter::once(0).chain(ends).collect(), counts }
    }

    /// The number of characters that begin before `offset`.
    fn characters_before(&self, offset: usize) -> usize {
        let offset = offset.min(self.text.len());
        let counted = offset / COUNT_EVERY;
        let rest = self.text.as_bytes().get(counted * COUNT_EVERY..offset).unwrap_or_default();
        self.counts.get(counted).copied().unwrap_or(0) + characters(rest)
    }

    /// The position of a byte offset. An offset inside a character gives the position of that character.
    pub(crate) fn position(&self, offset: usize) -> Position {
        let line = self.starts.partition_point(|start| *start <= offset).max(1);
        let start = self.starts.get(line - 1).copied().unwrap_or(0);
        let column = self.characters_before(offset).saturating_sub(self.characters_before(start)) + 1;
        Position { line: saturate(line), column: saturate(column) }
    }

    /// The byte offset of a line (from 1) and a byte column (from 1).
    pub(crate) fn offset(&self, line: usize, byte_column: usize) -> usize {
        let start = line.checked_sub(1).and_then(|index| self.starts.get(index)).copied().unwrap_or(0);
        (start + byte_column.saturating_sub(1)).min(self.text.len())
    }
}

/// The number of characters that begin in `bytes` of UTF-8.
fn characters(bytes: &[u8]) -> usize {
    bytes.iter().filter(|byte| (**byte & 0xc0) != 0x80).count()
}

/// Converts a count to `u32`. A text within the limits never saturates.
pub(crate) fn saturate(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// A JSON pointer with one more segment.
pub fn pointer_join(pointer: &str, segment: &str) -> String {
    let mut joined = String::with_capacity(pointer.len() + segment.len() + 1);
    joined.push_str(pointer);
    pointer_push(&mut joined, segment);
    joined
}

/// Appends one segment to a JSON pointer.
pub(crate) fn pointer_push(pointer: &mut String, segment: &str) {
    pointer.push('/');
    for character in segment.chars() {
        match character {
            '~' => pointer.push_str("~0"),
            '/' => pointer.push_str("~1"),
            other => pointer.push(other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_count_characters_on_lines_of_any_length() {
        let long = "aä€\u{1F600}".repeat(2 * COUNT_EVERY);
        for text in [format!("{long}\nshort\n{long}"), "x".repeat(COUNT_EVERY), String::new()] {
            let lines = Lines::new(&text);
            let offsets = (0..=text.len()).filter(|offset| text.is_char_boundary(*offset)).step_by(7);
            for offset in offsets.chain([text.len()]) {
                let before = &text[..offset];
                let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
                let expected = Position { line: saturate(before.matches('\n').count() + 1), column: saturate(column) };
                assert_eq!(lines.position(offset), expected, "{offset}");
            }
        }
    }
}
