//! Translates HTTP requests into the messages of sessions. The key is checked before a body is read.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fleet_tool_server::protocol::{self, REQUEST_BYTES_MAX};
use serde_json::Value;
use tokio::task::JoinError;

use super::access::Access;
use super::sessions::Sessions;
use crate::Offer;

const SESSION: &str = "mcp-session-id";
const BODY_LIMIT: Duration = Duration::from_secs(120);

pub(super) struct Service {
    pub(super) access: Access,
    pub(super) servers: Vec<&'static Offer>,
    pub(super) sessions: Sessions,
}

/// The status and the reason of a rejected request.
struct Rejection(StatusCode, String);

fn reject(status: StatusCode, reason: impl Into<String>) -> Rejection {
    Rejection(status, reason.into())
}

impl IntoResponse for Rejection {
    fn into_response(self) -> Response {
        let mut response = json(self.0, protocol::error(&Value::Null, -32600, &self.1).to_string().into());
        match self.0 {
            StatusCode::UNAUTHORIZED => {
                response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))
            }
            StatusCode::METHOD_NOT_ALLOWED => {
                response.headers_mut().insert(header::ALLOW, HeaderValue::from_static("POST, DELETE"))
            }
            _ => None,
        };
        response
    }
}

pub(super) fn router(service: Arc<Service>) -> Router {
    Router::new().fallback(handle).with_state(service)
}

async fn handle(State(service): State<Arc<Service>>, request: Request) -> Result<Response, Rejection> {
    let (head, body) = request.into_parts();
    service.access.check(&head.headers).map_err(|(status, reason)| reject(status, reason))?;
    let name = head.uri.path().trim_matches('/');
    let server = *service.servers.iter().find(|server| server.name == name).ok_or_else(|| {
        let paths: Vec<_> = service.servers.iter().map(|server| format!("/{}", server.name)).collect();
        reject(StatusCode::NOT_FOUND, format!("there is no such server; use one of {}", paths.join(", ")))
    })?;
    let id = head.headers.get(SESSION).map(|id| id.to_str().unwrap_or_default());
    let unknown = || reject(StatusCode::NOT_FOUND, "the session has ended; start another with `initialize`");
    let missing = || reject(StatusCode::BAD_REQUEST, "send `initialize` first, and then its `Mcp-Session-Id`");
    // The text of a panic may have the data of a call, so only the server's own output has it.
    let crashed = |_: JoinError| {
        reject(StatusCode::INTERNAL_SERVER_ERROR, "the session has crashed; see the output of `fleet-tools`")
    };
    if head.method == Method::DELETE {
        service.sessions.end(server.name, id.ok_or_else(missing)?).await.ok_or_else(unknown)?.map_err(crashed)?;
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    if head.method != Method::POST {
        return Err(reject(StatusCode::METHOD_NOT_ALLOWED, "use POST; this server has no event stream"));
    }
    let bytes = read(&head.headers, body).await?;
    let message: Value = serde_json::from_slice(&bytes)
        .map_err(|error| reject(StatusCode::BAD_REQUEST, format!("the message is not JSON: {error}")))?;
    if !message.is_object() {
        return Err(reject(StatusCode::BAD_REQUEST, "a message must be a JSON object"));
    }
    let id = match id {
        _ if message["method"] == "initialize" && message.get("id").is_some() => {
            service.sessions.start(server).ok_or_else(|| {
                reject(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "all sessions are in use; try again later, or raise `--max-sessions`",
                )
            })?
        }
        id => id.ok_or_else(missing)?.to_owned(),
    };
    Ok(
        match service.sessions.respond(server.name, &id, message, bytes).await.ok_or_else(unknown)?.map_err(crashed)? {
            Some(response) => ([(SESSION, id)], json(StatusCode::OK, response.into())).into_response(),
            None => StatusCode::ACCEPTED.into_response(),
        },
    )
}

async fn read(headers: &HeaderMap, body: Body) -> Result<Bytes, Rejection> {
    let too_large =
        || reject(StatusCode::PAYLOAD_TOO_LARGE, format!("a message must not exceed {REQUEST_BYTES_MAX} bytes"));
    let length = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if length.is_some_and(|length| length > REQUEST_BYTES_MAX) {
        return Err(too_large());
    }
    let read = tokio::time::timeout(BODY_LIMIT, axum::body::to_bytes(body, REQUEST_BYTES_MAX)).await;
    read.map_err(|_| reject(StatusCode::REQUEST_TIMEOUT, "the message has not arrived in time"))?
        .map_err(|_| too_large())
}

fn json(status: StatusCode, body: Body) -> Response {
    (status, [(header::CONTENT_TYPE, "application/json")], body).into_response()
}
