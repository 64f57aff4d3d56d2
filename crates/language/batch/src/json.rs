//! Reads items that have their own types: JSON Lines, and a list or a single value in JSON or YAML.

use std::io::BufRead;

use fleet_core::Error;
use fleet_workflow::source::{self, Position, SyntaxError};
use serde_json::Value;

use crate::options::unreadable;
use crate::source::{Content, LINE_BYTES_MAX, Layout, Record, Records, append_line};
use crate::{Problem, Spelling, loss, shape};

/// One item for each line with content.
pub(crate) fn lines<'a>(mut data: impl BufRead + 'a, warning: Option<String>) -> (Layout, Records<'a>) {
    let mut line = 0;
    let mut next = move || loop {
        let mut bytes = Vec::new();
        line += 1;
        let content = match append_line(&mut data, &mut bytes, LINE_BYTES_MAX)? {
            0 => return Ok(None),
            length if length > LINE_BYTES_MAX => {
                return Err(unreadable(format!("line {line} is longer than {LINE_BYTES_MAX} bytes")));
            }
            _ => match str::from_utf8(&bytes) {
                Ok(text) if !shape::has_content(text) => continue,
                Ok(text) => value(text.trim()).map_or_else(|problems| Content::unread(problems, text), Content::Json),
                Err(_) => Content::unread(
                    vec![Problem::of_item("the line is not UTF-8 text; save the file as UTF-8")],
                    &String::from_utf8_lossy(&bytes),
                ),
            },
        };
        return Ok(Some(Record { line, content }));
    };
    let description = "JSON Lines".to_owned();
    let layout = Layout { description, unit: "line", columns: None, separator: None, is_json_lines: true, warning };
    (layout, Box::new(std::iter::from_fn(move || next().transpose())))
}

/// The value of one line of JSON.
pub(crate) fn value(text: &str) -> Result<Value, Vec<Problem>> {
    let value = serde_json::from_str(text).map_err(|error| vec![not_json(&error)])?;
    let problems: Vec<_> = loss::in_json(text).into_iter().map(|(_, problem)| problem).collect();
    if problems.is_empty() { Ok(value) } else { Err(problems) }
}

/// The reason without the line, which is always the first one of its text.
fn not_json(error: &serde_json::Error) -> Problem {
    let text = error.to_string();
    let cause = text.split(" at line ").next().unwrap_or_default();
    Problem::of_item(format!("not JSON: {cause} at column {}", error.column()))
}

/// The elements of an array, or a single value.
pub(crate) fn document(text: &str, spelling: &Spelling) -> Result<(Layout, Records<'static>), Error> {
    let next_step = format!(
        "Write one array, one object, or one object per line. If the data is a table, set `{}` to `table`.",
        spelling.format
    );
    let root = source::read_json(text.as_bytes()).map_err(|error| syntax(&error).with_next_step(next_step))?;
    Ok(elements("JSON", root, loss::in_json(text)))
}

/// The same in YAML.
pub(crate) fn yaml(text: &str) -> Result<(Layout, Records<'static>), Error> {
    let tree = source::parse(text.as_bytes()).map_err(|error| syntax(&error))?;
    match tree.errors.first() {
        Some(error) => Err(syntax(error)),
        None => Ok(elements("YAML", tree.root.to_value(), loss::in_yaml(&tree.root, text))),
    }
}

fn syntax(error: &SyntaxError) -> Error {
    let Position { line, column } = error.position;
    unreadable(format!("line {line}, column {column}: {}", error.message))
}

/// `losses` are in the order of their positions.
fn elements(language: &str, root: Value, losses: Vec<(u64, Problem)>) -> (Layout, Records<'static>) {
    let (description, values) = match root {
        Value::Array(values) => (format!("a list in {language}"), values),
        single => (format!("one value in {language}"), vec![single]),
    };
    let mut losses = losses.into_iter().peekable();
    let records = (1..).zip(values).map(move |(line, value)| {
        let own = std::iter::from_fn(|| losses.next_if(|(position, _)| *position == line));
        let problems: Vec<_> = own.map(|(_, problem)| problem).collect();
        let content = match problems.is_empty() {
            true => Content::Json(value),
            false => Content::unread(problems, &format!("see item {line} of the original")),
        };
        Ok(Record { line, content })
    });
    (Layout { description, unit: "item", ..Layout::default() }, Box::new(records))
}
