//! Runs in the operator API.

use fleet_operations::jobs;
use fleet_operations::jobs::views::Job;
use serde_json::json;

use super::timeline::{Timeline, end};
use super::{STATUSES, approvals_of, is_in_namespace, named_job};
use crate::legacy::job::WorkflowName;
use crate::legacy::request::{JOBS, Reply, Request, ok};

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    let ritual = request.optional("ritual")?.unwrap_or_default().to_lowercase();
    let run = request.optional("runId")?.unwrap_or_default().to_lowercase();
    let select = |job: Job| {
        let (id, name) = (job.job_id.as_deref().unwrap_or_default(), WorkflowName::parse(&job.workflow).name);
        let fits = is_in_namespace(&request, &job) && id.contains(&run) && name.to_lowercase().contains(&ritual);
        let status = STATUSES.of(&job.state);
        fits.then(|| json!({ "runId": id, "ritualId": name, "startTs": job.created_at, "status": status }))
    };
    let filter = json!({ "state": STATUSES.states(request.optional("status")?)? });
    ok(request.find(JOBS, filter, request.limit(50)?, select).await?)
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    let job = named_job(&request).await?;
    let job = request.run(jobs::GET, json!({ "job": job.job_id })).await?;
    if job.tasks_pending {
        return Err(jobs::tasks_pending());
    }

    let approvals = approvals_of(&request, &job).await?;
    let mut events = Timeline::default().advance(&job, &job.tasks, &approvals);
    events.extend(end(&job));
    ok(json!({ "runId": job.job_id, "ritualId": WorkflowName::parse(&job.workflow).name, "events": events }))
}
