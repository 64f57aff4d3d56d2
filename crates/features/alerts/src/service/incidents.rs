//! Opens, lists and changes incidents.

use fleet_core::{Clock, Error, site_clock};
use fleet_protocol::pb::v1;
use fleet_site_access::{documents, not_found};
use fleet_store::StateReader;

use crate::alerting::{Alerting, all};
use crate::incident::{Entry, Incident, Level, State, name_of};
use crate::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX, TITLE_BYTES_MAX};
use crate::text::{field, invalid, line, required};

/// The steps, with the states to which they lead.
const STEPS: [(&str, Option<State>); 5] = [
    ("ack", Some(State::Acknowledged)),
    ("note", None),
    ("mitigate", Some(State::Mitigated)),
    ("resolve", Some(State::Resolved)),
    ("review", Some(State::Reviewed)),
];

pub(super) async fn open(alerting: &Alerting, request: v1::OpenIncidentRequest) -> Result<v1::Incident, Error> {
    let title = required("title", &request.title, TITLE_BYTES_MAX)?.replace('\n', " ");
    let level = level_of(&request.severity)?.unwrap_or(Level::Sev3);
    let owner = field("owner", &request.owner, NAME_BYTES_MAX)?;
    let entry = entry_of(&request.description, &request.request_id, request.by)?;
    let mut batch = alerting.batch().await?;
    let known = all::<Incident>(&batch.state)?;
    if let Some(same) = known.iter().find(|incident| incident.knows(&entry.request_id)) {
        return Ok(view(same, true));
    }
    let incident = Incident::open(&known, title, level, owner, entry)?;
    batch.put_incident(&known, &incident)?;
    batch.notices.push(incident.notice(incident.opened_at));
    batch.commit().await?;
    Ok(view(&incident, true))
}

pub(super) fn list(
    alerting: &Alerting,
    request: &v1::ListIncidentsRequest,
) -> Result<v1::ListIncidentsResponse, Error> {
    let state = alerting.site.reader()?;
    if !request.incident.is_empty() {
        return Ok(v1::ListIncidentsResponse { incidents: vec![view(&find(&state, &request.incident)?, true)] });
    }
    let known = all::<Incident>(&state)?;
    let wanted = known.iter().rev().filter(|incident| request.all || !incident.is_over());
    Ok(v1::ListIncidentsResponse { incidents: wanted.map(|incident| view(incident, false)).collect() })
}

pub(super) async fn change(alerting: &Alerting, request: v1::ChangeIncidentRequest) -> Result<v1::Incident, Error> {
    let step = STEPS.into_iter().find(|(name, _)| *name == request.step);
    let (_, state) = step.ok_or_else(|| invalid("the step must be ack, note, mitigate, resolve or review"))?;
    let (level, owner) = (level_of(&request.severity)?, field("owner", &request.owner, NAME_BYTES_MAX)?);
    let mut entry = entry_of(&request.text, &request.request_id, request.by)?;
    let mut batch = alerting.batch().await?;
    let before = find(&batch.state, &request.incident)?;
    if before.knows(&entry.request_id) {
        return Ok(view(&before, true));
    }
    let (mut incident, now) = (before.clone(), entry.at);
    if !owner.is_empty() && owner != incident.owner {
        entry.text = format!("{} The owner is now {owner}.", entry.text).trim().to_owned();
        incident.owner = owner;
    }
    if let Some(level) = level.filter(|level| *level != incident.level) {
        entry.text = format!("{} The severity is now {}.", entry.text, level.words().0).trim().to_owned();
        incident.level = level;
    }
    if state.is_none() && entry.text.is_empty() {
        return Err(invalid("the note is empty"));
    }
    incident.advance(state, entry)?;
    if !before.is_over() && (incident.state != before.state || incident.level != before.level) {
        let mut notice = incident.notice(now);
        // Those who were notified also learn that it is now less severe.
        notice.severity = notice.severity.max(before.level.severity());
        batch.notices.push(notice);
    }
    batch.put(&name_of(incident.number), &incident)?;
    batch.commit().await?;
    Ok(view(&incident, true))
}

/// The incident called `INC-7`, `inc7` or `7`.
fn find(state: &StateReader, id: &str) -> Result<Incident, Error> {
    let number = id.trim().to_ascii_lowercase().trim_start_matches("inc").trim_start_matches(['-', '#']).parse().ok();
    let found = number.map(|number| documents::get::<Incident>(state, &name_of(number))).transpose()?.flatten();
    let missing =
        || not_found("incident", &line(id, NAME_BYTES_MAX)).with_next_step("Run `fleetctl incident list --all`.");
    found.map(|stored| stored.value).ok_or_else(missing)
}

fn level_of(text: &str) -> Result<Option<Level>, Error> {
    let wrong = || invalid("the severity must be SEV1 to SEV4, P1 to P4, critical, high, medium or low");
    (!text.is_empty()).then(|| Level::parse(text).ok_or_else(wrong)).transpose()
}

fn entry_of(text: &str, request_id: &str, by: String) -> Result<Entry, Error> {
    let (text, request_id) = (field("text", text, TEXT_BYTES_MAX)?, field("id", request_id, NAME_BYTES_MAX)?);
    Ok(Entry { at: site_clock().now(), kind: String::new(), by, text, request_id })
}

fn view(incident: &Incident, has_timeline: bool) -> v1::Incident {
    let ((state, next_step), (severity, severity_name, _)) = (incident.state.words(), incident.level.words());
    let timeline = incident.timeline.iter().filter(|_| has_timeline).cloned();
    v1::Incident {
        incident_id: incident.id(),
        title: incident.title.clone(),
        severity: severity.to_owned(),
        severity_name: severity_name.to_owned(),
        state: state.to_owned(),
        owner: incident.owner.clone(),
        opened_ms: incident.opened_at.0,
        respond_by_ms: incident.respond_by().map_or(0, |deadline| deadline.0),
        escalations: incident.escalations,
        alerts_firing: u32::try_from(incident.alerts.len()).unwrap_or(u32::MAX),
        next_step: next_step.to_owned(),
        timeline: timeline
            .map(|Entry { at, kind, by, text, .. }| v1::IncidentEntry { at_ms: at.0, kind, by, text })
            .collect(),
    }
}
