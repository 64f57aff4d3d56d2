//! Creates a request from an operation and the call's parameters.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::body::{FORM, is_json, is_multipart};
use super::fill::fill;
use super::style::{Encode, encoded};
use super::{Body, Field, Notation, Operation, Parameter, Place, RequestError, form};

/// A request without its authentication.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// Method, upper case.
    pub method: String,
    /// Absolute URI, including the query.
    pub uri: String,
    /// Query parameters to append that contain a secret. They are not encoded.
    pub query: Vec<(String, String)>,
    /// Headers.
    pub headers: Vec<(String, String)>,
    /// The body. A string is sent as it is, any other value as JSON.
    pub body: Option<Value>,
}

/// The call's parameters.
#[derive(Clone, Copy)]
struct Arguments<'a> {
    values: &'a Map<String, Value>,
    /// The character around the placeholder of a secret.
    mark: Option<char>,
}

impl<'a> Arguments<'a> {
    fn get(&self, name: &str, is_required: bool) -> Result<Option<&'a Value>, RequestError> {
        match self.values.get(name).filter(|value| !value.is_null()) {
            None if is_required => Err(RequestError::Missing(name.to_owned())),
            value => Ok(value),
        }
    }

    /// Whether the value contains a secret. Its placeholder must not be encoded.
    fn is_secret(&self, value: &Value) -> bool {
        self.mark.is_some_and(|mark| value.to_string().contains(mark))
    }

    fn refuse_secret(&self, value: &Value, place: &'static str) -> Result<(), RequestError> {
        if self.is_secret(value) { Err(RequestError::MisplacedSecret(place)) } else { Ok(()) }
    }
}

impl Operation {
    /// Creates the request for these parameters. A parameter that is `null` counts as absent. `mark` is the character
    /// around the placeholders of secrets, if there are any.
    ///
    /// # Errors
    /// A parameter that is missing or unknown, or a secret at a place that cannot contain one.
    pub fn request(&self, arguments: &Map<String, Value>, mark: Option<char>) -> Result<Request, RequestError> {
        self.check_names(arguments)?;
        let uri = match &self.server {
            Some(server) => server.uri(arguments)?,
            None => self.uri.clone(),
        };
        let arguments = Arguments { values: arguments, mark };
        let mut path = BTreeMap::new();
        let (mut query, mut form, mut cookies, mut headers) = (Vec::new(), Vec::new(), Vec::new(), Vec::new());
        let mut secrets = Vec::new();
        for parameter in &self.parameters {
            let Some(value) = arguments.get(&parameter.name, parameter.required)? else { continue };
            let is_secret = arguments.is_secret(value);
            if is_secret && (!value.is_string() || parameter.notation == Notation::Json) {
                return Err(RequestError::NestedSecret(parameter.name.clone()));
            }
            let encode: Encode = if is_secret { str::to_owned } else { parameter.encoding() };
            match parameter.place {
                Place::Path => {
                    path.insert(parameter.name.as_str(), parameter.in_one(value, encode));
                }
                Place::Query if is_secret => secrets.push((parameter.name.clone(), parameter.in_one(value, encode))),
                Place::Query => query.extend(parameter.pairs(value, encode)),
                Place::Form => form.push((parameter, value)),
                Place::Cookie => cookies.extend(parameter.pairs(value, encode)),
                Place::Header => headers.push((parameter.name.clone(), parameter.in_one(value, str::to_owned))),
            }
        }
        let mut filled = fill(&uri, |name| path.get(name).map(String::as_str))?;
        check_segments(&uri, &filled)?;
        if !query.is_empty() {
            filled.push(if filled.contains('?') { '&' } else { '?' });
            filled.push_str(&form::join(query, "&"));
        }
        if !cookies.is_empty() {
            headers.push(("Cookie".to_owned(), form::join(cookies, "; ")));
        }
        let accept = self.accept.as_deref().or(self.answers_json.then_some("application/json"));
        headers.extend(accept.map(|accept| ("Accept".to_owned(), accept.to_owned())));
        let body = self.body.as_ref().map(|body| body.write(arguments, &form)).transpose()?.flatten();
        let (body, media_type) = body.unzip();
        headers.extend(media_type.map(|media_type| ("Content-Type".to_owned(), media_type)));
        Ok(Request { method: self.method.clone(), uri: filled, query: secrets, headers, body })
    }

