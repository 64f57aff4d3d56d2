//! The checks of scopes for schedules. A schedule is in the scope of the jobs that it starts.

use fleet_core::{Error, ErrorKind};
use fleet_gateway::scope::{Answer, ScopedCall, edited, or_default};
use fleet_model::schedules::record::SCHEDULES_QUEUE;
use fleet_operations::workflow_names::without_version;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_submission::Submissions;
use fleet_submission::scope::{
    check_descendants, check_file, check_stored, deployed_targets, separate_id, usable_queue,
};

use crate::Schedules;

fn has_schedule(call: &ScopedCall, schedule: &v1::Schedule) -> bool {
    call.scope.has_jobs(&schedule.workflow, schedule.plan.as_ref().map_or("", |plan| plan.queue()), &schedule.site)
}

/// The schedule `name`, also if it is outside the scope.
async fn find_schedule(call: &ScopedCall, name: &str) -> Result<Option<v1::Schedule>, Error> {
    if name.is_empty() {
        return Ok(None);
    }
    let request = v1::ListSchedulesRequest { name: name.to_owned(), ..v1::ListSchedulesRequest::default() };
    let found: v1::ListSchedulesResponse = match call.read(Method::FleetListSchedules, request).await {
        Err(error) if error.kind == ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    Ok(found.schedules.into_iter().next())
}

/// Refuses a schedule outside the scope. Returns whether the schedule exists.
///
/// # Errors
/// `PermissionDenied` for such a schedule.
pub async fn require_schedule(call: &ScopedCall, name: &str) -> Result<bool, Error> {
    let Some(schedule) = find_schedule(call, name).await? else { return Ok(false) };
    call.require(has_schedule(call, &schedule), "schedule", name).map(|()| true)
}

/// Like [`require_schedule`], for a caller that wants to create the schedule.
async fn new_schedule(call: &ScopedCall, name: &str) -> Result<bool, Error> {
    let Some(schedule) = find_schedule(call, name).await? else { return Ok(false) };
    if has_schedule(call, &schedule) {
        return Ok(true);
    }
    let refusal = call.scope.refusal(format_args!("the name is taken: schedule `{name}`"));
    Err(refusal.with_next_step("Choose another name."))
}

/// Checks the workflows that the jobs of the existing schedule `name` run, also in the latest release if the
/// schedule follows it or `will_follow` it.
async fn schedule_jobs(
    submissions: &Submissions,
    call: &ScopedCall,
    name: &str,
    will_follow: bool,
) -> Result<(), Error> {
    let request = v1::ListSchedulesRequest { name: name.to_owned(), definition: true, ..Default::default() };
    let found: v1::ListSchedulesResponse = call.read(Method::FleetListSchedules, request).await?;
    for schedule in found.schedules.iter().filter(|_| !call.scope.namespaces.is_empty()) {
        let workflow = without_version(&schedule.workflow);
        if schedule.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest) {
            if let Some(latest) = deployed_targets(submissions, workflow).await? {
                check_descendants(submissions, call, latest).await?;
            }
        } else if will_follow {
            // The service waits for a missing release, so this check waits too.
            match submissions.deployed_file(workflow).await {
                Err(error) if error.kind == ErrorKind::NotFound => {}
                file => check_stored(submissions, call, file?).await?,
            }
        }
    }
    check_stored(submissions, call, found.definition).await
}

/// Checks a `request` that creates or changes a schedule.
///
/// # Errors
/// If the schedule, its queue or one of its workflows is outside the scope.
pub async fn check_put(
    submissions: &Submissions,
    call: &ScopedCall,
    request: v1::PutScheduleRequest,
) -> Result<(), Error> {
    let exists = if request.create {
        new_schedule(call, &request.name).await?
    } else {
        require_schedule(call, &request.name).await?
    };
    // The schedules of deployed workflows have such names.
    if !exists && request.name.contains('/') {
        call.require_namespace(&request.name)?;
    }
    if exists && request.workflow.is_empty() {
        schedule_jobs(
            submissions,
            call,
            &request.name,
            request.plan.as_ref().is_some_and(v1::SchedulePlan::follow_latest),
        )
        .await?;
    }
    let targets = check_file(submissions, call, &request.workflow).await?;
    let (site, of_file) = targets.map(|targets| (targets.site, targets.schedule_queue)).unwrap_or_default();
    // The service would send the request there, where the name may belong to another schedule.
    if let Some(site) = site.filter(|site| site != call.called_site().as_str()) {
        return Err(Error::new(ErrorKind::InvalidInput, format!("the workflow runs at site {site}"))
            .with_next_step(format!("Add `--site {site}`.")));
    }
    match request.plan.and_then(|plan| plan.queue) {
        None if exists && !request.deployed && !request.create => Ok(()),
        queue => usable_queue(call, or_default(&queue.or(of_file).unwrap_or_default(), SCHEDULES_QUEUE)).await,
    }
}

/// The schedule of a trigger keeps the trigger's events within the namespace of its workflow.
async fn check_schedule_deletion(call: &ScopedCall, name: &str) -> Result<(), Error> {
    let request = v1::ListSchedulesRequest { name: name.to_owned(), ..Default::default() };
    let found: v1::ListSchedulesResponse = call.read(Method::FleetListSchedules, request).await?;
    if !found.schedules.iter().any(|schedule| schedule.of_trigger) {
        return Ok(());
    }

    let refusal = call.scope.refusal(format_args!(
        "deleting schedule `{name}` would stop its trigger, which only an administrator can connect again, so it"
    ));
    Err(refusal.with_next_step(format!(
        "Run `fleetctl schedule pause {name}`, or ask an administrator to delete trigger `{name}`."
    )))
}

pub(crate) async fn control_schedule(
    schedules: &Schedules,
    call: &ScopedCall,
    mut request: v1::ControlScheduleRequest,
) -> Answer {
    let starts_jobs = matches!(
        request.action(),
        v1::ScheduleAction::Trigger | v1::ScheduleAction::Resume | v1::ScheduleAction::Backfill
    );
    let exists = require_schedule(call, &request.name).await?;
    if exists && starts_jobs {
        schedule_jobs(&schedules.submissions, call, &request.name, false).await?;
    }
    if exists && request.action() == v1::ScheduleAction::Delete {
        check_schedule_deletion(call, &request.name).await?;
    }

    separate_id(call, &mut request.job_id);
    Ok(call.pass(&request).await)
}

pub(crate) async fn list_schedules(call: &ScopedCall, request: v1::ListSchedulesRequest) -> Answer {
    let request = v1::ListSchedulesRequest { within: call.scope_message(), ..request };
    require_schedule(call, &request.name).await?;
    edited(call.pass(&request).await, |page: &mut v1::ListSchedulesResponse| {
        page.schedules.retain(|one| has_schedule(call, one))
    })
    .await
}

pub(crate) async fn put_schedule(schedules: &Schedules, call: &ScopedCall, request: v1::PutScheduleRequest) -> Answer {
    check_put(&schedules.submissions, call, request).await?;
    Ok(call.pass_unchanged().await)
}

pub(crate) async fn list_ticks(call: &ScopedCall, request: v1::ListTicksRequest) -> Answer {
    require_schedule(call, &request.schedule).await?;
    Ok(call.pass_unchanged().await)
}
