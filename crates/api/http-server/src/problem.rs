//! Errors as problem details (RFC 9457).

use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use fleet_core::Error;
use serde_json::json;

use super::response::{status, with_retry_after};

/// The media type of problem details.
pub const PROBLEM_JSON: &str = "application/problem+json";

/// The response for `error`, with the time after which to try again where that may help.
pub fn problem(error: &Error) -> Response {
    with_status(status(error), error)
}

/// The same with another status.
pub fn with_status(status: StatusCode, error: &Error) -> Response {
    let leader = error.leader_hint.as_ref().map(|leader| format!("Send the request to the leader, {leader}."));
    let next_step = error.next_step.clone().or(leader);
    let body = json!({
        "type": "about:blank",
        "title": status.canonical_reason(),
        "status": status.as_u16(),
        "detail": error.message,
        "kind": error.kind.as_str(),
        "nextStep": next_step,
        "leader": error.leader_hint,
        "jobId": error.job.as_ref().map(ToString::to_string),
    });
    with_retry_after((status, [(header::CONTENT_TYPE, PROBLEM_JSON)], body.to_string()).into_response(), error)
}
