//! Schedules. The id of a schedule is its name.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use serde_json::{Value, json};

use super::{native_workflow, workflow_id};
use crate::legacy::request::{Reply, Request, items, ok, text, time_ms};

pub(in crate::legacy) async fn create(request: Request) -> Reply {
    let (name, is_paused) = (request.required("schedule_name")?, request.flag("enabled")? == Some(false));
    let input = json!({
        "name": name,
        "workflow": native_workflow(request.required("workflow_id")?),
        "cron": request.required("cron_expression")?,
        "priority": request.number("priority", 0..=20)?,
        "zone": request.optional("timezone")?,
    });
    if is_paused {
        request.calls.admit(Method::FleetControlSchedule)?;
    }
    let mut result = request.run("schedule create", input).await?;
    if is_paused {
        result = request.run("schedule pause", json!({ "schedule": name })).await?;
    }
    ok(view(&result["schedule"]))
}

async fn selected(request: &Request, enabled: Option<bool>, limit: usize) -> Result<Vec<Value>, Error> {
    let fits = |view: &Value| {
        request.selects(view, &["workflow_id"]) && enabled.is_none_or(|wanted| view["enabled"] == wanted)
    };
    request.find("schedule", json!({}), limit, &|schedule| Some(view(schedule)).filter(fits)).await
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    ok(selected(&request, request.flag("enabled")?, request.limit(100)?).await?.into())
}

pub(in crate::legacy) async fn upcoming(request: Request) -> Reply {
    let mut schedules = selected(&request, Some(true), usize::MAX).await?;
    schedules.retain(|schedule| !schedule["next_run"].is_null());
    schedules.sort_by_cached_key(|schedule| time_ms(&schedule["next_run"]));
    schedules.truncate(request.limit(20)?);
    for schedule in &mut schedules {
        schedule["workflow_name"] = text(&schedule["workflow_id"]).split(':').nth(1).into();
        schedule["type"] = schedule["cron_expression"].is_string().then_some("cron").into();
        schedule["status"] = "active".into();
    }
    ok(schedules.into())
}

/// Runs a native operation for the schedule in the path.
async fn apply(request: &Request, operation: &str) -> Result<Value, Error> {
    request.run(operation, json!({ "schedule": request.input["schedule"] })).await
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(view(&apply(&request, "schedule get").await?))
}

pub(in crate::legacy) async fn enable(request: Request) -> Reply {
    ok(view(&apply(&request, "schedule resume").await?["schedule"]))
}

pub(in crate::legacy) async fn disable(request: Request) -> Reply {
    ok(view(&apply(&request, "schedule pause").await?["schedule"]))
}

pub(in crate::legacy) async fn trigger(request: Request) -> Reply {
    let started = apply(&request, "schedule trigger").await?;
    ok(json!({ "status": "success", "message": "The schedule is triggered.", "job_id": started["jobId"] }))
}

pub(in crate::legacy) async fn delete(request: Request) -> Reply {
    apply(&request, "schedule delete").await?;
    ok(json!({ "status": "success", "message": "The schedule is deleted." }))
}

fn view(schedule: &Value) -> Value {
    let starts = items(&schedule["recent"]).iter().filter(|one| one["result"] == "started").map(|one| &one["at"]);
    json!({
        "schedule_id": schedule["name"],
        "workflow_id": workflow_id(schedule),
        "schedule_name": schedule["name"],
        "cron_expression": schedule["cron"],
        "enabled": schedule["paused"] == false,
        "priority": schedule["priority"],
        "execution_mode": null,
        "next_run": schedule["nextAt"],
        "last_run": starts.max_by_key(|at| time_ms(at)),
        "run_count": schedule["started"],
        "failure_count": null,
        "created_at": schedule["createdAt"],
        "updated_at": schedule["changedAt"],
    })
}
