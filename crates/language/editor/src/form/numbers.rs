//! Typed texts such as `1.10`, `007` and long ids, which lose characters as numbers.
//!
//! A field that takes texts keeps them. Where the type matters and no schema tells it, the author must choose.

use fleet_workflow::source::{Content, Node};
use serde_json::Number;

use crate::layout::{Layout, items, members};
use crate::{Error, fragment};

/// Spreadsheets and JavaScript round whole numbers with more digits.
const DIGITS_MAX: usize = 15;

/// Whether every reader of `number` shows it as it was `typed`. Many show `1.0` as `1`.
pub(super) fn is_exact(number: &Number, typed: &str) -> bool {
    let is_rounded = typed.trim_start_matches('-').len() > DIGITS_MAX && !number.is_f64();
    number.to_string() == typed && !is_rounded && !matches!(typed.split_once('.'), Some((_, "0")))
}

/// Refuses YAML with a number that would be sent with other characters. A syntax error is left to the edit.
pub(super) fn check(yaml: &str) -> Result<(), Error> {
    let file = fragment::as_file(yaml);
    Layout::new(&file).map_or(Ok(()), |layout| check_node(&layout, &layout.root))
}

fn check_node(layout: &Layout<'_>, node: &Node) -> Result<(), Error> {
    let Content::Number(number) = &node.content else {
        let mut inner = items(node).iter().chain(members(node).iter().map(|member| &member.value));
        return inner.try_for_each(|inner| check_node(layout, inner));
    };
    let is_after = |letter: char| !letter.is_ascii_alphanumeric() && !"+-.".contains(letter);
    let typed = layout.text[layout.offset(node.position)..].split(is_after).next().unwrap_or_default();
    // An alias has no digits of its own.
    if typed.is_empty() || number.to_string() == typed {
        return Ok(());
    }
    Err(Error::new(format!("write `\"{typed}\"` for the text, or `{number}` for the number")))
}
