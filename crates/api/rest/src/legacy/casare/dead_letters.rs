//! The dead letter queue: dead-lettered jobs that were not discarded. The id of an entry is that of its job.

use fleet_core::{Error, ErrorKind};
use serde_json::{Value, json};

use super::{native_workflow, workflow_id};
use crate::legacy::job::{WorkflowName, error_message};
use crate::legacy::request::{Reply, Request, items, ok, text};

fn is_entry(job: &Value) -> bool {
    job["state"] == "dead_lettered" && job["resolution"]["kind"] != "discarded"
}

/// The ids of all entries, and of those without a decision.
async fn ids(request: &Request) -> Result<(Vec<String>, Vec<String>), Error> {
    let filter =
        json!({ "state": ["dead_lettered"], "workflow": request.optional("workflow_id")?.map(native_workflow) });
    let (mut all, mut pending) = (Vec::new(), Vec::new());
    let mut visit = |job: &Value| {
        let id = || text(&job["jobId"]).to_owned();
        all.extend(is_entry(job).then(id));
        pending.extend(job["resolution"].is_null().then(id));
        true
    };
    if !request.scan("job", filter, &mut visit).await? {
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

async fn named(request: &Request) -> Result<Value, Error> {
    let id = request.required("job")?;
    let missing = || Error::new(ErrorKind::NotFound, format!("job {id} is not in the dead letter queue"));
    Some(request.job(id).await?).filter(is_entry).ok_or_else(missing)
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(view(&named(&request).await?))
}

pub(in crate::legacy) async fn retry(request: Request) -> Reply {
    let job = named(&request).await?;
    if let Some(decision) = job["resolution"]["kind"].as_str() {
        return Err(Error::new(
            ErrorKind::NotFound,
            format!("cannot retry the dead letter: it was already {decision}"),
        ));
    }
    let new = request.run("job retry", json!({ "job": job["jobId"], "from": "failed-task" })).await?;
    ok(json!({ "dlq_entry_id": job["jobId"], "new_job_id": new["jobId"], "message": "The new job is queued." }))
}

pub(in crate::legacy) async fn discard(request: Request) -> Reply {
    let job = named(&request).await?;
    let result = request.run("job change", json!({ "action": "discard", "jobs": [job["jobId"]] })).await?;
    if result["changed"] == 0 {
        let reason = result["errors"][0].as_str().unwrap_or("it already has a decision");
        return Err(Error::new(ErrorKind::FailedPrecondition, format!("cannot discard the dead letter: {reason}")));
    }
    ok(json!({ "dlq_entry_id": job["jobId"], "deleted": true, "message": "The dead letter is discarded." }))
}

fn view(job: &Value) -> Value {
    json!({
        "id": job["jobId"],
        "original_job_id": job["jobId"],
        "workflow_id": workflow_id(job),
        "workflow_name": WorkflowName::of(job).name,
        "error_message": error_message(job),
        "error_details": job["error"],
        "retry_count": job["failures"],
        "first_failed_at": items(&job["failedAttempts"]).first().map_or(&job["endedAt"], |attempt| &attempt["at"]),
        "last_failed_at": job["endedAt"],
        "created_at": job["endedAt"],
        "reprocessed_at": job["resolution"]["at"],
        "reprocessed_by": job["resolution"]["by"],
    })
}
