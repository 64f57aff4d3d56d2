//! The API of CasareRPA: its statuses, ids and errors.

pub(super) mod auth;
pub(super) mod dead_letters;
pub(super) mod jobs;
pub(super) mod keys;
pub(super) mod metrics;
pub(super) mod robots;
pub(super) mod schedules;
pub(super) mod workflows;

use axum::http::StatusCode;
use axum::response::Response;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use jiff::Timestamp;
use serde_json::json;

use super::job::{ACTIVE, PENDING, Statuses};

const STATUSES: Statuses = Statuses(&[
    ("pending", PENDING),
    ("queued", PENDING),
    ("running", ACTIVE),
    ("claimed", ACTIVE),
    ("completed", &["completed"]),
    ("failed", &["failed", "dead_lettered"]),
    ("cancelled", &["cancelled"]),
    ("timeout", &["timed_out"]),
]);

/// The error envelope. Many original routes return only `detail`, so it has this member too.
pub(super) fn failed(error: &Error) -> Response {
    let code = match error.kind {
        ErrorKind::InvalidInput => "VALIDATION_ERROR",
        ErrorKind::Unsupported => "INVALID_INPUT",
        ErrorKind::NotFound => "RESOURCE_NOT_FOUND",
        ErrorKind::Conflict => "RESOURCE_CONFLICT",
        ErrorKind::FailedPrecondition => "INVALID_STATE_TRANSITION",
        ErrorKind::Unauthenticated => "AUTH_INVALID_CREDENTIALS",
        ErrorKind::PermissionDenied => "AUTH_INSUFFICIENT_PERMISSIONS",
        ErrorKind::ResourceExhausted => "RATE_LIMIT_EXCEEDED",
        ErrorKind::NotLeader | ErrorKind::Unavailable | ErrorKind::DeadlineExceeded => "SERVICE_UNAVAILABLE",
        ErrorKind::Internal => "INTERNAL_ERROR",
    };
    let details = json!({ "next_step": error.next_step, "leader": error.leader_hint });
    let body = json!({
        "success": false,
        "data": null,
        "error": { "code": code, "message": error.message, "details": details, "field": null },
        "meta": { "request_id": null, "timestamp": now().to_string() },
        "detail": error.message,
    });
    let mut response = fleet_http_server::failed(error).map(|_| body.to_string().into());
    if error.kind == ErrorKind::InvalidInput && response.status() == StatusCode::BAD_REQUEST {
        *response.status_mut() = StatusCode::UNPROCESSABLE_ENTITY;
    }
    response
}

fn now() -> Timestamp {
    i64::try_from(SystemClock.now().0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default()
}

/// The id of a native workflow. It has no `/`, because clients put it into paths without encoding it.
fn workflow_id(workflow: &str) -> String {
    workflow.replace('/', ":")
}

/// The native name for such an id.
fn native_workflow(id: &str) -> String {
    if id.contains('/') { id.to_owned() } else { id.replacen(':', "/", 1) }
}
