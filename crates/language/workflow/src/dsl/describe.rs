//! The fields that a task may have, for forms. The validator reads the task and records every field that it asks for,
//! so the description cannot differ from the validation.

use super::reader::{Place, Reader};
use super::task::read_named;
use crate::source::Node;

/// A field that a task has or may have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Field {
    /// JSON pointer, relative to the task: `/with/method`.
    pub pointer: String,
    /// The last segment of the pointer.
    pub key: &'static str,
    /// Whether its object needs it.
    pub presence: Presence,
    /// The expected value; `None` if the field has rules of its own.
    pub shape: Option<Shape>,
}

/// Whether an object needs a field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// It may be missing.
    Optional,
    /// It must be present.
    Required,
    /// The object has exactly one of its alternatives.
    Alternative,
}

/// The expected value of a field. If a field accepts several shapes, this is the shape of its current value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A string.
    Text,
    /// An expression, bare or in `${ }`.
    Expression,
    /// `true` or `false`.
    Boolean,
    /// An integer.
    Integer,
    /// One of these words.
    Word(Vec<&'static str>),
    /// An object whose fields are described too.
    Object,
    /// A list of tasks.
    Tasks,
    /// An array, or an object with any keys.
    Data,
}

/// The fields of a task in the order in which the validator reads them, each object before its fields. The task need
/// not be valid.
pub fn task(task: &Node) -> Vec<Field> {
    let mut reader = Reader::new();
    reader.description = Some(Vec::new());
    read_named("", &Place::root(task), &mut reader);
    reader.description.unwrap_or_default()
}
