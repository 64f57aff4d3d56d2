//! Events about approvals. They let other programs notify the approvers.

use fleet_contracts::cloud::{ApprovalData, DecisionData};
use fleet_core::{JobId, SiteName, Timestamp};
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

use super::Approval;
use crate::events::record::EventPlace;
use crate::events::record::lifecycle::{Headers, event_about};

/// A change of an approval. It is stored, so new variants go at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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

impl ApprovalStep {
    /// All variants.
    pub const ALL: [Self; 7] =
        [Self::Requested, Self::Granted, Self::Denied, Self::Expired, Self::Escalated, Self::Reminded, Self::Withdrawn];

    /// Its name, such as `requested`.
    pub const fn word(self) -> &'static str {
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
        let data = ApprovalData {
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
