//! The state of a workflow, which is the state of its newest job.

use axum::response::Response;
use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use serde_json::{Value, json};

use super::document::READ_RIGHT;
use crate::fields::Fields;
use crate::visit::Visit;

/// The newest jobs, among which a name without a namespace is searched unless it is deployed.
const JOBS_SEARCHED: u32 = 200;

pub(super) async fn current(visit: Visit) -> Response {
    let id = visit.query("workflowId");
    let found = async {
        visit.check_json(READ_RIGHT)?;
        if id.is_empty() {
            return Err(Error::new(ErrorKind::InvalidInput, "workflowId must be provided"));
        }
        match full_name(&visit, id).await? {
            Some(name) => newest_job(&visit, &name).await,
            None => Ok(Value::Null),
        }
    };
    super::reply(found.await.map(|job| {
        let is_current = |task: &&Value| matches!(task.text("state"), "running" | "waiting" | "suspended");
        let tasks: Vec<&str> = job.items("tasks").iter().filter(is_current).map(|task| task.text("name")).collect();
        let now = SystemClock.now().to_string();
        json!({ "workflowId": id, "currentState": word(&job), "currentTasks": tasks, "timestamp": now, "runId": job["jobId"] })
    }))
}

/// `namespace/name` for an id, which may be only the name.
async fn full_name(visit: &Visit, id: &str) -> Result<Option<String>, Error> {
    if id.contains('/') {
        return Ok((!id.contains("://")).then(|| id.to_owned()));
    }
    let among = |list: &[Value]| {
        let mut names = list.iter().filter_map(|entry| entry.text("workflow").split(':').next());
        names.find(|name| name.split_once('/').is_some_and(|(_, name)| name == id)).map(str::to_owned)
    };
    match among(visit.read_json("job list", json!({ "limit": JOBS_SEARCHED, "partial": true })).await?.items("jobs")) {
        Some(name) => Ok(Some(name)),
        None => Ok(among(visit.read_json("workflow list", json!({})).await?.items("workflows"))),
    }
}

/// The newest job of a workflow with its tasks; `null` if there is none.
pub(super) async fn newest_job(visit: &Visit, workflow: &str) -> Result<Value, Error> {
    let jobs = visit.read_json("job list", json!({ "workflow": workflow, "limit": 1, "partial": true })).await?;
    match jobs.field("/jobs/0/jobId").as_str() {
        Some(id) => visit.read_json("job get", json!({ "job": id })).await,
        None => Ok(Value::Null),
    }
}

pub(super) fn is_active(job: &Value) -> bool {
    job["endedAt"].is_null()
}

/// The state of a job in the words of Demon's viewer.
fn word(job: &Value) -> &'static str {
    match job.text("state") {
        "running" | "stopping" => "running",
        "waiting" => "waiting",
        "suspended" => "suspended",
        "completed" => "completed",
        "failed" | "timed_out" | "dead_lettered" => "faulted",
        "cancelled" => "cancelled",
        _ => "pending",
    }
}
