//! Incidents.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{all, text, time};

/// An incident.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Incident>)]
pub struct Incident {
    pub incident_id: String,
    pub title: String,
    pub severity: IncidentSeverity,
    pub severity_name: String,
    pub state: IncidentState,
    pub owner: Option<String>,
    pub opened_at: Option<String>,
    pub respond_by: Option<String>,
    pub escalations: u32,
    pub alerts_firing: u32,
    pub next_step: Option<String>,
    /// Empty in lists.
    pub timeline: Vec<IncidentEntry>,
}

impl From<&v1::Incident> for Incident {
    fn from(incident: &v1::Incident) -> Self {
        Self {
            incident_id: incident.incident_id.clone(),
            title: incident.title.clone(),
            severity: incident.severity.as_str().into(),
            severity_name: incident.severity_name.clone(),
            state: incident.state.as_str().into(),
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
#[schemars(transform = described_by::<v1::IncidentEntry>)]
pub struct IncidentEntry {
    pub at: Option<String>,
    pub kind: String,
    pub by: String,
    pub text: Option<String>,
}

impl From<&v1::IncidentEntry> for IncidentEntry {
    fn from(entry: &v1::IncidentEntry) -> Self {
        Self { at: time(entry.at_ms), kind: entry.kind.clone(), by: entry.by.clone(), text: text(&entry.text) }
    }
}

/// The incidents of a site, the newest first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListIncidentsResponse>)]
pub struct Incidents {
    pub incidents: Vec<Incident>,
}

impl From<&v1::ListIncidentsResponse> for Incidents {
    fn from(response: &v1::ListIncidentsResponse) -> Self {
        Self { incidents: all(&response.incidents) }
    }
}

states! {
    /// The state of an incident.
    IncidentState {
        Open = "open",
        Acknowledged = "acknowledged",
        Mitigated = "mitigated",
        Resolved = "resolved",
        Reviewed = "reviewed",
    }

    /// How serious an incident is. `SEV1` is the most serious.
    IncidentSeverity {
        Sev1 = "SEV1",
        Sev2 = "SEV2",
        Sev3 = "SEV3",
        Sev4 = "SEV4",
    }
}
