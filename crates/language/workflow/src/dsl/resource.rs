//! Endpoints, external resources and data schemas.

use serde_json::Value;

use super::authentication::{AuthenticationReference, read_reference};
use super::feature::Feature;
use super::fields::Fields;
use super::reader::{Form, Place, Reader};
use super::value::{is_evaluated, literal, text};
use crate::expr::uri::UriTemplate;
use crate::source::Content;

/// The address of a service or file.
#[derive(Clone, Debug, PartialEq)]
pub struct Endpoint {
    /// A URI template, or an expression in `${ }`.
    pub uri: String,
    /// How to authenticate there.
    pub authentication: Option<AuthenticationReference>,
}

/// A file outside of the workflow.
#[derive(Clone, Debug, PartialEq)]
pub struct ExternalResource {
    /// Its name.
    pub name: Option<String>,
    /// Its address.
    pub endpoint: Endpoint,
}

/// A data schema.
#[derive(Clone, Debug, PartialEq)]
pub struct SchemaDefinition {
    /// Its format, such as `json` or `json:2020-12`.
    pub format: Option<String>,
    /// The schema or its location.
    pub content: SchemaContent,
}

/// The schema or its location.
#[derive(Clone, Debug, PartialEq)]
pub enum SchemaContent {
    /// Defined in the workflow.
    Document(Value),
    /// In another file.
    Resource(ExternalResource),
}

pub(super) fn read_endpoint(place: &Place<'_>, reader: &mut Reader) -> Option<Endpoint> {
    if let Content::Text(_) = &place.node.content {
        return Some(Endpoint { uri: read_uri(place, reader)?, authentication: None });
    }
    let what = "an endpoint";
    let mut fields = Fields::open(place, what, reader)?;
    let uri = fields.required("uri", reader, read_uri);
    let authentication = fields.optional("authentication", reader, read_reference);
    fields.finish(what, reader);
    Some(Endpoint { uri: uri?, authentication })
}

/// Reads a URI or URI template with a scheme, or an expression.
pub(super) fn read_uri(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = text(place, reader)?;
    if is_evaluated(&text) {
        reader.sending(|reader| reader.note_expression(place, Form::Text, &text));
        return Some(text);
    }
    let checked = if text.contains("${") {
        reader.sending(|reader| reader.note_expression(place, Form::Text, &text));
        if text.starts_with("${") {
            // The first value is the base, which has the scheme.
            reader.requires_interpreter(Feature::Values);
            return Some(text);
        }
        check_scheme(&text).map(drop)
    } else {
        check_uri_template(&text)
    };
    match checked {
        Ok(()) => Some(text),
        Err(why) => {
            reader.problem(place, format!("`{text}` is not a URI: {why}"));
            None
        }
    }
}

/// Reads a URI or URI template. Expressions are not allowed.
pub(super) fn read_literal_uri(place: &Place<'_>, reader: &mut Reader) -> Option<String> {
    let text = text(place, reader)?;
    match check_uri_template(&text) {
        Ok(()) => Some(text),
        Err(why) => {
            reader.problem(place, format!("`{text}` is not a URI: {why}"));
            None
        }
    }
}

/// Checks that a text is an absolute URI or a valid URI template: a scheme, `://`, no white space, and braces only
/// around names.
fn check_uri_template(text: &str) -> Result<(), String> {
    check_template(check_scheme(text)?)?;
    UriTemplate::compile(text, &[])?;
    Ok(())
}

/// Checks the scheme and returns the text after `://`.
fn check_scheme(text: &str) -> Result<&str, String> {
    let (scheme, rest) = text.split_once("://").ok_or("it needs a scheme, such as https://")?;
    let scheme_bytes = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
    if !scheme.starts_with(|first: char| first.is_ascii_alphabetic()) || !scheme.bytes().all(scheme_bytes) {
        return Err(format!("`{scheme}` is not a scheme"));
    }
    Ok(rest)
}

/// Checks that braces are balanced around names and that all characters are allowed in a URI template.
pub(super) fn check_template(text: &str) -> Result<(), String> {
    let mut open = false;
    for character in text.chars() {
        match character {
            '{' if open => return Err("a `{` inside a `{`".to_owned()),
            '{' => open = true,
            '}' if !open => return Err("a `}` without `{`".to_owned()),
            '}' => open = false,
            ' ' | '"' | '<' | '>' | '\\' | '^' | '`' | '|' | '\u{0}'..='\u{1f}' | '\u{7f}' => {
                return Err(format!("the character {character:?} is not allowed"));
            }
            _ => {}
        }
    }
    if open || text.contains("{}") {
        return Err("a `{` without a name and `}`".to_owned());
    }
    Ok(())
}

pub(super) fn read_resource(place: &Place<'_>, reader: &mut Reader) -> Option<ExternalResource> {
    let what = "an external resource";
    let mut fields = Fields::open(place, what, reader)?;
    let name = fields.optional("name", reader, text);
    let endpoint = fields.required("endpoint", reader, read_endpoint);
    fields.finish(what, reader);
    Some(ExternalResource { name, endpoint: endpoint? })
}

/// Whether a schema format is a version of JSON Schema.
fn is_json(format: &str) -> bool {
    format.split(':').next() == Some("json")
}

pub(super) fn read_schema(place: &Place<'_>, reader: &mut Reader) -> Option<SchemaDefinition> {
    let what = "a schema";
    let mut fields = Fields::open(place, what, reader)?;
    let format = fields.optional("format", reader, |place, reader| {
        let format = text(place, reader)?;
        if !is_json(&format) {
            reader.cannot_run(place, format!("the schema format `{format}`; use json"));
        }
        Some(format)
    });
    let content = fields.exactly_one(&["document", "resource"], what, reader);
    let content = content.and_then(|(key, place)| {
        if key == "document" {
            let document = literal(&place, reader)?;
            if format.as_deref().is_none_or(is_json) {
                reader.note_schema(&place, &document);
            }
            return Some(SchemaContent::Document(document));
        }
        reader.requires_interpreter(Feature::ExternalSchemas);
        reader.before_tasks(|reader| read_resource(&place, reader)).map(SchemaContent::Resource)
    });
    fields.finish(what, reader);
    Some(SchemaDefinition { format, content: content? })
}

#[cfg(test)]
mod tests {
    use super::check_uri_template;

    #[test]
    fn uri_templates_are_checked() {
        for text in ["https://a.example/pets/{petId}?x={y}", "file:///a", "http://localhost:8080", "grpc+tls://h"] {
            assert_eq!(check_uri_template(text), Ok(()), "{text}");
        }
        for text in ["a.example", "/pets", "1http://a", "http://a/{", "http://a/}", "http://a/{}", "http://a b", "://a"]
        {
            assert!(check_uri_template(text).is_err(), "{text}");
        }
    }
}
