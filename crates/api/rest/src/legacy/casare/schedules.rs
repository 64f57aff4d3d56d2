//! Schedules. The id of a schedule is its name.
//!
//! Cron expressions have Fleet's meaning, on which the clients of released versions rely. The original is no guide: it reports
//! the next run by Fleet's rules, but runs by those of `APScheduler`. Where the two differ, the response has a warning.

use fleet_core::Error;
use fleet_operations::schedules::views::{OccurrenceResult, Schedule, notes};
use fleet_operations::{Operation, schedules};
use fleet_protocol::methods::Method;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{native_workflow, workflow_id};
use crate::legacy::request::{List, Reply, Request, ok, time_ms};

pub(in crate::legacy) async fn create(request: Request) -> Reply {
    let (name, is_paused) = (request.required("schedule_name")?, request.flag("enabled")? == Some(false));
    let (workflow, cron) = (request.required("workflow_id")?, request.required("cron_expression")?);
    let input = json!({
        "name": name,
        "workflow": native_workflow(workflow),
        "cron": cron,
        "priority": request.number("priority", 0..=20)?,
        "zone": request.optional("timezone")?,
    });
    if is_paused {
        request.calls.admit(Method::FleetControlSchedule)?;
    }
    let mut schedule = request.run(schedules::CREATE, input).await?.schedule;
    if is_paused {
        schedule = request.run(schedules::PAUSE, json!({ "schedule": name })).await?.schedule;
    }
    let mut created = schedule.as_ref().map(view);
    if let Some(created) = &mut created {
        created["warnings"] = warnings(cron).into();
    }
    ok(created)
}

/// The ways in which `cron` may not mean what its sender expects.
pub(super) fn warnings(cron: &str) -> Vec<String> {
    let other_days = fleet_schedule::from_apscheduler(cron).map(|translation| {
        format!(
            "Fleet runs `{cron}` on other days than CasareRPA, where weekday 0 is Monday and both day fields must match; \
             for those days, run `fleetctl schedule set NAME {}`",
            translation.flags()
        )
    });
    other_days.into_iter().chain(notes(Some(cron))).collect()
}

async fn selected(request: &Request, enabled: Option<bool>, limit: usize) -> Result<Vec<Value>, Error> {
    let fits = |view: &Value| {
        request.selects(view, &["workflow_id"]) && enabled.is_none_or(|wanted| view["enabled"] == wanted)
    };
    let list = List(schedules::LIST, |page| (page.schedules, page.next));
    request.find(list, json!({}), limit, |schedule| Some(view(&schedule)).filter(fits)).await
}

pub(in crate::legacy) async fn list(request: Request) -> Reply {
    ok(selected(&request, request.flag("enabled")?, request.limit(100)?).await?)
}

pub(in crate::legacy) async fn upcoming(request: Request) -> Reply {
    let mut schedules = selected(&request, Some(true), usize::MAX).await?;
    schedules.retain(|schedule| !schedule["next_run"].is_null());
    schedules.sort_by_cached_key(|schedule| time_ms(schedule["next_run"].as_str()));
    schedules.truncate(request.limit(20)?);
    for schedule in &mut schedules {
        schedule["workflow_name"] = schedule["workflow_id"].as_str().and_then(|id| id.split(':').nth(1)).into();
        schedule["type"] = schedule["cron_expression"].is_string().then_some("cron").into();
        schedule["status"] = "active".into();
    }
    ok(schedules)
}

/// Runs a native operation for the schedule in the path.
async fn apply<Input: DeserializeOwned, Output: 'static>(
    request: &Request,
    operation: Operation<Input, Output>,
) -> Result<Output, Error> {
    request.run(operation, json!({ "schedule": request.input["schedule"] })).await
}

pub(in crate::legacy) async fn get(request: Request) -> Reply {
    ok(view(&apply(&request, schedules::GET).await?))
}

pub(in crate::legacy) async fn enable(request: Request) -> Reply {
    ok(apply(&request, schedules::RESUME).await?.schedule.as_ref().map(view))
}

pub(in crate::legacy) async fn disable(request: Request) -> Reply {
    ok(apply(&request, schedules::PAUSE).await?.schedule.as_ref().map(view))
}

pub(in crate::legacy) async fn trigger(request: Request) -> Reply {
    let started = apply(&request, schedules::TRIGGER).await?;
    ok(json!({ "status": "success", "message": "The schedule is triggered.", "job_id": started.job_id }))
}

pub(in crate::legacy) async fn delete(request: Request) -> Reply {
    apply(&request, schedules::DELETE).await?;
    ok(json!({ "status": "success", "message": "The schedule is deleted." }))
}

fn view(schedule: &Schedule) -> Value {
    let starts =
        schedule.recent.iter().filter(|one| one.result == OccurrenceResult::Started).map(|one| one.at.as_deref());
    json!({
        "schedule_id": schedule.name,
        "workflow_id": workflow_id(schedule.workflow.as_deref().unwrap_or_default()),
        "schedule_name": schedule.name,
        "cron_expression": schedule.plan.cron,
        "enabled": !schedule.paused,
        "priority": schedule.plan.priority,
        "execution_mode": null,
        "next_run": schedule.next_at,
        "last_run": starts.max_by_key(|at| time_ms(*at)),
        "run_count": schedule.started,
        "failure_count": null,
        "created_at": schedule.created_at,
        "updated_at": schedule.changed_at,
    })
}
