//! Incidents.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use fleet_protocol::views::{Incident, Incidents};
use schemars::JsonSchema;
use serde::Deserialize;
use uuid::Uuid;

use crate::calls::Calls;
use crate::input::Text;
use crate::operation::Operation;
use crate::operation::Verb::{Get, Post};

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    let step = Method::AlertsChangeIncident;
    vec![
        Operation::new("incident list", Method::AlertsListIncidents, (Get, "/incidents"), "List incidents, the newest first", list),
        Operation::new("incident open", Method::AlertsOpenIncident, (Post, "/incidents"), "Open an incident and notify the receivers", open),
        Operation::new("incident show", Method::AlertsListIncidents, (Get, "/incidents/{incident}"), "Show an incident with its timeline", show),
        Operation::new("incident ack", step, (Post, "/incidents/{incident}/ack"), "Take an incident, which stops its escalation", |calls, input| change(calls, "ack", input)),
        Operation::new("incident note", step, (Post, "/incidents/{incident}/note"), "Add a note to an incident, or change its owner or severity", |calls, input| change(calls, "note", input)),
        Operation::new("incident mitigate", step, (Post, "/incidents/{incident}/mitigate"), "Record that the impact of an incident is contained", |calls, input| change(calls, "mitigate", input)),
        Operation::new("incident resolve", step, (Post, "/incidents/{incident}/resolve"), "Record that the cause of an incident is removed", |calls, input| change(calls, "resolve", input)),
        Operation::new("incident review", step, (Post, "/incidents/{incident}/review"), "Record the lessons of a resolved incident", |calls, input| change(calls, "review", input)),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct Listing {
    /// Also list resolved incidents.
    #[serde(default)]
    all: bool,
}

async fn list(calls: Calls, listing: Listing) -> Result<Incidents, Error> {
    let request = v1::ListIncidentsRequest { incident: String::new(), all: listing.all };
    Ok(Incidents::from(&calls.fleet(AlertsClient::list_incidents, request).await?))
}

#[derive(Deserialize, JsonSchema)]
struct New {
    /// What is wrong, in one line.
    title: String,
    /// `SEV1` to `SEV4`, `P1` to `P4`, or `critical`, `high`, `medium`, `low`. The default is `SEV3`.
    severity: Option<String>,
    /// The responsible person or team.
    owner: Option<String>,
    /// More text.
    description: Option<String>,
}

async fn open(calls: Calls, new: New) -> Result<Incident, Error> {
    let request = v1::OpenIncidentRequest {
        title: new.title,
        severity: new.severity.unwrap_or_default(),
        owner: new.owner.unwrap_or_default(),
        description: new.description.unwrap_or_default(),
        request_id: Uuid::new_v4().to_string(),
        by: String::new(),
    };
    Ok(Incident::from(&calls.fleet(AlertsClient::open_incident, request).await?))
}

#[derive(Deserialize, JsonSchema)]
struct Which {
    /// Id of the incident, such as `INC-7`.
    incident: Text,
}

async fn show(calls: Calls, which: Which) -> Result<Incident, Error> {
    let request = v1::ListIncidentsRequest { incident: which.incident.0, all: true };
    let response = calls.fleet(AlertsClient::list_incidents, request).await?;
    let missing = || Error::new(ErrorKind::NotFound, "the incident does not exist");
    response.incidents.first().map(Incident::from).ok_or_else(missing)
}

#[derive(Deserialize, JsonSchema)]
struct Change {
    /// Id of the incident, such as `INC-7`.
    incident: String,
    /// The text for the timeline.
    text: Option<String>,
    /// A new owner.
    owner: Option<String>,
    /// A new severity.
    severity: Option<String>,
}

async fn change(calls: Calls, step: &'static str, change: Change) -> Result<Incident, Error> {
    let request = v1::ChangeIncidentRequest {
        incident: change.incident,
        step: step.to_owned(),
        text: change.text.unwrap_or_default(),
        owner: change.owner.unwrap_or_default(),
        severity: change.severity.unwrap_or_default(),
        request_id: Uuid::new_v4().to_string(),
        by: String::new(),
    };
    Ok(Incident::from(&calls.fleet(AlertsClient::change_incident, request).await?))
}
