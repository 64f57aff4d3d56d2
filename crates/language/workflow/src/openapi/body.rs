//! Extracts the formats that an operation sends and receives.

use serde_json::{Map, Value};

use super::describe::{Language, style};
use super::document::Document;
use super::source::{items, says, text};
use super::{Body, DocumentError, Field, Notation, Parameter, Place};

pub(super) const FORM: &str = "application/x-www-form-urlencoded";
pub(super) const MULTIPART: &str = "multipart/form-data";
const JSON: &str = "application/json";
/// Deepest `allOf` in the schema of a form.
const SCHEMA_DEPTH_MAX: usize = 8;

/// Whether a media type is JSON.
pub(super) fn is_json(media_type: &str) -> bool {
    let essence = media_type.split(';').next().unwrap_or_default().trim();
    essence == JSON || essence.ends_with("+json")
}

/// The best media type of a body that Fleet can write.
fn media_type<'a>(offered: impl Iterator<Item = &'a str> + Clone, is_for_older: bool) -> Result<String, DocumentError> {
    let find = |fits: fn(&str) -> bool| offered.clone().find(|offer| fits(offer)).map(str::to_owned);
    let found = find(is_json).or_else(|| find(|offer| offer.starts_with(FORM)));
    let found = found.or_else(|| find(|offer| !offer.starts_with("multipart/") && !offer.contains('*')));
    if let Some(found) = found.or_else(|| find(is_multipart).filter(|_| !is_for_older)) {
        return Ok(found);
    }
    match offered.clone().next() {
        Some(offer) if offer.starts_with("multipart/") => {
            Err(DocumentError::Unsupported(format!("a body of {offer} cannot be sent in this version")))
        }
        _ => Ok(JSON.to_owned()),
    }
}

/// The body of an operation in Swagger 2.0: one of its parameters, or a form made of parameters.
pub(super) fn of_swagger(
    document: &Document<'_>,
    operation: &Value,
    parameters: &[Parameter],
    body: Option<Value>,
) -> Result<Option<Body>, DocumentError> {
    let consumes = document.setting(operation, "consumes")?;
    let consumes = items(consumes.as_ref()).iter().filter_map(Value::as_str);
    if let Some(body) = body {
        let (name, required) = (text(&body, "name").map(str::to_owned), says(&body, "required"));
        let media_type = media_type(consumes, document.is_for_older)?;
        return Ok(Some(Body { name, required, media_type, fields: Some(Vec::new()) }));
    }
    if !parameters.iter().any(|parameter| parameter.place == Place::Form) {
        return Ok(None);
    }
    let mut files = Vec::new();
    for parameter in items(operation.get("parameters")) {
        let parameter = document.follow(parameter)?;
        if let (Some("file"), Some(name)) = (text(&parameter, "type"), text(&parameter, "name")) {
            files.push(Field { is_file: true, ..Field::new(name) });
        }
    }
    // If a document has no `consumes` for a form, the form is URL-encoded, unless it has files.
    let mut offered = consumes.filter(|offer| !is_json(offer)).peekable();
    let is_encoded = offered.peek().is_none() || offered.any(|offer| offer.starts_with(FORM));
    if document.is_for_older && !is_encoded {
        return Err(DocumentError::Unsupported(
            "a form of multipart/form-data cannot be sent in this version".to_owned(),
        ));
    }
    let media_type = if is_encoded && (document.is_for_older || files.is_empty()) { FORM } else { MULTIPART };
    Ok(Some(Body { name: None, required: false, media_type: media_type.to_owned(), fields: Some(files) }))
}

/// The body of an operation in OpenAPI 3.
pub(super) fn of(document: &Document<'_>, operation: &Value) -> Result<Option<Body>, DocumentError> {
    let Some(body) = operation.get("requestBody") else { return Ok(None) };
    let body = document.follow(body)?;
    let empty = Map::new();
    let content = body.get("content").and_then(Value::as_object).unwrap_or(&empty);
    let media_type = media_type(content.keys().map(String::as_str), document.is_for_older)?;
    let mut fields = Vec::new();
    let has_fields = !document.is_for_older && (media_type.starts_with(FORM) || is_multipart(&media_type));
    if let Some(form) = content.get(&media_type).filter(|_| has_fields) {
        if let Some(schema) = form.get("schema").filter(|_| is_multipart(&media_type)) {
            add_files(document, schema, SCHEMA_DEPTH_MAX, &mut fields)?;
        }
        for (name, encoding) in form.get("encoding").and_then(Value::as_object).into_iter().flatten() {
            add_encoding(name, encoding, &mut fields)?;
        }
    }
    Ok(Some(Body {
        name: Some("body".to_owned()),
        required: says(&body, "required"),
        media_type,
        fields: Some(fields),
    }))
}

