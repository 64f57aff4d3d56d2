//! The request of a step: as the file has it, and with its expressions evaluated.

use serde::Deserialize;
use serde_json::Value;

use super::expression::{Data, Expression};
use crate::expr::Val;
use crate::expr::template::{Part, split, to_text};
use crate::machine::effect::Pairs;
use crate::machine::event::ErrorObject;
use crate::machine::fault;

/// A request with expressions.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct RequestStep {
    method: Option<String>,
    url: String,
    query: Option<Expression>,
    headers: Option<Expression>,
    json: Option<Expression>,
    text: Option<Expression>,
    form: Option<Expression>,
    pub(super) send_file: Option<Expression>,
    file_field: Option<Expression>,
    file_name: Option<Expression>,
    pub(super) save_to: Option<Expression>,
    #[serde(default)]
    anonymous: bool,
    repeatable: Option<Expression>,
    /// Whether it depends on what earlier steps have read, so that a repetition begins with the first step.
    #[serde(default)]
    pub(super) starts_over: bool,
    /// Statuses that are no error, whatever the content is.
    #[serde(default)]
    pub(super) accept: Vec<u16>,
    /// A condition that only a response of the service meets.
    pub(super) confirm: Option<Expression>,
    pub(super) pages: Option<Pages>,
    pub(super) output: Option<Expression>,
}

/// How to read a list that comes in pages.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Pages {
    pub(super) items: Expression,
    pub(super) next: Expression,
    pub(super) limit: Option<Expression>,
}

/// A request that is ready for the connection's credential.
#[derive(Clone, Debug, PartialEq)]
pub struct Request {
    /// Its position among the requests of the operation, from 0. A repetition has the same one.
    pub number: u32,
    /// The method, in upper case.
    pub method: String,
    /// An address, or a path below that of the connection.
    pub url: String,
    /// Parameters to append.
    pub query: Pairs,
    /// Headers.
    pub headers: Pairs,
    /// The body.
    pub body: Body,
    /// The file that receives the body of the response.
    pub save_to: Option<String>,
    /// Whether the connector does not look for an error in that file, so that it need not be parsed.
    pub saves_any_content: bool,
    /// Whether it goes without the credential, and so to any host.
    pub is_anonymous: bool,
}

/// The body of a request.
#[derive(Clone, Debug, PartialEq)]
pub enum Body {
    /// None.
    Empty,
    /// JSON.
    Json(Value),
    /// Text.
    Text(String),
    /// A URL-encoded form.
    Form(Pairs),
    /// The file at this path.
    File(String),
    /// A multipart form.
    Upload(Upload),
}

/// A form with a file.
#[derive(Clone, Debug, PartialEq)]
pub struct Upload {
    /// The other fields.
    pub fields: Pairs,
    /// The field of the file.
    pub field: String,
    /// The path of the file.
    pub path: String,
    /// Its name for the receiver, if that is not its own.
    pub name: Option<String>,
}

impl RequestStep {
    /// A `GET` request for `url`.
    pub(super) fn get(url: &str) -> Self {
        Self { url: url.to_owned(), ..Self::default() }
    }

    fn method(&self) -> String {
        self.method.as_deref().unwrap_or("GET").to_ascii_uppercase()
    }

    /// Whether it is safe to repeat, whatever its arguments are.
    pub(super) fn is_repeatable(&self) -> bool {
        self.repeatable.as_ref().map_or_else(|| self.method() == "GET", Expression::is_true)
    }

    /// Whether it is safe to repeat with this `data`.
    pub(super) fn is_repeatable_with(&self, data: &Data) -> Result<bool, ErrorObject> {
        self.repeatable.as_ref().map_or(Ok(self.is_repeatable()), |condition| Ok(data.value(condition)?.is_truthy()))
    }

    pub(super) fn only_reads(&self) -> bool {
        self.is_repeatable() && matches!(self.method().as_str(), "GET" | "HEAD")
    }

