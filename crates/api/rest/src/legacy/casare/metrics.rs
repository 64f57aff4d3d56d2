//! The numbers and lists of the dashboard.

use fleet_core::Error;
use fleet_operations::jobs;
use fleet_operations::jobs::views::{Job, Task};
use fleet_operations::members::{nodes, status};
use serde_json::{Value, json};

use super::{STATUSES, native_workflow, now, robots, workflow_id};
use crate::legacy::job::{ACTIVE, PENDING, WorkflowName, between_ms, duration_ms, error_message};
use crate::legacy::request::{JOBS, Reply, Request, ok};

/// Totals of the jobs that were submitted since midnight in UTC.
#[derive(Clone, Copy, Default)]
struct Today {
    jobs: u32,
    completed: u32,
    failed: u32,
    completed_ms: i64,
}

impl Today {
    /// The totals of one robot or all. `None` if there are too many jobs to read.
    async fn read(request: &Request, robot: Option<&str>) -> Result<Option<Self>, Error> {
        let mut today = Self::default();
        let visit = |job: Job| {
            if robot.is_none_or(|robot| job.node.as_deref() == Some(robot)) {
                today.add(&job);
            }
            true
        };
        let midnight = now().strftime("%Y-%m-%dT00:00:00Z").to_string();
        Ok(request.scan(JOBS, json!({ "since": midnight }), visit).await?.then_some(today))
    }

    fn add(&mut self, job: &Job) {
        self.jobs += 1;
        match STATUSES.of(&job.state) {
            "completed" => {
                self.completed += 1;
                self.completed_ms += duration_ms(job).unwrap_or(0);
            }
            "failed" | "timeout" => self.failed += 1,
            _ => {}
        }
    }

    fn average_seconds(self) -> f64 {
        self.completed_ms as f64 / 1000.0 / f64::from(self.completed.max(1))
    }
}

pub(in crate::legacy) async fn fleet(request: Request) -> Reply {
    let (status, nodes) = (request.run(status::STATUS, json!({})).await?, request.run(nodes::LIST, json!({})).await?);
    let (nodes, today) = (nodes.nodes, Today::read(&request, None).await?);
    let running = if nodes.iter().any(|node| node.load_is_old) { robots::running(&request).await? } else { Vec::new() };
    let working: Vec<String> = running.into_iter().filter_map(|job| job.node).collect();

    let robots = |wanted: &str| nodes.iter().filter(|node| robots::counted_status(node, &working) == wanted).count();
    let jobs = |states: &[&str]| states.iter().filter_map(|state| status.jobs.get(*state)).sum::<u64>();
    let mut metrics = json!({
        "total_robots": nodes.len(),
        "active_robots": robots("busy"),
        "idle_robots": robots("idle"),
        "offline_robots": robots("offline"),
        "total_jobs_today": today.map(|today| today.jobs),
        "active_jobs": jobs(ACTIVE),
        "queue_depth": jobs(PENDING),
        "average_job_duration_seconds": today.map(Today::average_seconds),
    });

    let is_shown = |state: &&String| ACTIVE.contains(&state.as_str()) || PENDING.contains(&state.as_str());
    let shared: Vec<&String> = status.shared_counts.iter().filter(is_shown).collect();
    if !shared.is_empty() {
        metrics["shared_counts"] = json!(shared);
    }
    ok(metrics)
}

pub(in crate::legacy) async fn robots(request: Request) -> Reply {
    ok(robots::selected(&request).await?.iter().map(robot_summary).collect::<Value>())
}

pub(in crate::legacy) async fn robot(request: Request) -> Reply {
    let mut robot = robot_summary(&robots::named(&request).await?);
    let today = Today::read(&request, robot["robot_id"].as_str()).await?;
    robot["memory_percent"] = Value::Null;
    robot["jobs_completed_today"] = today.map(|today| today.completed).into();
    robot["jobs_failed_today"] = today.map(|today| today.failed).into();
    robot["average_job_duration_seconds"] = today.map(Today::average_seconds).into();
    ok(robot)
}

fn robot_summary(robot: &Value) -> Value {
    json!({
        "robot_id": robot["robot_id"],
        "hostname": robot["hostname"],
        "status": robot["status"],
        "cpu_percent": null,
        "memory_mb": null,
        "current_job_id": robot["current_job_ids"][0],
        "last_heartbeat": null,
    })
}

pub(in crate::legacy) async fn jobs(request: Request) -> Reply {
    let workflow = request.optional("workflow_id")?.map(native_workflow);
    let filter = json!({ "state": STATUSES.states(request.optional("status")?)?, "workflow": workflow });
    let select = |job: Job| Some(job_summary(&job)).filter(|job| request.selects(job, &["robot_id"]));
    ok(request.find(JOBS, filter, request.limit(50)?, select).await?)
}

pub(in crate::legacy) async fn job(request: Request) -> Reply {
    let job = request.run(jobs::GET, json!({ "job": request.input["job"] })).await?;
    if job.tasks_pending {
        return Err(jobs::tasks_pending());
    }

    let step = |task: &Task| {
        let duration_ms = between_ms(task.started_at.as_deref(), task.ended_at.as_deref());
        json!({ "node_id": task.name, "status": task.state, "duration_ms": duration_ms })
    };
    let mut details = job_summary(&job);
    details["claimed_at"] = json!(job.started_at);
    details["error_message"] = error_message(&job).into();
    details["error_type"] = job.error["type"].clone();
    details["retry_count"] = job.failures.into();
    details["node_executions"] = job.tasks.iter().map(step).collect();
    ok(details)
}

fn job_summary(job: &Job) -> Value {
    json!({
        "job_id": job.job_id,
        "workflow_id": workflow_id(&job.workflow),
        "workflow_name": WorkflowName::parse(&job.workflow).name,
        "robot_id": job.node,
        "status": STATUSES.of(&job.state),
        "created_at": job.created_at,
        "completed_at": job.ended_at,
        "duration_ms": duration_ms(job),
    })
}
