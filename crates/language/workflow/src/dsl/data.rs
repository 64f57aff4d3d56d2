//! `input`, `output` and `export`: schemas and transformations of data.

use serde_json::Value;

use super::fields::Fields;
use super::reader::{Place, Reader};
use super::resource::{SchemaDefinition, read_schema};
use super::value::{any, expression};
use crate::source::Content;

/// How data is transformed.
#[derive(Clone, Debug, PartialEq)]
pub enum Transform {
    /// One expression, bare or in `${ }`.
    Expression(String),
    /// An object whose strings in `${ }` are evaluated.
    Object(Value),
}

/// Schema and transformation of the raw input.
#[derive(Clone, Debug, PartialEq)]
pub struct Input {
    /// Schema of the raw input.
    pub schema: Option<SchemaDefinition>,
    /// Transformation.
    pub from: Option<Transform>,
}

/// Schema and transformation of the raw output.
#[derive(Clone, Debug, PartialEq)]
pub struct Output {
    /// Schema of the transformed output.
    pub schema: Option<SchemaDefinition>,
    /// Transformation (`as`).
    pub transform: Option<Transform>,
}

/// Schema and transformation of the new `$context`.
#[derive(Clone, Debug, PartialEq)]
pub struct Export {
    /// Schema of the new context.
    pub schema: Option<SchemaDefinition>,
    /// Transformation (`as`) of the transformed output into the new context.
    pub transform: Option<Transform>,
}

pub(super) fn read_input(place: &Place<'_>, reader: &mut Reader) -> Option<Input> {
    let (schema, from) = read_parts(place, "`input`", "from", reader)?;
    Some(Input { schema, from })
}

pub(super) fn read_output(place: &Place<'_>, reader: &mut Reader) -> Option<Output> {
    let (schema, transform) = read_parts(place, "`output`", "as", reader)?;
    Some(Output { schema, transform })
}

pub(super) fn read_export(place: &Place<'_>, reader: &mut Reader) -> Option<Export> {
    let (schema, transform) = read_parts(place, "`export`", "as", reader)?;
    Some(Export { schema, transform })
}

fn read_parts(
    place: &Place<'_>,
    what: &str,
    key: &'static str,
    reader: &mut Reader,
) -> Option<(Option<SchemaDefinition>, Option<Transform>)> {
    let mut fields = Fields::open(place, what, reader)?;
    let schema = fields.optional("schema", reader, read_schema);
    let transform = fields.optional(key, reader, read_transform);
    fields.finish(what, reader);
    Some((schema, transform))
}

fn read_transform(place: &Place<'_>, reader: &mut Reader) -> Option<Transform> {
    match &place.node.content {
        Content::Text(_) => expression(place, reader).map(Transform::Expression),
        Content::Object(_) => any(place, reader).map(Transform::Object),
        _ => {
            reader.problem(place, format!("must be an expression or an object, not {}", place.node.kind()));
            None
        }
    }
}
