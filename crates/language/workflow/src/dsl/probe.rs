//! Asks the validator what it expects at one place of a file. The JSON Schema of workflow files is made from the answers.

use serde_json::Value;

use super::describe::Shape;
use super::read_workflow;
use super::reader::Reader;
use crate::source::{Content, Member, Node, Position};

/// The expectations of the validator for one value. They may depend on the value itself.
#[derive(Debug, Default)]
pub(crate) struct Probe {
    /// JSON pointer of the value.
    pub(crate) pointer: String,
    /// Whether the value itself has a problem. Those of its members and items do not count.
    pub(crate) is_refused: bool,
    /// The expected shape; `None` if the value has rules of its own.
    pub(crate) shape: Option<Shape>,
    /// The least and the largest integer.
    pub(crate) range: Option<(i64, i64)>,
    /// The name of the object in messages.
    pub(crate) name: String,
    /// The fields of the object, in the order in which they are read.
    pub(crate) keys: Vec<&'static str>,
    /// Those that it must have.
    pub(crate) required: Vec<&'static str>,
    /// Groups of fields. It has exactly one of each group.
    pub(crate) choices: Vec<Vec<&'static str>>,
    /// A field that replaces all others.
    pub(crate) instead: Option<&'static str>,
    /// Whether it may have no other fields.
    pub(crate) is_closed: bool,
}

impl Probe {
    /// The expectations for the value at `pointer` in `workflow`, which need not be valid.
    pub(crate) fn of(workflow: &Value, pointer: &str) -> Self {
        let mut reader = Reader::new();
        reader.probe = Some(Box::new(Self { pointer: pointer.to_owned(), ..Self::default() }));
        read_workflow(&node(workflow), &mut reader);
        let is_refused = reader.take_problems().iter().any(|problem| problem.pointer == pointer);
        Self { is_refused, ..*reader.probe.unwrap_or_default() }
    }

    /// Adds a field of the object.
    pub(super) fn add_key(&mut self, key: &'static str) {
        if !self.keys.contains(&key) {
            self.keys.push(key);
        }
    }
}

fn node(value: &Value) -> Node {
    let position = Position { line: 1, column: 1 };
    let content = match value {
        Value::Null => Content::Null,
        Value::Bool(boolean) => Content::Boolean(*boolean),
        Value::Number(number) => Content::Number(number.clone()),
        Value::String(text) => Content::Text(text.clone()),
        Value::Array(items) => Content::Array(items.iter().map(node).collect()),
        Value::Object(members) => Content::Object(
            members.iter().map(|(key, value)| Member { key: key.clone(), position, value: node(value) }).collect(),
        ),
    };
    Node { position, content }
}
