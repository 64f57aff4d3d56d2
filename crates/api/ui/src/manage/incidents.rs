//! The list of incidents, and the page of one.

use fleet_core::Error;
use fleet_operations::alerts::incidents;
use fleet_operations::alerts::incidents::views::{Incident, IncidentEntry, IncidentState};
use fleet_operations::input::Text;
use fleet_operations::output::time_ms;
use maud::{Html, html};
use serde_json::{Value, json};

use crate::action::{Action, Look, Open, Runs};
use crate::address::Address;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

const OPEN: Action = Action {
    fields: &["title", "severity", "owner", "description"],
    keywords,
    ..Action::new(
        "incident_open",
        &Open(incidents::OPEN, address),
        ["Open an incident", "Open the incident", "The incident is open"],
    )
};
const ACK: Action =
    Action::new("incident_ack", &incidents::ACK, ["Acknowledge", "Acknowledge the incident", "It is acknowledged"]);
const NOTE: Action = Action {
    more_fields: &["owner", "severity"],
    ..step("incident_note", &incidents::NOTE, ["Add a note", "Add the note", "The note is added"])
};
const MITIGATE: Action =
    step("incident_mitigate", &incidents::MITIGATE, ["Mitigate", "Mark as mitigated", "It is mitigated"]);
const RESOLVE: Action =
    step("incident_resolve", &incidents::RESOLVE, ["Resolve", "Mark as resolved", "It is resolved"]);
const REVIEW: Action = step("incident_review", &incidents::REVIEW, ["Review", "Record the review", "It is reviewed"]);

pub(super) const ACTIONS: &[Action] = &[OPEN, ACK, NOTE, MITIGATE, RESOLVE, REVIEW];

const fn step(id: &'static str, operation: &'static dyn Runs, texts: [&'static str; 3]) -> Action {
    Action { fields: &["text"], keywords, ..Action::new(id, operation, texts) }
}

fn keywords() -> Value {
    json!({
        "severity": {
            "enum": ["SEV1", "SEV2", "SEV3", "SEV4"],
            "description": "SEV1: complete outage. SEV2: a major feature fails. SEV3: a minor one. SEV4: little impact.",
        },
        "text": { "format": "textarea" },
        "description": { "format": "textarea" },
    })
}

fn address(visit: &Visit, incident: &Incident) -> Address {
    visit.to("/incidents").below(&incident.incident_id)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let incidents = visit.read(incidents::LIST, incidents::Listing { all: true }).await?.incidents;
    let columns = vec![
        Column::new("Incident", "incidentId", |row: &Incident| json!(row.incident_id)).narrow(),
        Column::new("Title", "title", |row: &Incident| json!(row.title)),
        Column::state("State", "state", |row: &Incident| json!(row.state)),
        Column::new("Severity", "severity", |row: &Incident| json!(row.severity)).narrow(),
        Column::new("Owner", "owner", |row: &Incident| json!(row.owner)).narrow().wide(),
        Column::time("Respond by", "respondBy", &visit, |row: &Incident| json!(row.respond_by)).wide(),
        Column::time("Opened", "openedAt", &visit, |row: &Incident| json!(row.opened_at)).wide(),
    ];
    let table =
        Table::new(&visit, "incidents", columns).link(|incident| address(&visit, incident)).empty(notice::empty(
            "Nothing has happened yet",
            "A critical alert opens an incident. You can open one too.",
            html! {},
        ));
    let is_unresolved = |incident: &&Incident| {
        matches!(incident.state, IncidentState::Open | IncidentState::Acknowledged | IncidentState::Mitigated)
    };
    let title = match incidents.iter().filter(is_unresolved).count() {
        0 => "No unresolved incidents".to_owned(),
        count => text::count(count, "unresolved incident"),
    };
    let content = html! {
        (parts::heading(&title, html! {}, OPEN.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(&incidents)) }
    };
    Ok(Page::new("Incidents", content).live(&["alert"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let which = incidents::Which { incident: Text(visit.segment("incident").to_owned()) };
    let incident = visit.read(incidents::SHOW, which).await?;
    let id = incident.incident_id.as_str();
    let actions: &[Action] = match incident.state {
        IncidentState::Open => &[ACK, RESOLVE, NOTE],
        IncidentState::Acknowledged => &[MITIGATE, RESOLVE, NOTE],
        IncidentState::Mitigated => &[RESOLVE, NOTE],
        IncidentState::Resolved => &[REVIEW, NOTE],
        _ => &[NOTE],
    };
    let buttons = html! {
        @for (index, action) in actions.iter().enumerate() {
            (action.button(&visit, &[("incident", id)], if index == 0 { Look::Main } else { Look::Plain }))
        }
    };
    let content = html! {
        (parts::heading(&format!("{id}: {}", incident.title), state::badge(&incident.state), buttons))
        div.columns {
            (parts::sheet("Timeline", timeline(&visit, &incident.timeline)))
            (parts::sheet("Response", response(&visit, &incident)))
        }
    };
    Ok(Page::new(format!("Incident {id}"), content).live(&["alert"]))
}

fn timeline(visit: &Visit, entries: &[IncidentEntry]) -> Html {
    let columns = vec![
        Column::new("Entry", "kind", |row: &IncidentEntry| json!(row.kind)).narrow(),
        Column::new("Text", "text", |row: &IncidentEntry| json!(row.text))
            .cell(|entry| html! { span.whole { (entry.text.as_deref().unwrap_or_default()) } }),
        Column::new("By", "by", |row: &IncidentEntry| json!(row.by)).narrow().wide(),
        Column::time("When", "at", visit, |row: &IncidentEntry| json!(row.at)),
    ];
    Table::new(visit, "timeline", columns).render(entries)
}

fn response(visit: &Visit, incident: &Incident) -> Html {
    let (firing, escalations) = (incident.alerts_firing, incident.escalations);
    parts::facts([
        ("Severity", html! { (incident.severity) ", " (incident.severity_name) }),
        ("Owner", text::name(incident.owner.as_deref().unwrap_or("nobody"))),
        ("Opened", time::exact(time_ms(&incident.opened_at))),
        ("Respond by", time::relative(time_ms(&incident.respond_by), visit.now_ms())),
        ("Escalated", html! { @if escalations > 0 { (text::count(escalations, "time")) } }),
        ("Alerts", html! { @if firing > 0 { a href=(visit.to("/alerts")) { (firing) " firing" } } }),
        ("Next step", text::message(incident.next_step.as_deref().unwrap_or_default())),
    ])
}