pub(super) fn is_multipart(media_type: &str) -> bool {
    media_type.starts_with(MULTIPART)
}

/// Adds the properties of a form's schema that are files.
fn add_files(
    document: &Document<'_>,
    schema: &Value,
    depth: usize,
    fields: &mut Vec<Field>,
) -> Result<(), DocumentError> {
    let schema = document.follow(schema)?;
    for (name, property) in schema.get("properties").and_then(Value::as_object).into_iter().flatten() {
        let property = document.follow(property)?;
        let property = match property.get("items") {
            Some(items) => document.follow(items)?.into_owned(),
            None => property.into_owned(),
        };
        let media_type = text(&property, "contentMediaType").map(str::to_owned);
        if media_type.is_some() || text(&property, "format") == Some("binary") {
            fields.push(Field { media_type, is_file: true, ..Field::new(name) });
        }
    }
    for part in items(schema.get("allOf")).iter().filter(|_| depth > 0) {
        add_files(document, part, depth - 1, fields)?;
    }
    Ok(())
}

/// Adds what the document says about the encoding of a field.
fn add_encoding(name: &str, encoding: &Value, fields: &mut Vec<Field>) -> Result<(), DocumentError> {
    let states_style = ["style", "explode", "allowReserved"].iter().any(|key| encoding.get(key).is_some());
    let notation = style(encoding, Place::Form, false).map_err(|style| {
        DocumentError::Unsupported(format!(
            "the style `{style}` of the field `{name}` cannot be written in this version"
        ))
    })?;
    let index = fields.iter().position(|field| field.name == name).unwrap_or(fields.len());
    if index == fields.len() {
        fields.push(Field::new(name));
    }
    let field = &mut fields[index];
    field.notation = states_style.then_some(notation);
    field.allows_reserved = says(encoding, "allowReserved");
    // A list of types leaves the choice open, and a pattern such as `image/*` cannot be sent.
    let media_type = text(encoding, "contentType").filter(|media_type| !media_type.contains(['*', ',']));
    field.media_type = media_type.map(str::to_owned).or(field.media_type.take());
    Ok(())
}

/// The value of the header `Accept`: JSON if a successful response can be JSON, otherwise all its media types.
pub(super) fn accept(
    document: &Document<'_>,
    operation: &Value,
    language: Language,
) -> Result<Option<String>, DocumentError> {
    let mut offered: Vec<String> = Vec::new();
    if language == Language::Swagger {
        let produces = document.setting(operation, "produces")?;
        offered.extend(items(produces.as_ref()).iter().filter_map(Value::as_str).map(str::to_owned));
    } else if let Some(responses) = operation.get("responses").and_then(Value::as_object) {
        let counts = |status: &str| document.is_for_older || status.starts_with('2');
        let successes = responses.iter().filter(|(status, _)| counts(status)).map(|(_, response)| response);
        let mut successes: Vec<&Value> = successes.collect();
        if successes.is_empty() {
            successes.extend(responses.get("default"));
        }
        for response in successes {
            if document.is_for_older && offered.iter().any(|offer| is_json(offer)) {
                break;
            }
            let response = document.follow(response)?;
            let content = response.get("content").and_then(Value::as_object);
            offered.extend(content.into_iter().flat_map(Map::keys).cloned());
        }
    }
    let json =
        offered.iter().find(|offer| offer.as_str() == JSON).or_else(|| offered.iter().find(|offer| is_json(offer)));
    Ok(json.cloned().or_else(|| (!offered.is_empty()).then(|| offered.join(", "))))
}

impl Field {
    fn new(name: &str) -> Self {
        Self { name: name.to_owned(), notation: None, allows_reserved: false, media_type: None, is_file: false }
    }

    /// The format of the field in a URL-encoded form. By default an array is a repeated field, and an object is JSON.
    pub(super) fn parameter(name: &str, field: Option<&Self>, value: &Value) -> Parameter {
        let default = if value.is_object() { Notation::Json } else { Notation::Repeated };
        let notation = field.and_then(|field| field.notation).unwrap_or(default);
        let allows_reserved = field.is_some_and(|field| field.allows_reserved);
        Parameter { is_nested: true, allows_reserved, ..Parameter::new(name, Place::Form, notation) }
    }
}
