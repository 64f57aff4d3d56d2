//! Finds what a parser drops without an error: digits that a number cannot hold, and the first of two members with one name.
//!
//! The parsed value no longer shows these losses, so the search needs the text. Each result has the position of its item
//! in the outermost list, from 1; without such a list, that is 1.

use std::collections::HashSet;

use fleet_tables::notation::number::{self, Fault};
use fleet_workflow::source::{Content, Node, Position};

use crate::Problem;
use crate::entry::shown;

/// An array or object whose end has not been reached.
#[derive(Default)]
struct Open<'a> {
    is_array: bool,
    names: HashSet<&'a str>,
    /// The name of the current member.
    name: &'a str,
    /// The index of the current element.
    index: u64,
}

/// The losses in `text`, which is valid JSON apart from comments and trailing commas.
pub fn in_json(text: &str) -> Vec<(u64, Problem)> {
    let (mut losses, mut open, mut string, mut rest) = (Vec::new(), Vec::<Open<'_>>::new(), "", text);
    while let Some(first) = rest.chars().next() {
        let (token, after) = rest.split_at(token_bytes(rest, first));
        rest = after;
        match (first, open.last_mut()) {
            ('"', _) => string = token.get(1..token.len() - 1).unwrap_or_default(),
            ('[' | '{', _) => open.push(Open { is_array: first == '[', ..Open::default() }),
            (']' | '}', _) => open.truncate(open.len().saturating_sub(1)),
            (',', Some(inner)) => inner.index += 1,
            (':', Some(inner)) => {
                inner.name = string;
                if !inner.names.insert(string) {
                    losses.push(located(&open, "the name occurs twice, so one of its values would be lost".to_owned()));
                }
            }
            ('-' | '0'..='9', _) if number::exact(token).is_none() => {
                losses.push(located(&open, needs_quotes(Fault::TooPrecise, token)))
            }
            _ => {}
        }
    }
    losses
}

/// The length of the string, number, comment or single character that begins `text`.
fn token_bytes(text: &str, first: char) -> usize {
    let end = match first {
        '"' => {
            let mut is_escaped = true;
            let closes = |byte| {
                let was_escaped = is_escaped;
                is_escaped = !was_escaped && byte == b'\\';
                !was_escaped && byte == b'"'
            };
            text.bytes().position(closes).map(|quote| quote + 1)
        }
        '-' | '0'..='9' => Some(literal(text).len()),
        '/' if text.starts_with("/*") => text[2..].find("*/").map(|end| end + 4),
        '/' | '#' | '`' => text.find(['\n', '\r']),
        _ => Some(first.len_utf8()),
    };
    end.unwrap_or(text.len())
}

/// The number that begins `text`.
fn literal(text: &str) -> &str {
    text.split(|one: char| !one.is_ascii_digit() && !"+-.eE".contains(one)).next().unwrap_or_default()
}

fn located(open: &[Open<'_>], message: String) -> (u64, Problem) {
    let (position, inner) = match open {
        [list, inner @ ..] if list.is_array => (list.index + 1, inner),
        all => (1, all),
    };
    let step = |open: &Open<'_>| if open.is_array { open.index.to_string() } else { open.name.to_owned() };
    (position, Problem::at(&inner.iter().map(step).collect::<Vec<_>>(), message))
}

fn needs_quotes(fault: Fault, literal: &str) -> String {
    format!("{} {}; write it in quotes", shown(literal), fault.cause())
}

/// The losses in the tree of the YAML `text`. Its parser reports repeated names itself.
pub(crate) fn in_yaml(root: &Node, text: &str) -> Vec<(u64, Problem)> {
    let lines: Vec<&str> = text.lines().flat_map(|line| line.split('\r')).collect();
    let items = if let Content::Array(items) = &root.content { items.as_slice() } else { std::slice::from_ref(root) };
    let of_item = |(position, item)| below(item, &[], &lines).into_iter().map(move |problem| (position, problem));
    (1..).zip(items).flat_map(of_item).collect()
}

fn below(node: &Node, path: &[String], lines: &[&str]) -> Vec<Problem> {
    let inner = |step: String, node| below(node, &[path, &[step]].concat(), lines);
    match &node.content {
        Content::Array(items) => items.iter().enumerate().flat_map(|(at, item)| inner(at.to_string(), item)).collect(),
        Content::Object(members) => members.iter().flat_map(|one| inner(one.key.clone(), &one.value)).collect(),
        Content::Number(_) => {
            let written = number_at(node.position, lines);
            let refusal = number::parse(written, Some('.')).err();
            Vec::from_iter(refusal.map(|why| Problem::at(path, needs_quotes(why, written))))
        }
        _ => Vec::new(),
    }
}

/// The number of YAML at `position`, after any anchor, tag, comment or quote.
fn number_at<'a>(position: Position, lines: &[&'a str]) -> &'a str {
    let mut lines = lines.iter().copied().skip((position.line as usize).saturating_sub(1));
    let line = lines.next().unwrap_or_default();
    let start = line.char_indices().nth((position.column as usize).saturating_sub(1));
    let lines = start.map(|(start, _)| &line[start..]).into_iter().chain(lines);
    let mut words = lines.flat_map(|line| line.split_whitespace().take_while(|word| !word.starts_with('#')));
    let word = words.find(|word| !word.starts_with(['&', '!', '|', '>'])).unwrap_or_default();
    literal(word.trim_start_matches(['"', '\'']))
}
