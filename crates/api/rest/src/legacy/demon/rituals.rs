//! Runs in the runtime API.

use axum::http::StatusCode;
use fleet_contracts::envelope::Envelope;
use fleet_core::{Error, ErrorKind};
use fleet_operations::jobs::views::Job;
use fleet_operations::{jobs, submission};
use serde_json::{Value, json};

use super::{STATUSES, named_job};
use crate::legacy::job::{WorkflowName, duration_ms, error_message, has_ended};
use crate::legacy::request::{JOBS, Reply, Request, ok, reply};

pub(in crate::legacy) async fn start(request: Request) -> Reply {
    let (app, ritual) = (request.required("app")?, request.required("ritual")?);
    let version = request.optional("version")?.map(|version| format!(":{version}")).unwrap_or_default();
    let input = json!({ "workflow": format!("{app}/{ritual}{version}"), "input": request.input["parameters"] });
    let id = request.run(submission::SUBMIT, input).await?.job_id;
    // The job exists now. After an error, the client would start a second one.
    let job = request.job(&id).await.ok();
    let path = format!("/api/v1/rituals/{ritual}/runs/{id}");
    let links = json!({ "run": format!("{path}?app={app}"), "envelope": format!("{path}/envelope?app={app}") });
    let (status, created) =
        job.as_ref().map_or(("Pending", None), |job| (STATUSES.of(&job.state), job.created_at.as_ref()));
    reply(StatusCode::ACCEPTED, json!({ "runId": id, "status": status, "createdAt": created, "links": links }))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let workflow = format!("{}/{}", request.required("app")?, request.required("ritual")?);
    let filter = json!({ "workflow": workflow, "state": STATUSES.states(request.optional("status")?)? });
    let runs = request.find(JOBS, filter, request.limit(50)?, |job| Some(summary(&job))).await?;
    ok(json!({ "runs": runs }))
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let mut run = summary(&job);
    run["parameters"] = job.input.clone();
    run["resultEnvelope"] = envelope(&job).into();
    run["error"] = error_message(&job).into();
    ok(run)
}

pub(in crate::legacy) async fn result(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let envelope = envelope(&job).ok_or_else(|| Error::new(ErrorKind::NotFound, "Result envelope not available"))?;
    ok(json!({ "runId": job.job_id, "envelope": envelope }))
}

pub(in crate::legacy) async fn cancel(request: Request) -> Reply {
    let job = named_job(&request).await?;
    if has_ended(&job) {
        return reply(StatusCode::CONFLICT, json!({ "canceled": false, "reason": "The run has already ended." }));
    }
    request.run(jobs::CANCEL, json!({ "job": job.job_id })).await?;
    ok(json!({ "canceled": true, "runId": job.job_id }))
}

/// The result of a completed or failed job.
pub(super) fn envelope(job: &Job) -> Option<Value> {
    let envelope = match STATUSES.of(&job.state) {
        "Completed" => Envelope::success(job.output.clone()),
        "Failed" => Envelope::failure(
            job.error["type"].as_str().map(str::to_owned),
            error_message(job).unwrap_or(job.state.as_str()).to_owned(),
        ),
        _ => return None,
    };
    Some(json!(envelope.took(duration_ms(job).and_then(|ms| ms.try_into().ok()))))
}

fn summary(job: &Job) -> Value {
    let workflow = WorkflowName::parse(&job.workflow);
    let updated = [&job.ended_at, &job.started_at, &job.created_at].into_iter().flatten().next();
    json!({
        "runId": job.job_id,
        "app": workflow.namespace,
        "ritual": workflow.name,
        "version": workflow.version,
        "status": STATUSES.of(&job.state),
        "createdAt": job.created_at,
        "updatedAt": updated,
        "completedAt": job.ended_at,
    })
}
