//! Submitted forms. Each becomes an event, which the site stores and which jobs can listen for.

use axum::Extension;
use axum::body::Body;
use axum::response::Response;
use fleet_contracts::cloud::FormData;
use fleet_core::{Error, ErrorKind};
use fleet_operations::events::views::PublishedEvent;
use fleet_operations::events::{PUBLISH, Publication};
use serde_json::{Map, Value, json};

use super::document::{self, READ_RIGHT};
use super::{DocumentKind, Documents, Port};
use crate::fields::Fields;
use crate::parts::form::validate;
use crate::visit::Visit;

pub(super) const EVENT_TYPE: &str = "form.submitted";

pub(super) async fn submit(Extension(documents): Port, visit: Visit, body: Body) -> Response {
    let submitted = async {
        visit.check(&PUBLISH)?;
        let payload: Value = serde_json::from_slice(&fleet_http_server::read_body(body).await?).unwrap_or_default();
        let (Some(id), Some(data)) = (payload["schemaId"].as_str(), payload.get("data")) else {
            return Err(Error::new(
                ErrorKind::InvalidInput,
                "the body must be a JSON object with `schemaId` and `data`",
            ));
        };
        let schema = match document::parameters(DocumentKind::Schema).map(|name| payload.text(name)) {
            ["", ""] => local_schema(&visit, &*documents, id).await?,
            names => {
                visit.check(READ_RIGHT)?;
                Some(document::load(&visit, &*documents, DocumentKind::Schema, names).await?.content)
            }
        };
        let is_validated = schema.is_some();
        let event = publish(&visit, id, schema, data.clone()).await?;
        Ok(json!({ "status": "received", "data": payload, "validated": is_validated, "eventId": event.id }))
    };
    super::reply(submitted.await)
}

/// The local schema with this name or `$id`. An id is never downloaded: it need not be the address of its schema.
async fn local_schema(visit: &Visit, documents: &dyn Documents, id: &str) -> Result<Option<Value>, Error> {
    let load = async |name: &str| document::load(visit, documents, DocumentKind::Schema, [name, ""]).await;
    match load(id).await {
        Ok(schema) => return Ok(Some(schema.content)),
        Err(error) if error.kind == ErrorKind::NotFound => {}
        // A broken schema must not turn the validation off.
        Err(error) => return Err(error),
    }
    for name in document::local_names(documents, DocumentKind::Schema).await? {
        match load(&name).await {
            Ok(schema) if schema.id == id => return Ok(Some(schema.content)),
            // The node is busy, and this may be the schema.
            Err(error) if error.kind.is_retryable() => return Err(error),
            Ok(_) | Err(_) => {}
        }
    }
    Ok(None)
}

/// Checks `data` if there is a schema, and publishes it.
pub(super) async fn publish(
    visit: &Visit,
    id: &str,
    schema: Option<Value>,
    data: Value,
) -> Result<PublishedEvent, Error> {
    visit.check(&PUBLISH)?;
    let content = json!(FormData { schema_id: id, validated: schema.is_some(), data: &data });
    if let Some(schema) = schema {
        validate(schema, data).await?;
    }
    let members = [("type", EVENT_TYPE.into()), ("source", "/ui/form".into()), ("data", content)];
    visit
        .call(PUBLISH, Publication { event: Map::from_iter(members.map(|(name, value)| (name.to_owned(), value))) })
        .await
}
