//! Extracts the data of one operation from a document.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::Value;

use super::body;
use super::document::{Document, Members, json_of, parse};
use super::server::Server;
use super::source::{items, says, text};
use super::style::plain;
use super::{Body, DocumentError, Notation, Operation, Parameter, Place};
use crate::dsl::suggest::suggestion;
use crate::json_text::JsonText;

/// The keys of a path that are operations.
const METHODS: [&str; 8] = ["get", "put", "post", "delete", "options", "head", "patch", "trace"];
/// Headers that are set by other means. Parameters with these names are ignored.
const NO_PARAMETERS: [&str; 3] = ["accept", "content-type", "authorization"];

/// The format of a document.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Language {
    Swagger,
    OpenApi,
}

/// An operation and its position in the document.
pub(super) struct Found<'a> {
    pub(super) path: String,
    pub(super) item: Members<'a>,
    pub(super) operation: Value,
    method: &'static str,
}

/// Finds the operation `id` in the document read from `document_uri`, for a job that is pinned to the version
/// `interpreter`.
///
/// # Errors
/// The problem of the document or the operation.
pub fn describe(document: &[u8], document_uri: &str, id: &str, interpreter: u32) -> Result<Operation, DocumentError> {
    let json = json_of(document)?;
    let document = Document::read(&json, interpreter)?;
    let is_for_older = document.is_for_older;
    let version =
        |key: &str| Ok::<_, DocumentError>(document.root().parsed(key)?.as_ref().map(plain).unwrap_or_default());
    let language = match (version("swagger")?.as_str(), version("openapi")?.as_str()) {
        ("2.0" | "2", _) => Language::Swagger,
        (_, openapi) if openapi.starts_with("3.") => Language::OpenApi,
        _ => return Err(DocumentError::Unsupported("it is neither Swagger 2.0 nor OpenAPI 3".to_owned())),
    };
    let found = find(&document, id)?;
    let server = Server::of(&document, &found, language, document_uri)?;
    let (mut parameters, swagger_body) = parameters(&document, &found, language)?;
    let body = match language {
        Language::Swagger => body::of_swagger(&document, &found.operation, &parameters, swagger_body)?,
        Language::OpenApi => body::of(&document, &found.operation)?,
    };
    if !is_for_older {
        add_keys(&document, &found.operation, language, &mut parameters)?;
    }
    let accept = body::accept(&document, &found.operation, language)?;
    Ok(Operation {
        method: found.method.to_ascii_uppercase(),
        uri: server.uri(&serde_json::Map::new())?,
        server: Some(server).filter(|server| !is_for_older && !server.variables.is_empty()),
        parameters,
        body: body.map(|body| Body { fields: body.fields.filter(|_| !is_for_older), ..body }),
        answers_json: accept.as_deref().is_some_and(body::is_json),
        accept: accept.filter(|_| !is_for_older),
    })
}

fn find<'a>(document: &Document<'a>, id: &str) -> Result<Found<'a>, DocumentError> {
    #[derive(Deserialize)]
    struct Named<'a> {
        #[serde(borrow, rename = "operationId")]
        id: Option<Cow<'a, str>>,
    }
    let name = |operation: JsonText<'a>| serde_json::from_str::<Named<'_>>(operation.get()).ok()?.id;
    let mut known = Vec::new();
    let paths = document.root().get("paths");
    let paths = paths.ok_or_else(|| DocumentError::Incomplete("it has no `paths`".to_owned()))?;
    for (path, item) in Members::of(paths) {
        let item = Members::of(document.follow_raw(item)?);
        for method in METHODS {
            let Some(operation) = item.get(method) else { continue };
            match name(operation) {
                Some(found) if found == id => return Ok(Found { path, item, operation: parse(operation)?, method }),
                Some(other) => known.push(other),
                None => {}
            }
        }
    }
    let similar = suggestion(id, known.iter().map(|name| &**name)).map(|close| close.to_string());
    Err(DocumentError::NotFound { what: "operation", name: id.to_owned(), similar })
}

