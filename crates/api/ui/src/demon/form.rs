//! The form renderer: a form for a JSON Schema, with a preview of its data.

use axum::Extension;
use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind};
use fleet_operations::events::PUBLISH;
use maud::html;
use serde_json::{Value, json};

use super::document::{self, Document};
use super::submission::{self, EVENT_TYPE};
use super::{DocumentKind, Documents, Port};
use crate::address::Address;
use crate::fields::Fields;
use crate::page::{Page, respond};
use crate::parts::form::{self, Filled, Form};
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// The parameter of the page after a submission.
const SENT: &str = "sent";
/// The size of one keyword that a field shows. References can repeat it in every field.
const KEYWORD_BYTES_MAX: usize = 32 * 1024;

pub(super) async fn metadata(Extension(documents): Port, visit: Visit) -> Response {
    super::metadata("schema", document::of_visit(&visit, &*documents, DocumentKind::Schema).await)
}

pub(super) async fn page(Extension(documents): Port, visit: Visit) -> Response {
    let page = match schema(&visit, &*documents).await {
        Ok(schema) => Ok(show(&visit, &schema, &fields(&schema.content).filled(&Value::Null), None)),
        Err(error) => document::choice(&visit, &*documents, DocumentKind::Schema, &error).await,
    };
    respond(&visit, page).await
}

/// Publishes the data of the form, or shows the form again with the reason for its refusal.
pub(super) async fn send(Extension(documents): Port, visit: Visit, body: Body) -> Response {
    let (schema, filled) = match posted(&visit, &*documents, body).await {
        Ok(posted) => posted,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let sent = async {
        let data = fields(&schema.content).read(&filled)?;
        submission::publish(&visit, &schema.id, Some(schema.content.clone()), data).await
    };
    match sent.await {
        Ok(_) => Redirect::to(&visit.here().with(SENT, "true").to_string()).into_response(),
        Err(error) => respond(&visit, Ok(show(&visit, &schema, &filled, Some(&error)))).await,
    }
}

/// The data of a form that may be incomplete.
pub(super) async fn preview(Extension(documents): Port, visit: Visit, body: Body) -> Response {
    super::reply(posted(&visit, &*documents, body).await.and_then(|(mut schema, filled)| {
        make_optional(&mut schema.content);
        Ok(json!({ "schemaId": schema.id, "data": fields(&schema.content).read(&filled)? }))
    }))
}

async fn posted(visit: &Visit, documents: &dyn Documents, body: Body) -> Result<(Document, Filled), Error> {
    let schema = schema(visit, documents).await?;
    Ok((schema, form::posted(&fleet_http_server::read_body(body).await?)))
}

async fn schema(visit: &Visit, documents: &dyn Documents) -> Result<Document, Error> {
    let schema = document::of_visit(visit, documents, DocumentKind::Schema).await?;
    if is_oversized(&schema.content) {
        let message = format!("cannot show the form: a name or keyword has more than {KEYWORD_BYTES_MAX} bytes");
        return Err(Error::new(ErrorKind::InvalidInput, message).with_next_step("Shorten it in the schema."));
    }
    Ok(schema)
}

fn fields(schema: &Value) -> Form<'_> {
    Form::new(schema, "data", "Value")
}

fn is_oversized(schema: &Value) -> bool {
    match schema {
        Value::String(text) => text.len() > KEYWORD_BYTES_MAX,
        Value::Array(items) => items.iter().any(is_oversized),
        Value::Object(members) => members.iter().any(|(key, value)| match key.as_str() {
            "enum" | "default" => value.to_string().len() > KEYWORD_BYTES_MAX,
            _ => key.len() > KEYWORD_BYTES_MAX || is_oversized(value),
        }),
        _ => false,
    }
}

/// Removes the lists of required members.
fn make_optional(schema: &mut Value) {
    match schema {
        Value::Array(items) => items.iter_mut().for_each(make_optional),
        Value::Object(members) => {
            members.retain(|key, value| key != "required" || !value.is_array());
            members.iter_mut().filter(|(key, _)| *key != "enum").for_each(|(_, value)| make_optional(value));
        }
        _ => {}
    }
}

fn show(visit: &Visit, schema: &Document, filled: &Filled, error: Option<&Error>) -> Page {
    let title = schema.content["title"].as_str().unwrap_or(&schema.id);
    let here = visit.here().without(SENT);
    let preview = here.pairs().iter().fold(Address::new("/ui/form/preview"), |to, (name, value)| to.and(name, value));
    let description = schema.content.text("description");
    let other = html! { a.button href=(visit.to("/ui/form")) { "Open another schema" } };
    let content = html! {
        (parts::heading(title, html! { span.quiet { "Form renderer" } }, other))
        @if let Some(error) = error { (notice::error(error, html! {})) }
        @if !visit.query(SENT).is_empty() { p.notice.completed role="status" { strong { "The form was submitted." } } }
        div.columns {
            section.sheet {
                form.fields method="post" action=(here) data-preview=(preview) aria-label="Form" {
                    (visit.token_field())
                    @if !description.is_empty() { p { (text::message(description)) } }
                    (fields(&schema.content).render("form", filled))
                    @if visit.may(&PUBLISH) {
                        div.buttons { button.main { "Submit" } }
                        p.hint { "Publishes the data as the event " code { (EVENT_TYPE) } ". This is final." }
                    } @else {
                        p.hint { "Your role may not submit forms." }
                    }
                }
            }
            section.sheet.scripted { h2 { "Data as JSON" } pre #preview {} }
        }
    };
    error.into_iter().fold(Page::new(title, content).with_script("demon.js"), Page::failing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn preview_accepts_missing_required_fields() {
        let mut schema = json!({ "required": ["a"], "properties": { "a": {}, "required": { "type": "integer" } } });
        let filled = form::posted(b"data/required=3");
        assert!(fields(&schema).read(&filled).is_err());
        make_optional(&mut schema);
        assert_eq!(fields(&schema).read(&filled).unwrap(), json!({ "required": 3 }));
    }

    #[test]
    fn huge_keywords_are_refused() {
        assert!(is_oversized(&json!({ "$defs": { "a": { "enum": vec![1; KEYWORD_BYTES_MAX] } } })));
        assert!(!is_oversized(&json!({ "$defs": { "a": { "enum": [1, 2] } } })));
    }
}
