//! The checks of scopes for deployed workflows.

pub(crate) mod folders;

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited};
use fleet_node::catalog::latest;
use fleet_protocol::pb::v1;
use fleet_schedules::scope::require_schedule;
use fleet_submission::Submissions;
use fleet_submission::scope::{check_descendants, check_file, deployed_targets, usable_queue_at};

use crate::Deployments;

/// All queues and sites share a namespace. So only a scope that names it may change its workflows.
pub(crate) fn own_namespace(call: &ScopedCall, workflow: &str) -> Result<(), Error> {
    call.require(!call.scope.namespaces.is_empty(), "a change of the workflows in", workflow)?;
    call.require_namespace(workflow)
}

pub(crate) async fn deploy(workflows: &Deployments, call: &ScopedCall, request: v1::DeployRequest) -> Answer {
    let submissions = &workflows.submissions;
    for file in &request.files {
        let Some(targets) = check_file(submissions, call, file).await? else { continue };
        own_namespace(call, &targets.workflow)?;
        if let Some(queue) = &targets.schedule_queue {
            usable_queue_at(call, targets.site.as_deref(), queue).await?;
        }
        // The new version replaces or removes the schedule of the last one.
        require_schedule(call, &targets.workflow).await?;
        deployed_targets(submissions, &targets.workflow)
            .await?
            .and_then(|last| last.site)
            .map_or(Ok(()), |site| call.require_site(&site))?;
    }

    // The schedules of a namespace can be in queues and at sites that the scope hides.
    let hides_schedules = !call.scope.queues.is_empty() || !call.scope.sites.is_empty();
    edited(call.pass_unchanged().await, |response: &mut v1::DeployResponse| {
        for workflow in &mut response.workflows {
            if hides_schedules {
                workflow.pinned_schedules.clear();
            }
            hide_sites(call, workflow.history.as_mut());
        }
    })
    .await
}

/// Removes the sites outside the scope from `history`.
pub(crate) fn hide_sites(call: &ScopedCall, history: Option<&mut v1::StartHistory>) {
    let Some(history) = history else { return };
    history.schedule_sites.retain(|site| call.scope.has_site(site));
    for trigger in &mut history.triggers {
        trigger.sites.retain(|site| site.is_empty() || call.scope.has_site(site));
    }
}

/// Accepted jobs may run the latest version of the workflow later. So the version that becomes the latest must be in the
/// scope too.
async fn check_deletion(
    submissions: &Submissions,
    call: &ScopedCall,
    request: v1::DeleteWorkflowRequest,
) -> Result<(), Error> {
    let v1::DeleteWorkflowRequest { namespace, name, version } = request;
    own_namespace(call, &namespace)?;
    let mut versions = submissions.deployed_versions(&namespace, &name);
    if latest(&versions).is_none_or(|row| row.name.version != version) {
        return Ok(());
    }
    versions.retain(|row| row.name.version != version);
    let Some(next) = latest(&versions) else { return Ok(()) };
    let Some(targets) = deployed_targets(submissions, &next.name.to_string()).await? else { return Ok(()) };
    check_descendants(submissions, call, targets).await.map_err(|mut error| {
        error.message = format!("{} would become the latest version: {}", next.name, error.message);
        error.with_next_step(format!("Delete {} first.", next.name))
    })
}

pub(crate) async fn list_workflows(call: &ScopedCall, request: v1::ListWorkflowsRequest) -> Answer {
    let is_own = |workflow: &v1::Workflow| call.scope.has_namespace(&workflow.namespace);
    let request = v1::ListWorkflowsRequest { within: call.scope_message(), ..request };
    edited(call.pass(&request).await, |page: &mut v1::ListWorkflowsResponse| page.workflows.retain(is_own)).await
}

pub(crate) async fn get_workflow(call: &ScopedCall, request: v1::GetWorkflowRequest) -> Answer {
    call.require_namespace(&request.namespace)?;
    Ok(call.pass_unchanged().await)
}

pub(crate) async fn delete_workflow(
    workflows: &Deployments,
    call: &ScopedCall,
    request: v1::DeleteWorkflowRequest,
) -> Answer {
    check_deletion(&workflows.submissions, call, request).await?;
    Ok(call.pass_unchanged().await)
}
