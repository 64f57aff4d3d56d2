//! All components on one page, with sample data.

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_diagram::Mark;
use maud::{Html, html};
use serde_json::{Value, json};

use crate::page::Page;
use crate::parts::chart::{self, Bar};
use crate::parts::form::Form;
use crate::parts::table::{Column, Table};
use crate::parts::timeline::{self, Row, Span};
use crate::parts::{self, diff, graph, json, notice, state};
use crate::visit::Visit;

const STATES: [&str; 7] = ["queued", "running", "waiting", "awaiting_approval", "completed", "failed", "cancelled"];
const WORKFLOW: &str = include_str!("../../../../../docs/examples/tour.yaml");

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let buttons = html! { button type="button" { "Plain" } button.main type="button" { "Main" } };
    let error =
        Error::new(ErrorKind::InvalidInput, "the queue `orders` does not exist").with_next_step("Create it first.");
    let marks =
        [("/do/0/findOrders", "completed"), ("/do/1/eachOrder", "running"), ("/do/1/eachOrder/do/0/check", "waiting")];
    let marks: BTreeMap<_, _> =
        marks.map(|(task, state)| (task.to_owned(), Mark { state: state.to_owned(), runs: 1, iteration: None })).into();
    let sample = json!({ "order": 7, "paid": true, "items": [{ "name": "Cable", "price": 12.5 }], "note": null });
    let content = html! {
        (parts::heading("Components", html! { span.quiet { "with sample data" } }, buttons))
        (notice::error(&error, html! {}))
        (notice::warning(html! { "A warning" }, html! { "It names the next step." }, html! {}))
        div.columns {
            div.stack {
                (parts::sheet("States", html! { div.buttons { @for state in STATES { (state::badge(state)) } } }))
                (parts::sheet("Table and filter bar", table(&visit)))
                (parts::sheet("Timeline", timeline(&visit)))
                (parts::sheet("Chart", bars(&visit)))
                (parts::sheet("Form", form()))
                (parts::sheet("Differences", diff::diff("a: 1\nb: 2\n", "a: 1\nb: 3\n")))
            }
            div.stack {
                (parts::sheet("Graph", graph::graph(&visit, WORKFLOW.as_bytes(), marks, None, false)))
                (parts::sheet("JSON", json::viewer(&visit, "Order", "order", &sample)))
                (parts::sheet("Toast", notice::toast(html! { "The queue is paused" }, html! {})))
                (parts::sheet("Dialog", html! { button type="button" data-help { "Open a dialog" } }))
                (parts::sheet("Empty state", notice::empty("No jobs yet", "Run `fleetctl submit FILE`.", html! {})))
            }
        }
    };
    Ok(Page::new("Components", content))
}

fn table(visit: &Visit) -> Html {
    let row = |(position, state): (usize, &&str)| json!({ "name": format!("sample-{position}"), "state": state, "tookMs": 700 << position });
    let columns = vec![
        Column::new("Name", "name", |row: &Value| row["name"].clone()),
        Column::state("State", "state", |row: &Value| row["state"].clone()),
        Column::duration("Took", "tookMs", |row: &Value| row["tookMs"].clone()),
    ];
    Table::new(visit, "samples", columns).render(&STATES.iter().enumerate().map(row).collect::<Vec<_>>())
}

fn timeline(visit: &Visit) -> Html {
    let span =
        |&(from_ms, to_ms, tone): &(u64, u64, &'static str)| Span { from_ms, to_ms, tone, is_wait: tone == "waiting" };
    let row = |name: &str, state: &str, spans: &[(u64, u64, &'static str)]| Row {
        label: html! { (name) },
        link: visit.here(),
        state: state.to_owned(),
        level: 0,
        is_selected: false,
        spans: spans.iter().map(span).collect(),
    };
    timeline::timeline(&[
        row("find", "completed", &[(0, 900, "completed")]),
        row("send", "running", &[(900, 1_400, "faulted"), (1_400, 4_000, "waiting"), (4_000, 5_000, "running")]),
        row("report", "pending", &[]),
    ])
}

fn bars(visit: &Visit) -> Html {
    let bar = |hour: u64| Bar {
        parts: vec![("faulted", u64::from(hour.is_multiple_of(7))), ("completed", 4 + hour * 5 % 17)],
        title: format!("Hour {hour}"),
        link: visit.here(),
    };
    let times = ["24 h ago", "12 h ago", "now"].map(|time| html! { (time) }).into();
    let axes = chart::Axes {
        times,
        value: &parts::text::number,
        legend: &[("completed", "completed"), ("faulted", "failed")],
    };
    chart::bars(&(0..24).map(bar).collect::<Vec<_>>(), "Jobs per hour", &axes)
}

fn form() -> Html {
    let schema = json!({
        "required": ["email"],
        "properties": {
            "email": { "type": "string", "format": "email", "description": "Receives the report." },
            "copies": { "type": "integer", "minimum": 1, "default": 1 },
            "account": { "enum": ["travel", "tools"] },
            "urgent": { "type": "boolean" },
            "address": { "properties": { "city": { "type": "string" } } },
        },
    });
    let form = Form::new(&schema, "", "");
    html! { div.fields { (form.render("sample", &form.filled(&Value::Null))) } }
}
