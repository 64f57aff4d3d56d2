//! The checks of scopes for folders. An ownership lets a later `--prune` delete its object, so it needs the same scope as a
//! change of that object.

use fleet_core::{Error, ErrorKind};
use fleet_gateway::scope::{Answer, ScopedCall, edited, own_response};
use fleet_operations::workflows::folders::views::{ObjectId, ObjectKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_queues::scope::own_queue;
use fleet_schedules::scope::require_schedule;
use fleet_submission::Submissions;
use fleet_submission::scope::check_file;
use fleet_trust::caller::PeerIdentity;

use super::{hide_sites, own_namespace};
use crate::Deployments;

pub(crate) async fn preview_object(
    workflows: &Deployments,
    call: &ScopedCall,
    request: v1::PreviewObjectRequest,
) -> Answer {
    check_preview(&workflows.submissions, call, request).await?;
    edited(call.pass_unchanged().await, |preview: &mut v1::ObjectPreview| hide_sites(call, preview.history.as_mut()))
        .await
}

async fn check_preview(
    submissions: &Submissions,
    call: &ScopedCall,
    request: v1::PreviewObjectRequest,
) -> Result<(), Error> {
    let v1::PreviewObjectRequest { name, workflow, queue, schedule, trigger } = request;
    call.require(trigger.is_none() || call.scope.has_whole_sites(), "trigger", &name)?;

    if queue.is_some() {
        fleet_queues::scope::check_change(call, v1::PutQueueRequest { name, rules: queue, ..Default::default() })
    } else if schedule.is_some() {
        fleet_schedules::scope::check_put(
            submissions,
            call,
            v1::PutScheduleRequest { name, workflow, plan: schedule, create: true, ..Default::default() },
        )
        .await
    } else {
        check_file(submissions, call, &workflow).await.map(drop)
    }
}

/// Only a caller who may delete an object may decide which folder deletes it.
pub(crate) async fn put_ownership(call: &ScopedCall, ownership: v1::Ownership) -> Answer {
    let deletion = match ObjectId::from_key(&ownership.object).map(|id| id.kind) {
        Some(ObjectKind::Variable) => Method::StatePutVariable,
        Some(ObjectKind::Queue) => Method::FleetControlQueue,
        Some(ObjectKind::Workflow) => Method::CatalogDeleteWorkflow,
        Some(ObjectKind::Trigger) => Method::FleetControlTrigger,
        Some(ObjectKind::Schedule) => Method::FleetControlSchedule,
        None => return Err(Error::new(ErrorKind::InvalidInput, "an ownership needs the kind of its object")),
    };
    if let PeerIdentity::Key(holder) = call.caller()
        && !holder.rights.allow(deletion.rules())
    {
        let message = format!("the role {} does not include {}", holder.rights.role, deletion.rules().action);
        return Err(Error::new(ErrorKind::PermissionDenied, message));
    }

    if !call.scope.is_unlimited() {
        require_object(call, &ownership).await?;
    }
    Ok(call.pass_unchanged().await)
}

async fn require_object(call: &ScopedCall, ownership: &v1::Ownership) -> Result<(), Error> {
    let ObjectId { kind, name } =
        ObjectId::from_key(&ownership.object).ok_or_else(|| call.scope.refusal("the object"))?;
    match kind {
        ObjectKind::Variable => call.require_whole_namespace(&name),
        ObjectKind::Queue => own_queue(call, &name),
        ObjectKind::Workflow => own_namespace(call, &name),
        ObjectKind::Trigger => call.require(call.scope.has_whole_sites(), "trigger", &name),
        // The ownership of a deleted schedule has no effect, so anybody may end it.
        ObjectKind::Schedule => {
            call.require(require_schedule(call, &name).await? || ownership.folder.is_empty(), "schedule", &name)
        }
    }
}

/// All ownerships in the scope, in one page. The name of a next page could be that of a foreign object.
pub(crate) async fn list_ownerships(call: &ScopedCall, mut request: v1::ListOwnershipsRequest) -> Answer {
    if !request.edits_of.is_empty() {
        require_object(call, &v1::Ownership { object: request.edits_of.clone(), ..Default::default() }).await?;
        let counted: v1::ListOwnershipsResponse = call.read(Method::FleetListOwnerships, request).await?;
        return Ok(own_response(counted));
    }

    let mut visible = v1::ListOwnershipsResponse::default();
    loop {
        let page: v1::ListOwnershipsResponse = call.read(Method::FleetListOwnerships, request).await?;
        for ownership in page.ownerships {
            match require_object(call, &ownership).await {
                Ok(()) => visible.ownerships.push(ownership),
                Err(error) if error.kind == ErrorKind::PermissionDenied => {}
                Err(error) => return Err(error),
            }
        }

        if page.next.is_empty() {
            return Ok(own_response(visible));
        }
        request = v1::ListOwnershipsRequest { page: page.next, edits_of: String::new() };
    }
}
