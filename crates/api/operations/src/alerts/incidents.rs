//! Incidents.

pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::alerts_client::AlertsClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{Incident, Incidents};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

operations! {
    /// List incidents, the newest first
    LIST: Listing => Incidents = "incident list", AlertsListIncidents, Get "/incidents", list;
    /// Open an incident and notify the receivers
    OPEN: New => Incident = "incident open", AlertsOpenIncident, Post "/incidents", open;
    /// Show an incident with its timeline
    SHOW: Which => Incident = "incident show", AlertsListIncidents, Get "/incidents/{incident}", show;
    /// Take an incident, which stops its escalation
    ACK: Change => Incident = "incident ack", AlertsChangeIncident, Post "/incidents/{incident}/ack", |calls, input| change(calls, "ack", input);
    /// Add a note to an incident, or change its owner or severity
    NOTE: Change => Incident = "incident note", AlertsChangeIncident, Post "/incidents/{incident}/note", |calls, input| change(calls, "note", input);
    /// Record that the impact of an incident is contained
    MITIGATE: Change => Incident = "incident mitigate", AlertsChangeIncident, Post "/incidents/{incident}/mitigate", |calls, input| change(calls, "mitigate", input);
    /// Record that the cause of an incident is removed
    RESOLVE: Change => Incident = "incident resolve", AlertsChangeIncident, Post "/incidents/{incident}/resolve", |calls, input| change(calls, "resolve", input);
    /// Record the lessons of a resolved incident
    REVIEW: Change => Incident = "incident review", AlertsChangeIncident, Post "/incidents/{incident}/review", |calls, input| change(calls, "review", input);
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Listing {
    /// Also list resolved incidents.
    #[serde(default)]
    #[arg(long, help = "Also list resolved ones")]
    pub all: bool,
}

async fn list(calls: Calls, listing: Listing) -> Result<Incidents, Error> {
    let request = v1::ListIncidentsRequest { incident: String::new(), all: listing.all };
    Ok(Incidents::from(&calls.fleet(AlertsClient::list_incidents, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct New {
    /// What is wrong, in one line.
    pub title: String,
    /// `SEV1` to `SEV4`, `P1` to `P4`, or `critical`, `high`, `medium`, `low`. The default is `SEV3`.
    pub severity: Option<String>,
    /// The responsible person or team.
    pub owner: Option<String>,
    /// More text.
    pub description: Option<String>,
}

async fn open(calls: Calls, new: New) -> Result<Incident, Error> {
    let request = v1::OpenIncidentRequest {
        title: new.title,
        severity: new.severity.unwrap_or_default(),
        owner: new.owner.unwrap_or_default(),
        description: new.description.unwrap_or_default(),
        request_id: calls.request_id(),
        by: String::new(),
    };
    Ok(Incident::from(&calls.fleet(AlertsClient::open_incident, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the incident, such as `INC-7`.
    pub incident: Text,
}

async fn show(calls: Calls, which: Which) -> Result<Incident, Error> {
    let request = v1::ListIncidentsRequest { incident: which.incident.0, all: true };
    let response = calls.fleet(AlertsClient::list_incidents, request).await?;
    let missing = || Error::new(ErrorKind::NotFound, "the incident does not exist");
    response.incidents.first().map(Incident::from).ok_or_else(missing)
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Change {
    /// Id of the incident, such as `INC-7`.
    #[arg(help = "Id of the incident, such as INC-7 or 7")]
    pub incident: String,
    /// The text for the timeline.
    pub text: Option<String>,
    /// A new owner.
    #[arg(long)]
    pub owner: Option<String>,
    /// A new severity.
    #[arg(long)]
    pub severity: Option<String>,
}

async fn change(calls: Calls, step: &'static str, change: Change) -> Result<Incident, Error> {
    let request = v1::ChangeIncidentRequest {
        incident: change.incident,
        step: step.to_owned(),
        text: change.text.unwrap_or_default(),
        owner: change.owner.unwrap_or_default(),
        severity: change.severity.unwrap_or_default(),
        request_id: calls.request_id(),
        by: String::new(),
    };
    Ok(Incident::from(&calls.fleet(AlertsClient::change_incident, request).await?))
}
