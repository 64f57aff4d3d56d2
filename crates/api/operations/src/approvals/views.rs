//! Approvals.

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, document, text, time};

/// A task that waits for the decision of a person.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Approval>)]
pub struct Approval {
    pub approval_id: Option<String>,
    pub job_id: Option<String>,
    pub workflow: String,
    pub site: String,
    pub task: String,
    pub title: String,
    pub description: Option<String>,
    /// The data that the task shows to the approvers, by label. Only a task with `show` has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<Map<String, Value>>,
    pub state: ApprovalState,
    #[schemars(transform = comment_of::<v1::Approval>("by"))]
    pub approvers: Vec<String>,
    pub level: u32,
    pub levels_left: u32,
    pub opened_at: Option<String>,
    pub due_at: Option<String>,
    pub form: Value,
    pub decided_by: Option<String>,
    pub decided_at: Option<String>,
    pub note: Option<String>,
    #[serde(rename = "override")]
    #[schemars(transform = comment_of::<v1::Approval>("overridden"))]
    pub overridden: bool,
}

impl From<&v1::Approval> for Approval {
    fn from(approval: &v1::Approval) -> Self {
        Self {
            approval_id: job_id(&approval.approval_id),
            job_id: job_id(&approval.job_id),
            workflow: approval.workflow.clone(),
            site: approval.site.clone(),
            task: approval.task.clone(),
            title: approval.title.clone(),
            description: text(&approval.description),
            shown: document(&approval.shown).as_object().cloned(),
            state: approval.state.as_str().into(),
            approvers: approval.by.clone(),
            level: approval.level,
            levels_left: approval.levels_left,
            opened_at: time(approval.opened_ms),
            due_at: time(approval.due_ms),
            form: document(&approval.form),
            decided_by: text(&approval.decided_by),
            decided_at: time(approval.decided_ms),
            note: text(&approval.note),
            overridden: approval.overridden,
        }
    }
}

/// A page of approvals.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListApprovalsResponse>)]
pub struct Approvals {
    pub approvals: Vec<Approval>,
    /// Where the next page begins; `null` on the last page.
    pub next: Option<String>,
}

impl From<&v1::ListApprovalsResponse> for Approvals {
    fn from(response: &v1::ListApprovalsResponse) -> Self {
        Self { approvals: all(&response.approvals), next: text(&response.next) }
    }
}

/// An approval after a decision.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::DecideApprovalResponse>)]
pub struct DecidedApproval {
    /// Whether this decision changed it. If not, the same decision was made before.
    pub changed: bool,
    pub approval: Approval,
}

impl From<&v1::DecideApprovalResponse> for DecidedApproval {
    fn from(response: &v1::DecideApprovalResponse) -> Self {
        let approval = response.approval.as_ref().unwrap_or(&v1::Approval::default()).into();
        Self { changed: response.changed, approval }
    }
}

states! {
    /// The state of an approval.
    ApprovalState {
        Open = "open",
        Granted = "granted",
        Denied = "denied",
        Expired = "expired",
        Withdrawn = "withdrawn",
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn approval() -> v1::Approval {
        v1::Approval {
            queue: "default".to_owned(),
            approval_id: vec![1; 16],
            job_id: vec![2; 16],
            workflow: "shop/pay:1.0.0".to_owned(),
            task: "/do/0/ask".to_owned(),
            title: "Pay?".to_owned(),
            description: "500 EUR".to_owned(),
            shown: br#"{"amount":500}"#.to_vec(),
            by: vec!["finance".to_owned()],
            form: br#"{"type":"object"}"#.to_vec(),
            state: "granted".to_owned(),
            opened_ms: 1_000,
            due_ms: 2_000,
            level: 1,
            levels_left: 2,
            decided_by: "admin 7".to_owned(),
            decided_ms: 1_500,
            note: "ok".to_owned(),
            overridden: true,
            site: "plant".to_owned(),
        }
    }

    #[test]
    fn approvals_have_all_keys() {
        let filled = json!({
            "approvalId": "01010101-0101-0101-0101-010101010101",
            "jobId": "02020202-0202-0202-0202-020202020202",
            "workflow": "shop/pay:1.0.0",
            "site": "plant",
            "task": "/do/0/ask",
            "title": "Pay?",
            "description": "500 EUR",
            "shown": {"amount": 500},
            "state": "granted",
            "approvers": ["finance"],
            "level": 1,
            "levelsLeft": 2,
            "openedAt": "1970-01-01T00:00:01.000Z",
            "dueAt": "1970-01-01T00:00:02.000Z",
            "form": {"type": "object"},
            "decidedBy": "admin 7",
            "decidedAt": "1970-01-01T00:00:01.500Z",
            "note": "ok",
            "override": true,
        });
        let empty = json!({
            "approvalId": null, "jobId": null, "workflow": "", "site": "", "task": "", "title": "", "description": null,
            "state": "", "approvers": [], "level": 0, "levelsLeft": 0, "openedAt": null, "dueAt": null, "form": null,
            "decidedBy": null, "decidedAt": null, "note": null, "override": false,
        });
        let page =
            v1::ListApprovalsResponse { approvals: vec![approval(), v1::Approval::default()], next: "7".to_owned() };
        let shown = serde_json::to_value(Approvals::from(&page)).unwrap();
        assert_eq!(shown, json!({ "approvals": [filled, empty], "next": "7" }));
        let decided = v1::DecideApprovalResponse { approval: Some(approval()), changed: true };
        let shown = serde_json::to_value(DecidedApproval::from(&decided)).unwrap();
        assert_eq!(shown, json!({ "changed": true, "approval": filled }));
        let shown = serde_json::to_value(DecidedApproval::from(&v1::DecideApprovalResponse::default())).unwrap();
        assert_eq!(shown, json!({ "changed": false, "approval": empty }));
    }
}
