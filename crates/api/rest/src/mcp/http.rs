//! The protocol over HTTP: one message per request, and no connection state.

use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fleet_core::{Error, ErrorKind};
use serde_json::Value;

use super::{Assistant, Reply, message};
use fleet_operations::Calls;
use fleet_operations::input::Parameter;

/// The path for assistants.
pub(crate) const PATH: &str = "/mcp";
/// The parameter with actions that the user allows; repeated, or separated by commas.
const ALLOW: &str = "allow";

/// The response to the message in `body`.
///
/// # Errors
/// As [`Assistant::new`].
pub(crate) async fn answer(
    calls: Calls,
    query: &[Parameter],
    headers: &HeaderMap,
    body: &Bytes,
) -> Result<Response, Error> {
    if let Some((name, _)) = query.iter().find(|(name, _)| name != ALLOW) {
        let error = Error::new(ErrorKind::InvalidInput, format!("there is no parameter `{name}`"));
        return Err(error.with_next_step("The only parameter is `allow`."));
    }
    let allow = query.iter().filter(|(name, _)| name == ALLOW).flat_map(|(_, actions)| actions.split(','));
    let allow: Vec<String> = allow.map(str::to_owned).filter(|action| !action.is_empty()).collect();
    let assistant = Assistant::new(calls, &allow)?;
    let reply = match refused(headers, body) {
        Some(refusal) => Some(refusal),
        None => assistant.reply(body).await,
    };
    Ok(match reply {
        None => StatusCode::ACCEPTED.into_response(),
        Some(Reply { text, status }) => {
            let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            (status, [(header::CONTENT_TYPE, "application/json")], text).into_response()
        }
    })
}

/// The refusal of a message whose headers are wrong.
fn refused(headers: &HeaderMap, body: &[u8]) -> Option<Reply> {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok());
    if let Some(Err(refusal)) = text("mcp-protocol-version").map(message::check_version) {
        return Some(refusal.reply(&Value::Null, true));
    }
    let request = message::parse(body).ok()??;
    request.check_headers(text).err().map(|refusal| refusal.reply(&request.id, true))
}