    /// Refuses fields that would have no effect.
    pub(super) fn check(&self) -> Result<(), String> {
        let is_form = self.form.is_some() && self.file_field.is_none();
        let bodies = [self.json.is_some(), self.text.is_some(), is_form, self.send_file.is_some()];
        let has_name = |part: &Part<'_>| matches!(part, Part::Literal(text) if text.contains('{'));
        let problem = if bodies.into_iter().filter(|is_given| *is_given).count() > 1 {
            "a request has only one of `json`, `text`, `form` and `sendFile`; a form with a file needs `fileField`"
        } else if self.file_field.is_some() && self.send_file.is_none() {
            "`fileField` needs `sendFile`"
        } else if self.file_name.is_some() && self.file_field.is_none() {
            "`fileName` needs `fileField`"
        } else if self.pages.is_some() && (self.output.is_some() || self.save_to.is_some()) {
            "a request with `pages` has neither `output` nor `saveTo`"
        } else if self.confirm.as_ref().is_some_and(Expression::is_plain_text) {
            "write the condition of `confirm` in `${ }`"
        } else if self.starts_over && !self.is_repeatable() {
            "`startsOver` needs `repeatable: true`"
        } else if self.repeatable.as_ref().is_some_and(Expression::is_plain_text) {
            "`repeatable` is true, false, or a condition in `${ }`"
        } else if self.url.contains("${") && split(&self.url, &|_| true)?.iter().any(has_name) {
            "`url` has either `{name}` or `${ }`; write `${ .name | @uri }`"
        } else {
            return Ok(());
        };
        Err(problem.to_owned())
    }

    pub(super) fn evaluate(&self, data: &Data, number: u32) -> Result<Request, ErrorObject> {
        Ok(Request {
            number,
            method: self.method(),
            url: data.address(&self.url)?,
            query: pairs(data, self.query.as_ref(), "query")?,
            headers: pairs(data, self.headers.as_ref(), "headers")?,
            body: self.body(data)?,
            save_to: self.save_to.as_ref().map(|path| data.text(path, "saveTo")).transpose()?,
            saves_any_content: self.accept.contains(&200),
            is_anonymous: self.anonymous,
        })
    }

    fn body(&self, data: &Data) -> Result<Body, ErrorObject> {
        if let Some(json) = &self.json {
            let mut value = data.value(json)?.to_json();
            if let Some(members) = value.as_object_mut() {
                members.retain(|_, member| !member.is_null());
            }
            return Ok(Body::Json(value));
        }
        if let Some(text) = &self.text {
            return data.text(text, "text").map(Body::Text);
        }

        let fields = pairs(data, self.form.as_ref(), "form")?;
        let Some(path) = &self.send_file else {
            return Ok(if self.form.is_some() { Body::Form(fields) } else { Body::Empty });
        };
        let path = data.text(path, "sendFile")?;
        let Some(field) = &self.file_field else { return Ok(Body::File(path)) };
        let name = Some(data.optional(self.file_name.as_ref())?).filter(Val::is_truthy).map(|name| to_text(&name));
        Ok(Body::Upload(Upload { fields, field: data.text(field, "fileField")?, path, name }))
    }
}

/// The members of the object in `field` as texts. A list repeats its name, and `null` is left out.
fn pairs(data: &Data, expression: Option<&Expression>, field: &str) -> Result<Pairs, ErrorObject> {
    let object = data.optional(expression)?;
    if !matches!(object, Val::Null | Val::Obj(_)) {
        return Err(fault::expression(format!("`{field}` must give an object, not {}", object.kind())));
    }

    let mut pairs = Pairs::new();
    for (name, value) in object.as_members().into_iter().flatten() {
        let items = value.as_items().unwrap_or(std::slice::from_ref(value));
        let given = items.iter().filter(|item| !matches!(item, Val::Null));
        pairs.extend(given.map(|item| (name.to_string(), to_text(item))));
    }
    Ok(pairs)
}
