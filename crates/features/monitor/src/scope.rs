//! The check of scopes for reports.

use fleet_gateway::scope::{Answer, ScopedCall, decoded, encoded};
use fleet_protocol::pb::v1;

/// A team gets the counts of its own jobs. They are stored by workflow, so a scope with queues gets none.
pub(crate) async fn report(call: &ScopedCall, mut request: v1::GetReportRequest) -> Answer {
    if call.scope.has_whole_sites() {
        return Ok(call.pass_unchanged().await);
    }

    let refusal = || call.scope.refusal("the report for namespace `*`");
    if !request.jobs_only || !call.scope.queues.is_empty() {
        return Err(refusal());
    }
    request.namespaces.iter().try_for_each(|name| call.require_namespace(name))?;
    if request.namespaces.is_empty() {
        request.namespaces.clone_from(&call.scope.namespaces);
    }

    // A node of an earlier release reports the whole site.
    let report = decoded::<v1::SiteReport>(call.pass(&request).await).await?;
    if report.get_ref().namespaces == request.namespaces { Ok(encoded(report)) } else { Err(refusal()) }
}