    fn check_names(&self, arguments: &Map<String, Value>) -> Result<(), RequestError> {
        let body = self.body.iter().filter_map(|body| body.name.as_deref());
        let variables = self.server.iter().flat_map(|server| &server.variables).map(|variable| variable.name.as_str());
        let names = self.parameters.iter().map(|parameter| parameter.name.as_str());
        let known: Vec<&str> = names.chain(body).chain(variables).collect();
        match arguments.keys().find(|name| !known.contains(&name.as_str())) {
            Some(name) if known.is_empty() => Err(RequestError::Unexpected(name.clone())),
            Some(name) => {
                Err(RequestError::Unknown { name: name.clone(), known: known.into_iter().map(str::to_owned).collect() })
            }
            None => Ok(()),
        }
    }
}

/// Refuses path parameters that are empty, `.` or `..`, because they would select a different operation.
fn check_segments(uri: &str, filled: &str) -> Result<(), RequestError> {
    // Values are encoded, so both URIs have the same number of segments.
    let ends = ['/', '?', '#'];
    let mut segments = uri.split(ends).zip(filled.split(ends));
    match segments.find(|(place, value)| place != value && matches!(*value, "" | "." | "..")) {
        Some((place, value)) => Err(RequestError::OtherPath { segment: place.to_owned(), value: value.to_owned() }),
        None => Ok(()),
    }
}

impl Body {
    /// The body with its media type. `form` has the fields of a form made of parameters.
    fn write(
        &self,
        arguments: Arguments<'_>,
        form: &[(&Parameter, &Value)],
    ) -> Result<Option<(Value, String)>, RequestError> {
        let fields = self.fields.as_deref().unwrap_or_default();
        let is_multipart = is_multipart(&self.media_type);
        let Some(name) = &self.name else {
            if form.is_empty() {
                return Ok(None);
            }
            if is_multipart {
                let values = form.iter().map(|(parameter, value)| (&parameter.name, *value));
                return multipart(arguments, values, fields).map(Some);
            }
            form.iter().try_for_each(|(_, value)| arguments.refuse_secret(value, "a URL-encoded form"))?;
            let pairs = form.iter().flat_map(|(parameter, value)| parameter.pairs(value, encoded)).collect();
            return Ok(Some((Value::String(form::join(pairs, "&")), self.media_type.clone())));
        };
        let Some(value) = arguments.get(name, self.required)? else { return Ok(None) };
        let body = match value {
            Value::Object(members) if is_multipart => return multipart(arguments, members.iter(), fields).map(Some),
            _ if is_multipart => return Err(RequestError::FormWithoutObject(name.clone())),
            // A text sent as JSON needs its quotes.
            Value::String(_) if is_json(&self.media_type) => {
                arguments.refuse_secret(value, "a body that is a JSON string")?;
                Value::String(value.to_string())
            }
            Value::Object(members) if self.media_type.starts_with(FORM) => {
                arguments.refuse_secret(value, "a URL-encoded form")?;
                let pairs = members.iter().flat_map(|(name, value)| self.field(name, value)).collect();
                Value::String(form::join(pairs, "&"))
            }
            other => other.clone(),
        };
        Ok(Some((body, self.media_type.clone())))
    }

    /// Formats a field of a URL-encoded form.
    fn field(&self, name: &str, value: &Value) -> Vec<(String, String)> {
        let Some(fields) = &self.fields else {
            return Parameter::new(name, Place::Form, Notation::Repeated).pairs(value, encoded);
        };
        if value.is_null() {
            return Vec::new();
        }
        let parameter = Field::parameter(name, fields.iter().find(|field| field.name == name), value);
        parameter.pairs(value, parameter.encoding())
    }
}

/// Writes a multipart form, with its media type.
fn multipart<'a>(
    arguments: Arguments<'_>,
    values: impl Iterator<Item = (&'a String, &'a Value)> + Clone,
    fields: &[Field],
) -> Result<(Value, String), RequestError> {
    let mut structured = values.clone().filter(|(_, value)| !value.is_string());
    structured.try_for_each(|(_, value)| arguments.refuse_secret(value, "an array or object of a form"))?;
    let (body, media_type) = form::multipart(values, fields);
    Ok((Value::String(body), media_type))
}
