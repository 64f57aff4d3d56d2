//! Changes as server-sent events: those of one job, and those of all objects.

use std::convert::Infallible;
use std::future::ready;

use axum::body::Body;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use fleet_core::Error;
use fleet_http_server::feed::{Feed, Kind};
use fleet_operations::jobs::views::{Job, Task};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::StreamExt;
use schemars::JsonSchema;
use serde::Deserialize;

use fleet_operations::Calls;
use fleet_operations::input::Text;

/// The path of the changes of a job.
pub(crate) const JOB_PATH: &str = "/jobs/{job}/live";
/// The header with the id of the last event that the client has received.
const LAST_EVENT_ID: &str = "last-event-id";
/// The id of the event about the end of a job.
const ENDED: &str = "ended";

/// The parameters.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct Which {
    /// Id of the job, or a unique prefix.
    job: String,
    /// Site that has the job. The default is the site of the called node.
    #[serde(default)]
    site: Text,
}

/// Every change of a job and its tasks, beginning with the current state. Browsers connect again after the last event; the
/// response to that is empty, so that they stop.
pub(crate) async fn job(calls: Calls, which: Which, headers: &HeaderMap) -> Result<Response, Error> {
    if headers.get(LAST_EVENT_ID).is_some_and(|id| id == ENDED) {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let calls = if which.site.0.is_empty() { calls } else { calls.at_site(&which.site.0)? };
    let changes = calls.fleet(FleetClient::watch_job, v1::WatchJobRequest { job: which.job, tasks: true }).await?;
    let changes = changes.take_until(calls.refused(Method::FleetWatchJob));
    // After an error, the client connects again.
    let events = changes.scan((), |(), change| ready(change.ok().and_then(|change| event(&change).ok())));
    Ok(Sse::new(events.map(Ok::<_, Infallible>)).keep_alive(KeepAlive::default()).into_response())
}

/// The event about a change of a job or of its tasks.
fn event(change: &v1::JobChange) -> serde_json::Result<Event> {
    let Some(job) = &change.job else {
        let tasks: Vec<Task> = change.tasks.iter().map(Task::from).collect();
        return Ok(Event::default().event("tasks").data(serde_json::to_string(&tasks)?));
    };
    let event = Event::default().event("job").data(serde_json::to_string(&Job::with_tasks(job, &change.tasks))?);
    Ok(if job.ended_ms > 0 { event.id(ENDED) } else { event })
}

/// The path of the changes of all objects.
pub(crate) const ALL_PATH: &str = "/live";

/// The parameters.
#[derive(Debug, Deserialize, JsonSchema)]
pub(crate) struct Selection {
    /// Only changes of these objects. The default is all that the caller may read.
    #[serde(default)]
    kind: Vec<Kind>,
}

/// The changes of all selected objects: those after the header `Last-Event-ID`, or from now on.
pub(crate) fn all(feed: &Feed, calls: &Calls, selection: Selection, headers: &HeaderMap) -> Result<Response, Error> {
    let kinds = if selection.kind.is_empty() {
        let may_read = |kind: &Kind| calls.check(method(*kind)).is_ok();
        Kind::ALL.into_iter().filter(may_read).collect()
    } else {
        selection.kind.iter().try_for_each(|kind| calls.check(method(*kind)))?;
        selection.kind
    };
    if kinds.is_empty() {
        calls.check(Method::FleetListJobs)?;
    }
    let last = headers.get(LAST_EVENT_ID).and_then(|id| id.to_str().ok()?.parse().ok());
    let refused = calls.refused(kinds.first().copied().map_or(Method::FleetListJobs, method));
    let events = feed.follow(kinds, calls.scope(), last).take_until(refused).map(Ok::<_, Infallible>);
    let headers = [(header::CONTENT_TYPE, "text/event-stream"), (header::CACHE_CONTROL, "no-cache")];
    Ok((headers, Body::from_stream(events)).into_response())
}

/// The method that returns the same objects.
pub(crate) fn method(kind: Kind) -> Method {
    match kind {
        Kind::Job => Method::FleetListJobs,
        Kind::Node => Method::FleetListNodes,
        Kind::Approval => Method::FleetListApprovals,
        Kind::Alert => Method::FleetListEvents,
    }
}
