//! The checks of scopes for approvals. An approval is in the scope of its job.

use fleet_core::Error;
use fleet_gateway::scope::{Answer, ScopedCall, edited};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;

fn has_approval(call: &ScopedCall, approval: &v1::Approval) -> bool {
    call.scope.has_jobs(&approval.workflow, &approval.queue, &approval.site)
}

/// The id of the approval that `name` means, if it is in the scope.
pub(crate) async fn approval(call: &ScopedCall, name: String) -> Result<String, Error> {
    if name.is_empty() {
        return Err(fleet_site_access::not_found("approval", &name));
    }
    let request = v1::ListApprovalsRequest { approval: name.clone(), ..v1::ListApprovalsRequest::default() };
    let mut found: v1::ListApprovalsResponse = call.read(Method::FleetListApprovals, request).await?;
    let approval = found.approvals.pop().unwrap_or_default();
    call.require(has_approval(call, &approval), "approval", &name)?;
    Ok(job_id(&approval.approval_id).unwrap_or_default())
}

pub(crate) async fn list_approvals(call: &ScopedCall, request: v1::ListApprovalsRequest) -> Answer {
    let request = v1::ListApprovalsRequest { within: call.scope_message(), ..request };
    if !request.approval.is_empty() {
        approval(call, request.approval.clone()).await?;
    }
    edited(call.pass(&request).await, |page: &mut v1::ListApprovalsResponse| {
        page.approvals.retain(|one| has_approval(call, one))
    })
    .await
}
