//! Lifecycle events: the language's own events about the execution of workflows.

use std::collections::BTreeMap;

use fleet_contracts::cloud::{Attributes, CloudEvent, Definition, JobData};
use fleet_core::{JobId, SiteName, Timestamp, WorkflowName};
use fleet_journal::error::ErrorObject;
use fleet_journal::lifecycle::{event_type, event_word};
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};

use crate::events::record::EventPlace;

/// The subject in the types of these events.
const SUBJECT: &str = "workflow";

/// A change of a job for which the language has an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Milestone {
    /// Its first robot started it.
    Started,
    /// An operator paused it.
    Suspended,
    /// An operator resumed it.
    Resumed,
    /// It was cancelled.
    Cancelled,
    /// It ended without output.
    Faulted,
    /// It ended with output.
    Completed,
}

/// How long lifecycle events are stored even if no job waits for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventDemand {
    /// One day after the last request for them.
    pub until: Timestamp,
}

/// The job of an event.
#[derive(Clone, Copy, Debug)]
pub struct About<'a> {
    /// Its id.
    pub job: JobId,
    /// Its workflow.
    pub workflow: &'a WorkflowName,
    /// The site that runs it.
    pub site: &'a SiteName,
    /// The error that ended it.
    pub error: Option<&'a Content>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Kept<D> {
    cloud_event: CloudEvent<D>,
}

/// The attributes of an event about a job.
pub(crate) struct Headers<'a> {
    /// Its id, unique at the site.
    pub(crate) id: String,
    /// Its type.
    pub(crate) type_name: String,
    /// The site.
    pub(crate) site: &'a SiteName,
    /// The job, its subject.
    pub(crate) job: JobId,
    /// Its time.
    pub(crate) at: Timestamp,
}

/// An event as it is stored. The order of its fields is fixed, because all members must write the same bytes.
pub(crate) fn event_about(headers: Headers<'_>, data: impl Serialize) -> Result<Content, Error> {
    let Headers { id, type_name, site, job, at } = headers;
    let (source, time, subject) = (format!("/fleet/{site}"), at.to_string(), Some(job.to_string()));
    let cloud_event = Attributes { id, source, type_name, time, subject }.with(data);
    let json = serde_json::to_vec(&Kept { cloud_event });
    json.map(Content::inline).map_err(|error| Error::corrupt("event's JSON", error.to_string()))
}

impl Milestone {
    /// All variants.
    pub const ALL: [Self; 6] =
        [Self::Started, Self::Suspended, Self::Resumed, Self::Cancelled, Self::Faulted, Self::Completed];

    const fn word(self) -> &'static str {
        match self {
            Self::Started => "started",
            Self::Suspended => "suspended",
            Self::Resumed => "resumed",
            Self::Cancelled => "cancelled",
            Self::Faulted => "faulted",
            Self::Completed => "completed",
        }
    }

    /// The type of the event.
    pub fn type_name(self) -> String {
        event_type(SUBJECT, self.word())
    }

    /// The variant whose events have this type.
    pub fn of_type(type_name: &str) -> Option<Self> {
        let word = event_word(SUBJECT, type_name)?;
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }

    /// The event about a job that a site stores at `place` since `at`. Each member writes it into its state, so its
    /// JSON must never change.
    ///
    /// # Errors
    /// If it cannot be written as JSON.
    pub fn event(self, about: &About<'_>, place: EventPlace, at: Timestamp) -> Result<Content, Error> {
        let About { job, workflow, site, error } = *about;
        let word = self.word();
        let WorkflowName { namespace, name, version } = workflow.clone();
        let data = JobData {
            name: format!("{}-{job}.{}", workflow.name, workflow.namespace),
            definition: (self == Self::Started).then_some(Definition { namespace, name, version }),
            at: BTreeMap::from([(format!("{word}At"), at.to_string())]),
            error: (self == Self::Faulted).then(|| error_of(error)),
        };
        let id = format!("{job}/{word}/{}", place.0);
        event_about(Headers { id, type_name: self.type_name(), site, job, at }, data)
    }
}

/// The error in `content`, if it is inline and so short enough for an event. It has no response, because older members
/// do not write one.
fn error_of(content: Option<&Content>) -> ErrorObject {
    let found = match content {
        Some(Content::Inline(payload)) => serde_json::from_slice(payload.as_slice()).ok(),
        Some(Content::Blob { .. }) | None => None,
    };
    let error =
        found.unwrap_or_else(|| ErrorObject::standard("runtime", 500, "Workflow ended", "`fleetctl job get` says why"));
    ErrorObject { response: None, ..error }
}

#[cfg(test)]
mod tests {
    use fleet_journal::cloud_event;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn lifecycle_events_have_all_fields_of_the_language() {
        let workflow =
            WorkflowName { namespace: "shop".to_owned(), name: "pay".to_owned(), version: "1.0.0".to_owned() };
        let (job, site) = (JobId::from_bytes([1; 16]), SiteName::default());
        let broken = Content::inline(r#"{"type":"x","status":500,"title":"boom","response":{"headers":{}}}"#);
        let about = About { job, workflow: &workflow, site: &site, error: Some(&broken) };
        for kind in Milestone::ALL {
            assert_eq!(Milestone::of_type(&kind.type_name()), Some(kind));
            let Content::Inline(json) = kind.event(&about, EventPlace(7), Timestamp(1)).unwrap() else { panic!() };
            let kept: Value = serde_json::from_slice(json.as_slice()).unwrap();
            let event = cloud_event::CloudEvent::new(kept["cloudEvent"].as_object().unwrap().clone()).unwrap();
            assert_eq!(event.type_name(), kind.type_name());
            let event = event.to_json();
            assert_eq!(event["data"]["name"], json!(format!("pay-{job}.shop")));
            assert_eq!(event["data"][format!("{}At", kind.word())], json!("1970-01-01T00:00:00.001Z"));
            let error = (kind == Milestone::Faulted).then(|| json!({"type": "x", "status": 500, "title": "boom"}));
            assert_eq!(event["data"].get("error"), error.as_ref(), "{kind:?}");
        }
        assert_eq!(Milestone::of_type("io.serverlessworkflow.workflow.status-changed.v1"), None);
        assert_eq!(Milestone::of_type("paid"), None);
    }
}
