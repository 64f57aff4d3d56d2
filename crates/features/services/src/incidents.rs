//! Brings the entries that the planner has written for incidents to those incidents. An entry stays in its service until it has
//! arrived, so a new leader delivers it if the previous one could not.

use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_planner::{IncidentNote, State, World};
use fleet_service_spec::ServiceName;

use crate::ServicesContext;

/// The pause after a delivery that has failed.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// An entry for the incident about one trouble of one service.
#[derive(Clone, Debug)]
pub struct IncidentEntry {
    /// Identifies the entry.
    pub id: String,
    /// The title of the incident, which names the service and its trouble.
    pub title: String,
    /// The severity of a new incident.
    pub severity: &'static str,
    /// What happened, or the action that was taken.
    pub text: String,
    /// Whether the trouble is over.
    pub is_recovery: bool,
}

/// Delivers entries for ever.
pub(crate) async fn deliver(shared: &ServicesContext) {
    let mut snapshots = shared.local.snapshot.subscribe();
    loop {
        let first = snapshots
            .borrow_and_update()
            .state
            .services
            .values()
            .find_map(|service| Some((service.name.clone(), service.incident_notes.first()?.clone())));
        let Some((name, note)) = first else {
            match snapshots.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        };
        let delivered = match shared.areas.add_to_incident(entry(&name, &note)).await {
            // The service has the same text among its own notes.
            Err(error) if error.kind == ErrorKind::ResourceExhausted => {
                tracing::warn!(%error, service = %name, "no incident was opened");
                Ok(())
            }
            delivered => delivered,
        };
        let forget = |state: &mut State, _: &World| {
            state.services.entry(name).and_modify(|service| service.incident_notes.retain(|own| own.id != note.id));
            Ok(())
        };
        if delivered.is_err() || shared.change("note an incident", forget).await.is_err() {
            tokio::time::sleep(AGAIN_AFTER).await;
        }
    }
}

fn entry(service: &ServiceName, note: &IncidentNote) -> IncidentEntry {
    let (trouble, severity) = note.trouble.words();
    let title = format!("Service {service} {trouble}");
    let (id, text, is_recovery) = (note.id.clone(), note.text.clone(), note.is_recovery);
    IncidentEntry { id, title, severity, text, is_recovery }
}
