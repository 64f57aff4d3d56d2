//! Server-sent events of a run. A stream ends with the run, after an error, or when its caller is revoked.

use std::convert::Infallible;
use std::future::ready;

use axum::http::StatusCode;
use axum::response::IntoResponse;
use axum::response::sse::{Event, KeepAlive, Sse};
use fleet_contracts::runs::RunEvent;
use fleet_core::Error;
use fleet_operations::jobs::views::{Job, Task};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::StreamExt;
use futures_util::stream::{self, BoxStream};
use serde_json::json;

use super::rituals::envelope;
use super::timeline::{Timeline, end};
use super::{STATUSES, approvals_of, named_job};
use crate::legacy::request::{Reply, Request};

/// The id of the last event. Browsers connect again with it, and stop after an empty response.
const ENDED: &str = "ended";

/// The stream of the operator API: `init`, and `append` for each event from the start of the run.
pub(in crate::legacy) async fn events(request: Request) -> Reply {
    let job = named_job(&request).await?;
    if request.headers.get("last-event-id").is_some_and(|id| id == ENDED) {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    request.calls.admit(Method::FleetListApprovals)?;
    let notice =
        |name: &str| Event::default().event(name).data(json!({ "type": name, "runId": job.job_id }).to_string());
    let (init, heartbeat) = (notice("init"), notice("heartbeat"));
    let changes = watch(&request, &job, true).await?;
    let appended = stream::unfold(Follower { request, job, changes, timeline: Timeline::default() }, Follower::next);
    respond(stream::once(ready(vec![init])).chain(appended).boxed(), KeepAlive::new().event(heartbeat))
}

/// Turns the changes of a job into events.
struct Follower {
    request: Request,
    job: Job,
    changes: BoxStream<'static, v1::JobChange>,
    timeline: Timeline,
}

impl Follower {
    async fn next(mut self) -> Option<(Vec<Event>, Self)> {
        let change = self.changes.next().await?;
        let approvals = approvals_of(&self.request, &self.job).await.ok()?;
        let tasks: Vec<Task> = change.tasks.iter().map(Task::from).collect();
        let append = |event: RunEvent| {
            let data = json!({ "type": "event", "runId": event.run_id, "event": event });
            Event::default().event("append").data(data.to_string())
        };
        let mut events: Vec<Event> =
            self.timeline.advance(&self.job, &tasks, &approvals).into_iter().map(append).collect();
        events.extend(change.job.and_then(|job| end(&Job::from(&job))).map(|event| append(event).id(ENDED)));
        Some((events, self))
    }
}

/// The stream of the runtime API: the status after each change, and then the result.
pub(in crate::legacy) async fn statuses(request: Request) -> Reply {
    let changes = watch(&request, &named_job(&request).await?, false).await?;
    let events = changes.map(|change| {
        let Some(job) = change.job.map(|job| Job::from(&job)) else { return Vec::new() };
        let status = json!({ "type": "status", "runId": job.job_id, "status": STATUSES.of(&job.state) });
        let result =
            envelope(&job).map(|result| json!({ "type": "envelope", "runId": job.job_id, "envelope": result }));
        [status].into_iter().chain(result).map(|data| Event::default().data(data.to_string())).collect()
    });
    respond(events.boxed(), KeepAlive::new())
}

async fn watch(request: &Request, job: &Job, tasks: bool) -> Result<BoxStream<'static, v1::JobChange>, Error> {
    let message = v1::WatchJobRequest { job: job.job_id.clone().unwrap_or_default(), tasks };
    let changes = request.calls.fleet(FleetClient::watch_job, message).await?;
    Ok(changes
        .take_until(request.calls.refused(Method::FleetWatchJob))
        .scan((), |(), change| ready(change.ok()))
        .boxed())
}

fn respond(events: BoxStream<'static, Vec<Event>>, keep_alive: KeepAlive) -> Reply {
    Ok(Sse::new(events.flat_map(stream::iter).map(Ok::<_, Infallible>)).keep_alive(keep_alive).into_response())
}
