//! The state of a workflow, which is the state of its newest job.

use axum::response::Response;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::views::{Job, Task};
use fleet_operations::workflow_names::without_version;
use fleet_operations::{jobs, workflows};
use serde_json::json;

use super::document::READ_RIGHT;
use crate::visit::Visit;

/// The newest jobs, among which a name without a namespace is searched unless it is deployed.
const JOBS_SEARCHED: u32 = 200;

pub(super) async fn current(visit: Visit) -> Response {
    let id = visit.query("workflowId");
    let found = async {
        visit.check(READ_RIGHT)?;
        if id.is_empty() {
            return Err(Error::new(ErrorKind::InvalidInput, "workflowId must be provided"));
        }
        match full_name(&visit, id).await? {
            Some(name) => newest_job(&visit, &name).await,
            None => Ok(None),
        }
    };
    super::reply(found.await.map(|job| {
        let is_current =
            |task: &&Task| matches!(task.state, TaskState::Running | TaskState::Waiting | TaskState::Suspended);
        let tasks: Vec<&str> =
            job.iter().flat_map(|job| &job.tasks).filter(is_current).map(|task| &*task.name).collect();
        let (state, run) = (job.as_ref().map_or("pending", word), job.as_ref().map(|job| &job.job_id));
        let now = SystemClock.now().to_string();
        json!({ "workflowId": id, "currentState": state, "currentTasks": tasks, "timestamp": now, "runId": run })
    }))
}

/// `namespace/name` for an id, which may be only the name.
async fn full_name(visit: &Visit, id: &str) -> Result<Option<String>, Error> {
    if id.contains('/') {
        return Ok((!id.contains("://")).then(|| id.to_owned()));
    }
    let named = |workflow: &str| {
        let name = without_version(workflow);
        name.split_once('/').is_some_and(|(_, name)| name == id).then(|| name.to_owned())
    };
    let found = visit.read(jobs::LIST, jobs::Page::latest(Conditions::default(), JOBS_SEARCHED)).await?;
    if let Some(name) = found.jobs.iter().find_map(|job| named(&job.workflow)) {
        return Ok(Some(name));
    }
    let deployed = visit.read(workflows::LIST, workflows::List::default()).await?;
    Ok(deployed.workflows.iter().find_map(|version| named(&version.workflow)))
}

/// The newest job of a workflow with its tasks.
pub(super) async fn newest_job(visit: &Visit, workflow: &str) -> Result<Option<Job>, Error> {
    let conditions = Conditions { workflow: Text(workflow.to_owned()), ..Conditions::default() };
    match visit
        .read(jobs::LIST, jobs::Page::latest(conditions, 1))
        .await?
        .jobs
        .into_iter()
        .next()
        .and_then(|job| job.job_id)
    {
        Some(job) => visit.read(jobs::GET, jobs::Which { job }).await.map(Some),
        None => Ok(None),
    }
}

/// The state of a job in the words of Demon's viewer.
fn word(job: &Job) -> &'static str {
    match job.state {
        JobState::Running | JobState::Stopping => "running",
        JobState::Waiting => "waiting",
        JobState::Suspended => "suspended",
        JobState::Completed => "completed",
        JobState::Failed | JobState::TimedOut | JobState::DeadLettered => "faulted",
        JobState::Cancelled => "cancelled",
        _ => "pending",
    }
}
