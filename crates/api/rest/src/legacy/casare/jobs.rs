//! Jobs and their leases. A robot of CasareRPA that claims jobs is a worker outside the fleet.

use fleet_core::Error;
use fleet_operations::accounts::users;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;
use fleet_operations::queues::leases;
use fleet_operations::queues::leases::views::Lease;
use fleet_operations::{jobs, retries};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::{ControlLeaseRequest, LeaseAction};
use serde_json::{Value, json};

use super::{STATUSES, now};
use crate::legacy::job::has_ended;
use crate::legacy::request::{Reply, Request, invalid, ok};

/// The shortest extension. A report of progress is not meant to extend the lease.
const PROGRESS_LEASE_MS: u64 = 1_000;

/// The name of the worker. The original takes it from the API key.
async fn worker(request: &Request) -> Result<String, Error> {
    match request.optional("robot_id")? {
        Some(robot) => Ok(robot.to_owned()),
        None => Ok(request.run(users::WHOAMI, json!({})).await?.name),
    }
}

fn lease_ms(request: &Request, name: &str) -> Result<u64, Error> {
    Ok(request.number(name, 5..=3600)?.unwrap_or(30) as u64 * 1000)
}

pub(in crate::legacy) async fn claim(request: Request) -> Reply {
    let environment = request.optional("environment")?.unwrap_or("default");
    let (lease_ms, worker) = (lease_ms(&request, "visibility_timeout_seconds")?, worker(&request).await?);
    let input =
        json!({ "worker": worker, "tags": [environment], "leaseMs": lease_ms, "queue": request.optional("queue")? });
    let claim = request.run(leases::CLAIM, input).await?;
    let Some(Lease { job_id: Some(id), fence, .. }) = claim.lease else { return ok(Value::Null) };
    // The worker holds the lease now, so it gets the job even if the details cannot be read.
    let may_read = request.calls.check(Method::FleetGetJob).is_ok();
    let job = if may_read { request.job_message(&id).await.ok() } else { None };
    let document = &claim.definition["document"];
    let workflow_id =
        ["namespace", "name", "version"].map(|part| document[part].as_str().unwrap_or_default()).join(":");
    ok(json!({
        "job_id": id,
        "workflow_id": workflow_id,
        "workflow_name": document["name"],
        "workflow_json": claim.definition.to_string(),
        "priority": job.as_ref().map(|job| job.priority),
        "environment": environment,
        "variables": claim.input,
        "created_at": job.as_ref().and_then(|job| Job::from(job).created_at),
        "claimed_at": now().to_string(),
        "retry_count": job.as_ref().map(|job| Job::from(job).failures),
        "max_retries": null,
        "fence": fence,
    }))
}

/// Changes the lease. The native operations cannot do this without a fence.
async fn control(request: &Request, action: LeaseAction, details: ControlLeaseRequest) -> Result<Lease, Error> {
    let message = ControlLeaseRequest {
        job: request.required("job")?.to_owned(),
        fence: request.optional("fence")?.unwrap_or_default().to_owned(),
        worker: worker(request).await?,
        action: action.into(),
        ..details
    };
    Ok(Lease::from(&Box::pin(request.calls.fleet(FleetClient::control_lease, message)).await?))
}

pub(in crate::legacy) async fn complete(request: Request) -> Reply {
    let output = request.input.get("result").map(|result| result.to_string().into_bytes()).unwrap_or_default();
    let lease = control(&request, LeaseAction::Complete, ControlLeaseRequest { output, ..Default::default() }).await?;
    ok(json!({ "job_id": lease.job_id, "completed": true }))
}

pub(in crate::legacy) async fn fail(request: Request) -> Reply {
    let note = request.required("error_message")?.to_owned();
    let lease = control(&request, LeaseAction::Fail, ControlLeaseRequest { note, ..Default::default() }).await?;
    // A job that waits for its next attempt has no robot.
    let status = if lease.state == JobState::Waiting { "pending" } else { STATUSES.of(&lease.state) };
    ok(json!({ "job_id": lease.job_id, "status": status }))
}

pub(in crate::legacy) async fn release(request: Request) -> Reply {
    let lease = control(&request, LeaseAction::Release, ControlLeaseRequest::default()).await?;
    ok(json!({ "job_id": lease.job_id, "released": true }))
}

pub(in crate::legacy) async fn extend(request: Request) -> Reply {
    let lease_ms = Some(lease_ms(&request, "extension_seconds")?);
    let lease = control(&request, LeaseAction::Extend, ControlLeaseRequest { lease_ms, ..Default::default() }).await?;
    ok(json!({ "job_id": lease.job_id, "extended": true }))
}

pub(in crate::legacy) async fn progress(request: Request) -> Reply {
    let percent = request.number("progress", 0..=100)?.ok_or_else(|| invalid("progress: it is required"))?;
    let (step, message) = (request.optional("current_node")?, request.optional("message")?);
    let note = step.into_iter().chain(message).fold(format!("{percent} %"), |note, part| format!("{note}, {part}"));
    let details = ControlLeaseRequest { note, lease_ms: Some(PROGRESS_LEASE_MS), ..Default::default() };
    let lease = control(&request, LeaseAction::Extend, details).await?;
    ok(json!({ "job_id": lease.job_id, "progress": percent, "current_node": step }))
}

pub(in crate::legacy) async fn cancel(request: Request) -> Reply {
    let job = request.job(request.required("job")?).await?;
    let is_open = !has_ended(&job);
    if is_open {
        request.run(jobs::CANCEL, json!({ "job": job.job_id })).await?;
    }
    let message = if is_open { "The job is cancelled." } else { "The job has already ended." };
    let previous = STATUSES.of(&job.state);
    ok(json!({ "job_id": job.job_id, "cancelled": is_open, "previous_status": previous, "message": message }))
}

pub(in crate::legacy) async fn retry(request: Request) -> Reply {
    let job = request.job(request.required("job")?).await?;
    let id = job.job_id.unwrap_or_default();
    let new = request.run(retries::RETRY, json!({ "job": id })).await?;
    ok(json!({
        "original_job_id": id,
        "new_job_id": new.job_id,
        "message": "The new job is queued.",
    }))
}
