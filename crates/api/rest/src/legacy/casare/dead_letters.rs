//! The dead letter queue: dead-lettered jobs that were not discarded. The id of an entry is that of its job.

use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;
use fleet_operations::retries;
use fleet_operations::retries::changes;
use serde_json::{Value, json};

use super::{native_workflow, workflow_id};
use crate::legacy::job::{WorkflowName, error_message};
use crate::legacy::request::{JOBS, Reply, Request, ok};

fn is_entry(job: &Job) -> bool {
    job.state == JobState::DeadLettered
        && job.resolution.as_ref().is_none_or(|resolution| resolution.kind != "discarded")
}

/// The ids of all entries, and of those without a decision.
async fn ids(request: &Request) -> Result<(Vec<String>, Vec<String>), Error> {
    let filter =
        json!({ "state": ["dead_lettered"], "workflow": request.optional("workflow_id")?.map(native_workflow) });
    let (mut all, mut pending) = (Vec::new(), Vec::new());
    let visit = |job: Job| {
        let id = || job.job_id.clone().unwrap_or_default();
        all.extend(is_entry(&job).then(id));
        pending.extend(job.resolution.is_none().then(id));
        true
    };
    if !request.scan(JOBS, filter, visit).await? {
        let error = Error::new(ErrorKind::FailedPrecondition, "cannot count the dead letters: there are too many");
        return Err(error.with_next_step("Set `workflow_id`, or run `fleetctl deadletter list`."));
    }
    Ok((all, pending))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let (limit, offset, (all, pending)) = (request.limit(50)?, request.offset()?, ids(&request).await?);
    let listed = if request.flag("pending_only")? == Some(false) { &all } else { &pending };
    let mut entries = Vec::new();
    // Lists of jobs have no errors.
    for id in listed.iter().skip(offset).take(limit) {
        entries.push(view(&request.job(id).await?));
    }
    ok(json!({ "entries": entries, "total": all.len(), "pending": pending.len(), "limit": limit, "offset": offset }))
}

pub(in crate::legacy) async fn count(request: Request) -> Reply {
    let (all, pending) = ids(&request).await?;
    let (total, pending, workflow) = (all.len(), pending.len(), &request.input["workflow_id"]);
    ok(json!({ "total": total, "pending": pending, "reprocessed": total - pending, "workflow_id": workflow }))
}

async fn named(request: &Request) -> Result<Job, Error> {
    let id = request.required("job")?;
    let missing = || Error::new(ErrorKind::NotFound, format!("job {id} is not in the dead letter queue"));
    Some(request.job(id).await?).filter(is_entry).ok_or_else(missing)
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(view(&named(&request).await?))
}

pub(in crate::legacy) async fn retry(request: Request) -> Reply {
    let job = named(&request).await?;
    if let Some(decision) = job.resolution.map(|resolution| resolution.kind) {
        let message = format!("cannot retry the dead letter: it was already {decision}");
        return Err(Error::new(ErrorKind::NotFound, message));
    }
    let new = request.run(retries::RETRY, json!({ "job": job.job_id })).await?;
    ok(json!({
        "dlq_entry_id": job.job_id,
        "new_job_id": new.job_id,
        "message": "The new job is queued.",
    }))
}

pub(in crate::legacy) async fn discard(request: Request) -> Reply {
    let job = named(&request).await?;
    let result = request.run(changes::CHANGE, json!({ "action": "discard", "jobs": [job.job_id] })).await?;
    if result.changed == 0 {
        let reason = result.errors.first().map_or("it already has a decision", String::as_str);
        return Err(Error::new(ErrorKind::FailedPrecondition, format!("cannot discard the dead letter: {reason}")));
    }
    ok(json!({ "dlq_entry_id": job.job_id, "deleted": true, "message": "The dead letter is discarded." }))
}

fn view(job: &Job) -> Value {
    json!({
        "id": job.job_id,
        "original_job_id": job.job_id,
        "workflow_id": workflow_id(&job.workflow),
        "workflow_name": WorkflowName::parse(&job.workflow).name,
        "error_message": error_message(job),
        "error_details": job.error,
        "retry_count": job.failures,
        "first_failed_at": job.failed_attempts.first().map_or(&job.ended_at, |attempt| &attempt.at),
        "last_failed_at": job.ended_at,
        "created_at": job.ended_at,
        "reprocessed_at": job.resolution.as_ref().map(|resolution| &resolution.at),
        "reprocessed_by": job.resolution.as_ref().map(|resolution| &resolution.by),
    })
}
