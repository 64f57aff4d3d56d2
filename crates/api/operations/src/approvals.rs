//! Approvals.

pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{Approval, Approvals, DecidedApproval};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

operations! {
    /// List open approvals, or all approvals of a job
    LIST: Page => Approvals = "approval list", FleetListApprovals, Get "/approvals", list;
    /// Show an approval with its form and its decision
    GET: Which => Approval = "approval get", FleetListApprovals, Get "/approvals/{approval}", get;
    /// Grant an approval: the job continues
    GRANT: Grant => DecidedApproval = "approval grant", FleetDecideApproval, Post "/approvals/{approval}/grant", grant;
    /// Deny an approval: its task fails with status 403
    DENY: Decision => DecidedApproval = "approval deny", FleetDecideApproval, Post "/approvals/{approval}/deny", deny;
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Page {
    /// Only approvals of this job, also decided ones.
    #[serde(default)]
    pub job: Text,
    /// Maximum number of approvals, 1 to 1000. The default is 100.
    #[serde(default)]
    pub limit: u32,
    /// `next` of the previous page.
    #[serde(default)]
    pub page: String,
}

async fn list(calls: Calls, page: Page) -> Result<Approvals, Error> {
    let decided = !page.job.0.is_empty();
    let request = v1::ListApprovalsRequest {
        approval: String::new(),
        job: page.job.0,
        decided,
        page: page.page,
        limit: page.limit,
        within: None,
    };
    Ok(Approvals::from(&calls.fleet(FleetClient::list_approvals, request).await?))
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the approval or of the job that waits for it, or a unique prefix.
    pub approval: String,
}

async fn get(calls: Calls, which: Which) -> Result<Approval, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("approval `{}` does not exist", which.approval));
    let request = v1::ListApprovalsRequest { approval: which.approval.clone(), ..v1::ListApprovalsRequest::default() };
    let response = calls.fleet(FleetClient::list_approvals, request).await?;
    response.approvals.first().map(Approval::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Decision {
    /// Id of the approval or of the job that waits for it, or a unique prefix.
    pub approval: String,
    /// Note or reason, kept with the decision.
    #[serde(default)]
    pub note: String,
    /// Emergency override: decide in place of the approvers. The decision is marked.
    #[serde(default, rename = "override")]
    pub is_override: bool,
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Grant {
    #[serde(flatten)]
    pub decision: Decision,
    /// Data of the form. It becomes the output of the task.
    #[serde(default)]
    pub data: Option<Value>,
}

async fn grant(calls: Calls, grant: Grant) -> Result<DecidedApproval, Error> {
    let data = grant.data.map(|data| data.to_string().into_bytes()).unwrap_or_default();
    decide(&calls, grant.decision, v1::ApprovalAction::Grant, data).await
}

async fn deny(calls: Calls, decision: Decision) -> Result<DecidedApproval, Error> {
    decide(&calls, decision, v1::ApprovalAction::Deny, Vec::new()).await
}

async fn decide(
    calls: &Calls,
    decision: Decision,
    action: v1::ApprovalAction,
    data: Vec<u8>,
) -> Result<DecidedApproval, Error> {
    let Decision { approval, note, is_override } = decision;
    let request = v1::DecideApprovalRequest { approval, action: action.into(), data, note, r#override: is_override };
    Ok(DecidedApproval::from(&calls.fleet(FleetClient::decide_approval, request).await?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::parse;

    #[test]
    fn empty_job_does_not_select_all_approvals() {
        assert!(parse::<Page>(json!({})).is_ok());

        let error = parse::<Page>(json!({ "job": "" })).unwrap_err();
        assert!(error.message.starts_with("job: it is empty"), "{}", error.message);
    }
}
