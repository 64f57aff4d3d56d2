//! Changes of single members and items in the text, in the style of their neighbors: block or flow.

use std::ops::Range;

use fleet_workflow::source::{Content, Node};
use serde_json::Value;

use crate::fragment::{indent, is_block, string};
use crate::layout::{Layout, items, members, uncommented_length};

/// Replaces a range of bytes.
pub(crate) type Splice = (Range<usize>, String);

/// A new value.
#[derive(Clone, Copy)]
pub(crate) struct Written<'a> {
    pub(crate) yaml: &'a str,
    pub(crate) value: &'a Value,
}

/// Applies splices. Returns `None` if they overlap.
pub(crate) fn apply(text: &str, mut splices: Vec<Splice>) -> Option<String> {
    splices.sort_by_key(|(range, _)| range.start);
    let (mut result, mut at) = (String::new(), 0);
    for (range, replacement) in splices {
        result.push_str(text.get(at..range.start)?);
        result.push_str(&replacement);
        at = range.end;
    }
    Some(result + text.get(at..)?)
}

impl Layout<'_> {
    /// The indentation of one level in this file.
    pub(crate) fn step(&self) -> usize {
        let nested = members(&self.root).iter().find_map(|member| {
            let inner = members(&member.value).first().filter(|inner| inner.position.line > member.position.line)?;
            inner.position.column.checked_sub(member.position.column)
        });
        nested.map_or(2, |step| step as usize).clamp(1, 8)
    }

    /// The text between an entry at this offset and a new one.
    fn separator(&self, parent: &Node, offset: usize) -> String {
        let (comma, before) = (if self.is_flow(parent) { "," } else { "" }, self.before(offset));
        match (self.begins_line(offset), self.is_flow(parent)) {
            (true, _) => format!("{comma}{}{before}", self.newline()),
            (false, true) => ", ".to_owned(),
            (false, false) => format!("{}{}", self.newline(), " ".repeat(self.column(offset))),
        }
    }

    /// A value as JSON, for a flow collection with an entry at this offset.
    fn json(&self, value: &Value, offset: usize) -> String {
        match self.begins_line(offset) {
            true => format!("{value:#}").replace('\n', &format!("{}{}", self.newline(), self.before(offset))),
            false => value.to_string(),
        }
    }

    /// The text after the colon of a block member at this offset. `comment` stays on the line of the key.
    fn block_value(&self, new: Written<'_>, offset: usize, comment: &str) -> String {
        let text = match (is_block(new.yaml, new.value), new.yaml.split_once('\n')) {
            (true, _) => format!("{comment}\n{}", new.yaml),
            (false, Some((first, rest))) => format!(" {first}{comment}\n{rest}"),
            (false, None) => format!(" {}{comment}", new.yaml),
        };
        indent(&text, self.column(offset) + self.step(), self.newline())
    }

    /// Replaces the value of a member.
    pub(crate) fn replace_value(&self, parent: &Node, index: usize, new: Written<'_>) -> Option<Splice> {
        let entry = self.entry(parent, index)?;
        let range = self.after_colon(members(parent).get(index)?)?..entry.end;
        if self.is_flow(parent) {
            return Some((range, format!(" {}", self.json(new.value, entry.start))));
        }
        let first = self.text.get(range.clone())?.lines().next().unwrap_or_default();
        Some((range, self.block_value(new, entry.start, first[uncommented_length(first)..].trim_end())))
    }

    /// Adds a member after the last one.
    pub(crate) fn add_member(&self, parent: &Node, key: &str, new: Written<'_>) -> Option<Splice> {
        let last = self.entry(parent, members(parent).len().checked_sub(1)?)?;
        let value = match self.is_flow(parent) {
            true => format!(" {}", self.json(new.value, last.start)),
            false => self.block_value(new, last.start, ""),
        };
        let key = self.key_like(parent, last.start, key);
        Some((last.end..last.end, format!("{}{key}:{value}", self.separator(parent, last.start))))
    }

    /// A key in the style of the key at this offset.
    pub(crate) fn key_like(&self, parent: &Node, offset: usize, key: &str) -> String {
        let is_word = key.chars().all(|character| character.is_alphanumeric() || character == '_');
        match self.text[offset..].starts_with('"') || (self.is_flow(parent) && !is_word) {
            true => Value::from(key).to_string(),
            false => string(key),
        }
    }

    /// Adds a task to a list that is not empty.
    pub(crate) fn add_task(&self, list: &Node, index: usize, name: &str, body: Written<'_>) -> Option<Splice> {
        let neighbor = index.saturating_sub(1);
        let entry = self.commented_entry(list, neighbor)?;
        let text = if self.is_flow(list) {
            self.json(&Value::from_iter([(name, body.value.clone())]), entry.start)
        } else {
            let task = items(list).get(neighbor).and_then(|item| members(item).first());
            let field = task.filter(|task| !self.is_flow(&task.value)).and_then(|task| members(&task.value).first());
            let column = field.map(|field| field.position.column as usize - 1);
            let dash = self.column(entry.start);
            let column = column.filter(|column| *column > dash + 2).unwrap_or(dash + 2 + self.step());
            indent(&format!("- {}:\n{}", string(name), body.yaml), column, self.newline())
        };
        let separator = self.separator(list, entry.start);
        Some(match index {
            0 => (entry.start..entry.start, text + &separator),
            _ => (entry.end..entry.end, separator + &text),
        })
    }

    /// Removes an entry that is not the only one. A task takes the comments above it along.
    pub(crate) fn remove_entry(&self, parent: &Node, index: usize) -> Option<Splice> {
        let entry = match parent.content {
            Content::Array(_) => self.commented_entry(parent, index)?,
            _ => self.entry(parent, index)?,
        };
        let range = if !self.is_flow(parent) && self.begins_line(entry.start) {
            self.line(self.line_at(entry.start).checked_sub(1)?).end..entry.end
        } else if let Some(next) = self.commented_entry(parent, index + 1) {
            entry.start..next.start
        } else {
            self.entry(parent, index.checked_sub(1)?)?.end..entry.end
        };
        Some((range, String::new()))
    }

    /// Exchanges an item and the next one, each with its comments.
    pub(crate) fn swap_items(&self, list: &Node, index: usize) -> Option<Vec<Splice>> {
        let (first, second) = (self.commented_entry(list, index)?, self.commented_entry(list, index + 1)?);
        let text = |range: &Range<usize>| self.text[range.clone()].to_owned();
        Some(vec![(first.clone(), text(&second)), (second, text(&first))])
    }
}
