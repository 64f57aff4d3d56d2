//! Responses in JSON, with one form for errors.

use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use fleet_core::{Error, ErrorKind};
use fleet_protocol::status::http_status;
use serde_json::Value;

use crate::body::TooLarge;

/// A response with `document` as JSON.
pub fn json(code: StatusCode, document: &impl serde::Serialize) -> Response {
    match serde_json::to_vec(document) {
        Ok(body) => (code, [(header::CONTENT_TYPE, "application/json")], body).into_response(),
        Err(_) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

/// The response for `error`: the status that belongs to its kind, and when to try again where that may help.
pub fn failed(error: &Error) -> Response {
    with_retry_after(json(status(error), &body_of(&error.message, error.next_step.as_deref())), error)
}

/// `response` with the time after which to try again, where that may help.
pub(super) fn with_retry_after(mut response: Response, error: &Error) -> Response {
    if matches!(error.kind, ErrorKind::Unavailable | ErrorKind::NotLeader | ErrorKind::ResourceExhausted) {
        let seconds = error.retry_after.map_or(1, |delay| delay.as_secs().max(1));
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
    }
    response
}

pub(super) fn status(error: &Error) -> StatusCode {
    if std::error::Error::source(error).is_some_and(|source| source.is::<TooLarge>()) {
        return StatusCode::PAYLOAD_TOO_LARGE;
    }
    StatusCode::from_u16(http_status(error.kind)).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR)
}

/// The body of an error.
pub(super) fn body_of(message: &str, next_step: Option<&str>) -> Value {
    serde_json::json!({ "error": message, "nextStep": next_step })
}
