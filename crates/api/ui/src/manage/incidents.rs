//! The list of incidents, and the page of one.

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::count_in;
use crate::action::{Action, Look, Then};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

const OPEN: Action = Action {
    fields: &["title", "severity", "owner", "description"],
    keywords,
    then: Then::Open(|visit, incident| visit.to("/incidents").below(incident.text("incidentId"))),
    ..Action::new(
        "incident_open",
        &fleet_operations::incidents::OPEN,
        ["Open an incident", "Open the incident", "The incident is open"],
    )
};
const ACK: Action = Action::new(
    "incident_ack",
    &fleet_operations::incidents::ACK,
    ["Acknowledge", "Acknowledge the incident", "It is acknowledged"],
);
const NOTE: Action = Action {
    more_fields: &["owner", "severity"],
    ..step("incident_note", &fleet_operations::incidents::NOTE, ["Add a note", "Add the note", "The note is added"])
};
const MITIGATE: Action = step(
    "incident_mitigate",
    &fleet_operations::incidents::MITIGATE,
    ["Mitigate", "Mark as mitigated", "It is mitigated"],
);
const RESOLVE: Action =
    step("incident_resolve", &fleet_operations::incidents::RESOLVE, ["Resolve", "Mark as resolved", "It is resolved"]);
const REVIEW: Action =
    step("incident_review", &fleet_operations::incidents::REVIEW, ["Review", "Record the review", "It is reviewed"]);

pub(super) const ACTIONS: &[Action] = &[OPEN, ACK, NOTE, MITIGATE, RESOLVE, REVIEW];

const fn step(id: &'static str, operation: &'static dyn crate::action::Runs, texts: [&'static str; 3]) -> Action {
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

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("incident list", json!({ "all": true })).await?;
    let incidents = found.items("incidents");
    let columns = vec![
        Column::new("Incident", "incidentId").narrow(),
        Column::new("Title", "title"),
        Column::state("State", "state"),
        Column::new("Severity", "severity").narrow(),
        Column::new("Owner", "owner").narrow().wide(),
        Column::time("Respond by", "respondBy", &visit).wide(),
        Column::time("Opened", "openedAt", &visit).wide(),
    ];
    let table = Table::new(&visit, "incidents", columns)
        .link(|incident| visit.to("/incidents").below(incident.text("incidentId")))
        .empty(notice::empty(
            "Nothing has happened yet",
            "A critical alert opens an incident. You can open one too.",
            html! {},
        ));
    let title = match count_in(incidents, &["open", "acknowledged", "mitigated"]) {
        0 => "No unresolved incidents".to_owned(),
        count => text::count(count, "unresolved incident"),
    };
    let content = html! {
        (parts::heading(&title, html! {}, OPEN.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(incidents)) }
    };
    Ok(Page::new("Incidents", content).live(&["alert"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let incident = visit.read_json("incident show", json!({ "incident": visit.segment("incident") })).await?;
    let (id, state) = (incident.text("incidentId"), incident.text("state"));
    let actions: &[Action] = match state {
        "open" => &[ACK, RESOLVE, NOTE],
        "acknowledged" => &[MITIGATE, RESOLVE, NOTE],
        "mitigated" => &[RESOLVE, NOTE],
        "resolved" => &[REVIEW, NOTE],
        _ => &[NOTE],
    };
    let buttons = html! {
        @for (index, action) in actions.iter().enumerate() {
            (action.button(&visit, &[("incident", id)], if index == 0 { Look::Main } else { Look::Plain }))
        }
    };
    let content = html! {
        (parts::heading(&format!("{id}: {}", incident.text("title")), state::badge(state), buttons))
        div.columns {
            (parts::sheet("Timeline", timeline(&visit, incident.items("timeline"))))
            (parts::sheet("Response", response(&visit, &incident)))
        }
    };
    Ok(Page::new(format!("Incident {id}"), content).live(&["alert"]))
}

fn timeline(visit: &Visit, entries: &[Value]) -> Markup {
    let columns = vec![
        Column::new("Entry", "kind").narrow(),
        Column::new("Text", "text").cell(|entry| html! { span.whole { (entry.text("text")) } }),
        Column::new("By", "by").narrow().wide(),
        Column::time("When", "at", visit),
    ];
    Table::new(visit, "timeline", columns).render(entries)
}

fn response(visit: &Visit, incident: &Value) -> Markup {
    let (firing, escalations) = (incident.number("alertsFiring"), incident.number("escalations"));
    parts::facts([
        ("Severity", html! { (incident.text("severity")) ", " (incident.text("severityName")) }),
        ("Owner", text::name(incident["owner"].as_str().unwrap_or("nobody"))),
        ("Opened", time::exact(incident.time("openedAt"))),
        ("Respond by", time::relative(incident.time("respondBy"), visit.now_ms())),
        ("Escalated", html! { @if escalations > 0 { (text::count(escalations, "time")) } }),
        ("Alerts", html! { @if firing > 0 { a href=(visit.to("/alerts")) { (firing) " firing" } } }),
        ("Next step", text::message(incident.text("nextStep"))),
    ])
}