/// The parameters of an operation and its path, and separately the body, which Swagger lists among them.
fn parameters(
    document: &Document<'_>,
    found: &Found<'_>,
    language: Language,
) -> Result<(Vec<Parameter>, Option<Value>), DocumentError> {
    let mut known: Vec<Parameter> = Vec::new();
    let mut body = None;
    // Parameters of the operation override equal ones of the path.
    for list in [found.operation.get("parameters").cloned(), found.item.parsed("parameters")?] {
        for parameter in items(list.as_ref()) {
            let parameter = document.follow(parameter)?;
            let name = text(&parameter, "name")
                .ok_or_else(|| DocumentError::Incomplete("it has a parameter without a name".to_owned()))?;
            let place = match text(&parameter, "in") {
                Some("header") if NO_PARAMETERS.contains(&name.to_ascii_lowercase().as_str()) => continue,
                Some("formData") => Place::Form,
                Some("body") => {
                    body = body.or(Some(parameter.into_owned()));
                    continue;
                }
                place => place_of(place).ok_or_else(|| {
                    DocumentError::Unsupported(format!("the parameter `{name}` is at no known place"))
                })?,
            };
            if known.iter().any(|known| known.name == name && known.place == place) {
                continue;
            }
            let notation = match language {
                Language::Swagger => collection_format(&parameter),
                Language::OpenApi => style(&parameter, place, document.is_for_older).map_err(|style| {
                    DocumentError::Unsupported(format!(
                        "the style `{style}` of the parameter `{name}` cannot be written in this version"
                    ))
                })?,
            };
            known.push(Parameter {
                required: place == Place::Path || says(&parameter, "required"),
                is_nested: !document.is_for_older && notation == Notation::Deep,
                allows_reserved: !document.is_for_older && place == Place::Query && says(&parameter, "allowReserved"),
                ..Parameter::new(name, place, notation)
            });
        }
    }
    Ok((known, body))
}

fn place_of(place: Option<&str>) -> Option<Place> {
    Some(match place? {
        "path" => Place::Path,
        "query" => Place::Query,
        "header" => Place::Header,
        "cookie" => Place::Cookie,
        _ => return None,
    })
}

/// Adds the API keys that the operation can use as optional parameters. Each has the name of its header, query
/// parameter or cookie.
fn add_keys(
    document: &Document<'_>,
    operation: &Value,
    language: Language,
    parameters: &mut Vec<Parameter>,
) -> Result<(), DocumentError> {
    let schemes = match language {
        Language::Swagger => "securityDefinitions",
        Language::OpenApi => "components/securitySchemes",
    };
    let Some(schemes) = document.at(schemes).map(parse).transpose()? else { return Ok(()) };
    let required = document.setting(operation, "security")?;
    // Without any requirement, each scheme of the document may apply.
    let is_usable = |name: &String| match &required {
        Some(required) => items(Some(required)).iter().any(|schemes| schemes.get(name).is_some()),
        None => true,
    };
    for (_, scheme) in schemes.as_object().into_iter().flatten().filter(|(name, _)| is_usable(name)) {
        let scheme = document.follow(scheme)?;
        let (Some("apiKey"), Some(name), Some(place)) =
            (text(&scheme, "type"), text(&scheme, "name"), place_of(text(&scheme, "in")))
        else {
            continue;
        };
        if !parameters.iter().any(|known| known.name == name) {
            parameters.push(Parameter::new(name, place, Notation::Joined(',')));
        }
    }
    Ok(())
}

fn collection_format(parameter: &Value) -> Notation {
    match text(parameter, "collectionFormat") {
        Some("multi") => Notation::Repeated,
        Some("ssv") => Notation::Joined(' '),
        Some("tsv") => Notation::Joined('\t'),
        Some("pipes") => Notation::Joined('|'),
        _ => Notation::Joined(','),
    }
}

/// The notation for OpenAPI's `style` and `explode`, or the style if it is unknown.
pub(super) fn style(parameter: &Value, place: Place, is_for_older: bool) -> Result<Notation, &str> {
    if parameter.get("content").is_some() {
        return Ok(Notation::Json);
    }
    let usual = if matches!(place, Place::Path | Place::Header) { "simple" } else { "form" };
    let style = text(parameter, "style").unwrap_or(usual);
    let explode = parameter.get("explode").and_then(Value::as_bool).unwrap_or(style == "form");
    match (style, explode) {
        ("form" | "spaceDelimited" | "pipeDelimited", true) => Ok(Notation::Repeated),
        ("simple", true) => Ok(Notation::Pairs),
        ("form" | "simple", false) => Ok(Notation::Joined(',')),
        ("spaceDelimited", false) => Ok(Notation::Joined(' ')),
        ("pipeDelimited", false) => Ok(Notation::Joined('|')),
        ("deepObject", _) => Ok(Notation::Deep),
        ("label", explode) if !is_for_older => Ok(Notation::Label { explode }),
        ("matrix", explode) if !is_for_older => Ok(Notation::Matrix { explode }),
        (other, _) => Err(other),
    }
}
