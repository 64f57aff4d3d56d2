//! Runs in the runtime API.

use axum::http::StatusCode;
use fleet_core::{Error, ErrorKind};
use serde_json::{Value, json};

use super::{STATUSES, named_job};
use crate::legacy::job::{WorkflowName, duration_ms, error_message, has_ended};
use crate::legacy::request::{Reply, Request, ok, reply, text};

pub(in crate::legacy) async fn start(request: Request) -> Reply {
    let (app, ritual) = (request.required("app")?, request.required("ritual")?);
    let version = request.optional("version")?.map(|version| format!(":{version}")).unwrap_or_default();
    let input = json!({ "workflow": format!("{app}/{ritual}{version}"), "input": request.input["parameters"] });
    let submitted = request.run("submit", input).await?;
    let id = text(&submitted["jobId"]);
    // The job exists now. After an error, the client would start a second one.
    let job = request.job(id).await.unwrap_or_default();
    let path = format!("/api/v1/rituals/{ritual}/runs/{id}");
    let links = json!({ "run": format!("{path}?app={app}"), "envelope": format!("{path}/envelope?app={app}") });
    let status = if job.is_null() { "Pending" } else { STATUSES.of(&job) };
    reply(StatusCode::ACCEPTED, json!({ "runId": id, "status": status, "createdAt": job["createdAt"], "links": links }))
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let workflow = format!("{}/{}", request.required("app")?, request.required("ritual")?);
    let filter = json!({ "workflow": workflow, "state": STATUSES.states(request.optional("status")?)? });
    let runs = request.find("job", filter, request.limit(50)?, &|job| Some(summary(job))).await?;
    ok(json!({ "runs": runs }))
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let mut run = summary(&job);
    run["parameters"] = job["input"].clone();
    run["resultEnvelope"] = envelope(&job).into();
    run["error"] = error_message(&job).into();
    ok(run)
}

pub(in crate::legacy) async fn result(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let envelope = envelope(&job).ok_or_else(|| Error::new(ErrorKind::NotFound, "Result envelope not available"))?;
    ok(json!({ "runId": job["jobId"], "envelope": envelope }))
}

pub(in crate::legacy) async fn cancel(request: Request) -> Reply {
    let job = named_job(&request).await?;
    if has_ended(&job) {
        return reply(StatusCode::CONFLICT, json!({ "canceled": false, "reason": "The run has already ended." }));
    }
    request.run("job cancel", json!({ "job": job["jobId"] })).await?;
    ok(json!({ "canceled": true, "runId": job["jobId"] }))
}

/// The result of a completed or failed job.
pub(super) fn envelope(job: &Value) -> Option<Value> {
    let result = match STATUSES.of(job) {
        "Completed" => json!({ "success": true, "data": job["output"] }),
        "Failed" => {
            json!({ "success": false, "error": { "code": job["error"]["type"], "message": error_message(job) } })
        }
        _ => return None,
    };
    Some(json!({ "result": result, "diagnostics": [], "metrics": { "duration": { "total_ms": duration_ms(job) } } }))
}

fn summary(job: &Value) -> Value {
    let workflow = WorkflowName::of(job);
    let updated = ["endedAt", "startedAt", "createdAt"].into_iter().find_map(|time| job[time].as_str());
    json!({
        "runId": job["jobId"],
        "app": workflow.namespace,
        "ritual": workflow.name,
        "version": workflow.version,
        "status": STATUSES.of(job),
        "createdAt": job["createdAt"],
        "updatedAt": updated,
        "completedAt": job["endedAt"],
    })
}
