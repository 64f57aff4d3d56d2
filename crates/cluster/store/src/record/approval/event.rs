//! Events about approvals. They let other programs notify the approvers.

use fleet_core::{JobId, SiteName, Timestamp};
use serde::Serialize;

use super::super::content::Content;
use super::super::event::EventPlace;
use super::super::lifecycle::{Headers, event_about};
use super::Approval;
use crate::Error;

/// A change of an approval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ApprovalStep {
    /// It was opened.
    Requested,
    /// It was granted.
    Granted,
    /// It was denied.
    Denied,
    /// There was no decision in time.
    Expired,
    /// It went to the next level of approvers.
    Escalated,
    /// The approvers are reminded.
    Reminded,
    /// The job no longer waits for it.
    Withdrawn,
}

/// Each field has a fixed place, because all members must write the same bytes.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Data<'a> {
    approval: String,
    job: String,
    task: &'a str,
    title: &'a str,
    approvers: &'a [String],
    level: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    due_at: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    decision: Option<DecisionData<'a>>,
}

#[derive(Serialize)]
struct DecisionData<'a> {
    state: &'static str,
    by: &'a str,
    note: &'a str,
    #[serde(rename = "override")]
    is_override: bool,
}

impl ApprovalStep {
    /// All variants.
    pub const ALL: [Self; 7] =
        [Self::Requested, Self::Granted, Self::Denied, Self::Expired, Self::Escalated, Self::Reminded, Self::Withdrawn];

    const fn word(self) -> &'static str {
        match self {
            Self::Requested => "requested",
            Self::Granted => "granted",
            Self::Denied => "denied",
            Self::Expired => "expired",
            Self::Escalated => "escalated",
            Self::Reminded => "reminded",
            Self::Withdrawn => "withdrawn",
        }
    }

    /// The type of the event.
    pub fn type_name(self) -> String {
        format!("io.fleet.approval.{}.v1", self.word())
    }

    /// The change that events of the type `type_name` report, if it is one.
    pub fn of_type(type_name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|step| step.type_name() == type_name)
    }

    /// The event about the approval `id` after this change, which `site` stores at `place` since `at`. Each member
    /// writes it into its state, so its JSON must never change.
    ///
    /// # Errors
    /// If it cannot be written as JSON.
    pub fn event(
        self,
        id: JobId,
        approval: &Approval,
        site: &SiteName,
        place: EventPlace,
        at: Timestamp,
    ) -> Result<Content, Error> {
        let decision = approval.decision.as_ref().map(|decision| DecisionData {
            state: decision.verdict.as_str(),
            by: &decision.by,
            note: &decision.note,
            is_override: decision.is_override,
        });
        let due = if decision.is_none() { approval.due } else { None };
        let data = Data {
            approval: id.to_string(),
            job: approval.job.to_string(),
            task: &approval.request.task,
            title: &approval.request.title,
            approvers: approval.approvers(),
            level: approval.level,
            due_at: due.map(|due| due.to_string()),
            decision,
        };
        let event_id = format!("{id}/{}/{}", self.word(), place.0);
        event_about(Headers { id: event_id, type_name: self.type_name(), site, job: approval.job, at }, data)
    }
}
