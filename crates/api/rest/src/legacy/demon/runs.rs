//! Runs in the operator API.

use serde_json::{Value, json};

use super::timeline::{Timeline, end};
use super::{STATUSES, approvals_of, is_in_namespace, named_job};
use crate::legacy::job::WorkflowName;
use crate::legacy::request::{Reply, Request, items, ok, text};

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let ritual = request.optional("ritual")?.unwrap_or_default().to_lowercase();
    let run = request.optional("runId")?.unwrap_or_default().to_lowercase();
    let select = |job: &Value| {
        let (id, name) = (text(&job["jobId"]), WorkflowName::of(job).name);
        let fits = is_in_namespace(&request, job) && id.contains(&run) && name.to_lowercase().contains(&ritual);
        fits.then(|| json!({ "runId": id, "ritualId": name, "startTs": job["createdAt"], "status": STATUSES.of(job) }))
    };
    let filter = json!({ "state": STATUSES.states(request.optional("status")?)? });
    ok(request.find("job", filter, request.limit(50)?, &select).await?.into())
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let job = request.run("job get", json!({ "job": job["jobId"] })).await?;
    let approvals = approvals_of(&request, &job).await?;
    let mut events = Timeline::default().advance(&job, items(&job["tasks"]), &approvals);
    events.extend(end(&job));
    ok(json!({ "runId": job["jobId"], "ritualId": WorkflowName::of(&job).name, "events": events }))
}
