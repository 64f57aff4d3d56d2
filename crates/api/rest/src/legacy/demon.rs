//! The API of Demon. A run is a job, a ritual is the name of a workflow, and a tenant or app is its namespace.

pub(super) mod approvals;
pub(super) mod contracts;
pub(super) mod graphs;
pub(super) mod rituals;
pub(super) mod runs;
pub(super) mod streams;
mod timeline;

use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use fleet_contracts::graph::Code;
use fleet_core::{Error, ErrorKind};
use fleet_operations::approvals::views::Approval;
use fleet_operations::jobs::views::Job;
use serde_json::json;

use super::job::{ACTIVE, PENDING, Statuses, WorkflowName};
use super::request::{List, Reply, Request};

const VERSION_HEADER: &str = "x-demon-api-version";
const VERSION: &str = "v1";

const STATUSES: Statuses = Statuses(&[
    ("Pending", PENDING),
    ("Running", ACTIVE),
    ("Completed", &["completed"]),
    ("Failed", &["failed", "timed_out", "dead_lettered"]),
    ("Canceled", &["cancelled"]),
    ("awaiting_approval", &["awaiting_approval"]),
]);

/// The refusal of a request for another version of the API.
pub(super) fn other_version(headers: &HeaderMap) -> Option<Response> {
    let requested = headers.get(VERSION_HEADER).filter(|version| *version != VERSION)?.to_str().ok();
    let body =
        json!({ "error": "unsupported API version", "requested_version": requested, "supported_versions": [VERSION] });
    Some(fleet_http_server::json(StatusCode::NOT_ACCEPTABLE, &body))
}

/// The response with the version of the API.
pub(super) fn finish(reply: Reply) -> Response {
    let mut response = reply.unwrap_or_else(|mut error| {
        let leader = error.leader_hint.as_ref().map(|leader| format!("Send the request to the leader, {leader}."));
        error.next_step = error.next_step.take().or(leader);
        fleet_http_server::failed(&error)
    });
    response.headers_mut().insert(VERSION_HEADER, HeaderValue::from_static(VERSION));
    response
}

/// The same for the routes of graphs, whose errors have a code.
pub(super) fn finish_with_code(reply: Reply) -> Response {
    finish(reply.or_else(|error| {
        let (code, message) = Code::split(&error);
        let body = json!({ "error": message, "code": code, "next_step": error.next_step });
        Ok(fleet_http_server::json(fleet_http_server::failed(&error).status(), &body))
    }))
}

/// Whether the job belongs to the tenant or app of the request.
fn is_in_namespace(request: &Request, job: &Job) -> bool {
    let namespace = WorkflowName::parse(&job.workflow).namespace;
    request.selects(&json!({ "tenant": namespace, "app": namespace }), &["tenant", "app"])
}

/// The job in the path, if it belongs to the tenant, app and ritual of the request.
async fn named_job(request: &Request) -> Result<Job, Error> {
    let missing = || Error::new(ErrorKind::NotFound, "Run not found");
    let job = request.job(request.required("job")?).await.map_err(|error| match error.kind {
        // Every text is a valid id in the original.
        ErrorKind::NotFound | ErrorKind::InvalidInput => missing(),
        _ => error,
    })?;
    let is_ritual = request.optional("ritual")?.is_none_or(|ritual| ritual == WorkflowName::parse(&job.workflow).name);
    if is_ritual && is_in_namespace(request, &job) { Ok(job) } else { Err(missing()) }
}

/// The open and decided approvals of the job, oldest first.
async fn approvals_of(request: &Request, job: &Job) -> Result<Vec<Approval>, Error> {
    let list = List(fleet_operations::approvals::LIST, |page| (page.approvals, page.next));
    request.find(list, json!({ "job": job.job_id }), usize::MAX, Some).await
}
