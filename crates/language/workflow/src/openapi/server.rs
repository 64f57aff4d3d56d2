//! The address of an API: the server that the document names, with the values of its variables.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::describe::{Found, Language};
use super::document::Document;
use super::error::{DocumentError, VariableError};
use super::fill::fill;
use super::source::{items, text};
use super::style::plain;

/// A server whose address has variables.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Server {
    /// Its URL, with a `{name}` for each variable. It may be relative to that of the document.
    pub url: String,
    /// The URL of the document, without user and query.
    pub document: String,
    /// Path of the operation.
    pub path: String,
    /// Its variables.
    pub variables: Vec<Variable>,
}

/// A variable in the address of a server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Variable {
    /// Its name.
    pub name: String,
    /// Its value if the call sets none.
    pub default: String,
    /// All values it may have; any if empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub values: Vec<String>,
}

impl Server {
    /// The server of an operation in the document read from `document_uri`.
    pub(super) fn of(
        document: &Document<'_>,
        found: &Found<'_>,
        language: Language,
        document_uri: &str,
    ) -> Result<Self, DocumentError> {
        let (scheme, rest) = document_uri
            .split_once("://")
            .ok_or_else(|| DocumentError::Unsupported("it was read at an address without a scheme".to_owned()))?;
        let rest = &rest[..rest.find(['?', '#']).unwrap_or(rest.len())];
        let (authority, folder) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let authority = authority.rsplit('@').next().unwrap_or_default();
        let (url, variables) = match language {
            Language::Swagger => (swagger_url(document, &found.operation, scheme, authority)?, Vec::new()),
            Language::OpenApi => first_server(document, found)?,
        };
        let document = format!("{scheme}://{authority}{folder}");
        Ok(Self { url, document, path: found.path.clone(), variables })
    }

    /// The URI of the operation, in which only path parameters are missing.
    pub(super) fn uri(&self, arguments: &Map<String, Value>) -> Result<String, VariableError> {
        let values = self.variables.iter().map(|variable| variable.value(arguments.get(&variable.name)));
        let values = values.collect::<Result<Vec<String>, _>>()?;
        let url = fill(&self.url, |name| {
            let index = self.variables.iter().position(|variable| variable.name == name)?;
            values.get(index).map(String::as_str)
        })?;
        Ok(format!("{}{}", absolute(&url, &self.document).trim_end_matches('/'), self.path))
    }
}

impl Variable {
    fn value(&self, given: Option<&Value>) -> Result<String, VariableError> {
        let Some(value) = given.filter(|value| !value.is_null()).map(plain) else { return Ok(self.default.clone()) };
        if value == self.default || self.values.contains(&value) {
            return Ok(value);
        }
        let Self { name, values, .. } = self;
        if !values.is_empty() {
            return Err(VariableError::NotOffered { name: name.clone(), value, offered: values.clone() });
        }
        // Other characters could select another host or another API.
        let is_safe = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~' | b':');
        if value.bytes().all(is_safe) && value.contains(|part: char| part.is_ascii_alphanumeric()) {
            return Ok(value);
        }
        Err(VariableError::Unsafe { name: name.clone(), value })
    }
}

fn swagger_url(
    document: &Document<'_>,
    operation: &Value,
    scheme: &str,
    authority: &str,
) -> Result<String, DocumentError> {
    let schemes = document.setting(operation, "schemes")?;
    let schemes: Vec<&str> = items(schemes.as_ref()).iter().filter_map(Value::as_str).collect();
    let preferred = [scheme, "https", "http"].into_iter().find(|scheme| schemes.contains(scheme));
    let scheme = match preferred {
        Some(preferred) => preferred,
        None if schemes.is_empty() => scheme,
        None => return Err(DocumentError::Unsupported(format!("the API speaks {}, not HTTP", schemes.join(", ")))),
    };
    let (host, base) = (document.root().parsed("host")?, document.root().parsed("basePath")?);
    let host = host.as_ref().and_then(Value::as_str).unwrap_or(authority);
    let base = base.as_ref().and_then(Value::as_str).unwrap_or_default();
    Ok(format!("{scheme}://{host}{base}"))
}

/// The URL of the first server of the operation, its path or the document, and its variables.
fn first_server(document: &Document<'_>, found: &Found<'_>) -> Result<(String, Vec<Variable>), DocumentError> {
    let lists =
        [found.operation.get("servers").cloned(), found.item.parsed("servers")?, document.root().parsed("servers")?];
    let first = lists.iter().find_map(|list| items(list.as_ref()).first());
    let url = first.and_then(|server| text(server, "url")).unwrap_or("/").to_owned();
    let variables = first.and_then(|server| server.get("variables")).and_then(Value::as_object);
    let variables = variables.into_iter().flatten().map(|(name, variable)| Variable {
        name: name.clone(),
        default: variable.get("default").map(plain).unwrap_or_default(),
        values: items(variable.get("enum")).iter().map(plain).collect(),
    });
    Ok((url, variables.collect()))
}

/// The absolute form of a URL that may be relative to that of the document.
fn absolute(url: &str, document: &str) -> String {
    let (scheme, rest) = document.split_once("://").unwrap_or_default();
    let (authority, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    match url {
        url if url.contains("://") => url.to_owned(),
        url if url.starts_with("//") => format!("{scheme}:{url}"),
        url if url.starts_with('/') => format!("{scheme}://{authority}{url}"),
        url => format!("{scheme}://{authority}{}{url}", path.rfind('/').map_or("/", |end| &path[..=end])),
    }
}
