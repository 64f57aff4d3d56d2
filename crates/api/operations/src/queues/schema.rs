//! The schema of a queue's items, for callers who may add items but may not read the queue or its workflow.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use serde_json::Value;

use crate::calls::Calls;

/// Why a caller cannot have the schema of the items. Each cause has the message of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoItemSchema {
    /// The caller lacks the right, or the node does not offer it.
    #[error("{0}")]
    Refused(String),
    /// The node cannot take it from the workflow.
    #[error("{0}")]
    Unreadable(String),
}

/// The message, for callers that only show it.
impl From<NoItemSchema> for String {
    fn from(error: NoItemSchema) -> Self {
        error.to_string()
    }
}

/// The input schema of the workflow of `queue`, if that has one, or the reason why the caller cannot have it.
///
/// # Errors
/// If the site does not respond, or has no such queue or workflow.
pub async fn item_schema(calls: Calls, queue: String) -> Result<Result<Option<Value>, NoItemSchema>, Error> {
    let schema = match calls.fleet(FleetClient::get_item_schema, v1::GetItemSchemaRequest { queue }).await {
        Err(error) if matches!(error.kind, ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {
            return Ok(Err(NoItemSchema::Refused(error.message)));
        }
        schema => schema?,
    };
    if !schema.problem.is_empty() {
        return Ok(Err(NoItemSchema::Unreadable(schema.problem)));
    }
    if schema.document.is_empty() {
        return Ok(Ok(None));
    }

    let damaged = |source| Error::new(ErrorKind::Internal, "read the schema of a queue's items").with_source(source);
    Ok(Ok(Some(serde_json::from_slice(&schema.document).map_err(damaged)?)))
}
