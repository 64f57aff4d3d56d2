//! Incidents.

use schemars::JsonSchema;
use serde::Serialize;

use super::{all, text, time};
use crate::pb::v1;

/// An incident.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Incident {
    incident_id: String,
    title: String,
    severity: String,
    severity_name: String,
    state: String,
    owner: Option<String>,
    opened_at: Option<String>,
    respond_by: Option<String>,
    escalations: u32,
    alerts_firing: u32,
    next_step: Option<String>,
    /// Empty in lists.
    timeline: Vec<IncidentEntry>,
}

impl From<&v1::Incident> for Incident {
    fn from(incident: &v1::Incident) -> Self {
        Self {
            incident_id: incident.incident_id.clone(),
            title: incident.title.clone(),
            severity: incident.severity.clone(),
            severity_name: incident.severity_name.clone(),
            state: incident.state.clone(),
            owner: text(&incident.owner),
            opened_at: time(incident.opened_ms),
            respond_by: time(incident.respond_by_ms),
            escalations: incident.escalations,
            alerts_firing: incident.alerts_firing,
            next_step: text(&incident.next_step),
            timeline: all(&incident.timeline),
        }
    }
}

/// An entry of the timeline of an incident.
#[derive(Clone, Debug, JsonSchema, Serialize)]
struct IncidentEntry {
    at: Option<String>,
    kind: String,
    by: String,
    text: Option<String>,
}

impl From<&v1::IncidentEntry> for IncidentEntry {
    fn from(entry: &v1::IncidentEntry) -> Self {
        Self { at: time(entry.at_ms), kind: entry.kind.clone(), by: entry.by.clone(), text: text(&entry.text) }
    }
}

/// The incidents of a site, the newest first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Incidents {
    incidents: Vec<Incident>,
}

impl From<&v1::ListIncidentsResponse> for Incidents {
    fn from(response: &v1::ListIncidentsResponse) -> Self {
        Self { incidents: all(&response.incidents) }
    }
}
