//! The page of a workflow: its run form, graph, jobs, schedules, source and versions.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::filter::Conditions;
use fleet_operations::input::Text;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::activity;
use super::jobs::{self, workflow_of};
use crate::action::{Action, Look, Reversal, Then};
use crate::address::Address;
use crate::fields::Fields;
use crate::heavy;
use crate::page::{Page, respond};
use crate::parts::form::{self, Filled, Form};
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, diff, graph, notice, state, text, time};
use crate::visit::Visit;

const DELETE: Action = Action {
    fixable: &["version"],
    reversal: Reversal::Final("This version is deleted at all sites. Its jobs continue."),
    then: Then::Open(|visit, _| visit.to("/workflows")),
    ..Action::new(
        "workflow_delete",
        &fleet_operations::workflows::DELETE,
        ["Delete", "Delete the version", "The version is deleted"],
    )
};
pub(super) const ACTIONS: [Action; 1] = [DELETE];

const TABS: [(&str, &str); 3] = [("", "Run and jobs"), ("source", "Source"), ("versions", "Versions")];
/// Jobs that the chart can show.
const JOBS_READ: u32 = 60;
/// Jobs in the table.
const JOBS_LISTED: usize = 10;

/// The page of the workflow `namespace/name`.
pub(crate) fn address(visit: &Visit, workflow: &str) -> Address {
    let (namespace, name) = workflow.split_once('/').unwrap_or_default();
    visit.to("/workflows").below(namespace).below(name)
}

/// The input that lists the latest jobs with `conditions`. The search is short, so it may find fewer than `limit`.
pub(crate) fn latest(limit: u32, conditions: Conditions) -> fleet_operations::jobs::Page {
    fleet_operations::jobs::Page { conditions, limit: Some(limit), page: Text::default(), partial: true }
}

async fn get(visit: &Visit, version: &str) -> Result<Value, Error> {
    let which = json!({ "namespace": visit.segment("namespace"), "name": visit.segment("name"), "version": version });
    visit.call_json("workflow get", which).await.map_err(|error| match error.kind {
        ErrorKind::NotFound => {
            error.with_next_step("Jobs can also run files that are not deployed. Their pages show the graph.")
        }
        _ => error,
    })
}

/// The file of `workflow` as JSON.
async fn document(workflow: &Value) -> Result<Value, Error> {
    let file = workflow.text("file").to_owned();
    let parse = |file: String| fleet_workflow::source::parse(file.as_bytes()).map(|tree| tree.root.to_value());
    heavy::if_large(file.len(), move || parse(file).unwrap_or_default()).await
}

async fn drawing(visit: &Visit, workflow: &Value) -> Result<Markup, Error> {
    let (visit, file) = (visit.clone(), workflow.text("file").to_owned());
    heavy::if_large(file.len(), move || graph::graph(&visit, file.as_bytes(), BTreeMap::new(), None, false)).await
}

/// The schema for the run form; `null` if the file has none.
fn input_schema(document: &Value) -> &Value {
    document.field("/input/schema/document")
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    build(&visit, None).await.map(|page| page.live(&["job"]))
}

async fn build(visit: &Visit, refused: Option<(&Filled, &Error)>) -> Result<Page, Error> {
    let workflow = get(visit, visit.query("version")).await?;
    let (name, tab, document) = (workflow_of(&workflow), visit.query("tab"), document(&workflow).await?);
    let drawn = drawing(visit, &workflow).await?;
    let view = match tab {
        "source" => {
            let file = visit.offer("workflow.yaml", "text/plain; charset=utf-8", || workflow.text("file").to_owned());
            html! { pre.source tabindex="0" { (workflow.text("file")) } div.foot { a.end href=(file) { "Download" } } }
        }
        "versions" => versions(visit, &workflow).await?,
        _ => html! { (run_form(visit, &document, refused)) (runs(visit, name).await) },
    };
    let base = address(visit, name).with("version", visit.query("version"));
    let details = html! { span.quiet { (text::name(workflow.text("version"))) " " (text::name(document.text("/document/title"))) } };
    let designer = visit.to("/designer").with("workflow", name).with("version", workflow.text("version"));
    let content = html! {
        (parts::heading(name, details, html! { @if visit.may_json("workflow deploy") { a.button href=(designer) { "Edit" } } }))
        div.columns {
            section.sheet {
                (parts::tabs("Views of the workflow", TABS.map(|(other, label)| (label, base.clone().with("tab", other), other == tab))))
                (view)
            }
            div.stack {
                (schedules(visit, name).await)
                (parts::sheet("Graph", drawn))
            }
        }
    };
    Ok(Page::new(name, content))
}

fn run_form(visit: &Visit, document: &Value, refused: Option<(&Filled, &Error)>) -> Markup {
    let form = Form::new(input_schema(document), "input", "Input");
    let filled = refused.map_or_else(|| form.filled(&Value::Null), |(filled, _)| filled.clone());
    html! {
        @if let Some(summary) = document.field("/document/summary").as_str() { p.lines { (text::short(summary, 2_000)) } }
        @if visit.may_json("submit") {
            form.fields #run method="post" action=(visit.here()) {
                (visit.token_field())
                // A form that is sent twice starts one job.
                input type="hidden" name="key" value=(JobId::generate());
                @if let Some((_, error)) = refused { (notice::error(error, html! {})) }
                (form.render("run", &filled))
                div.buttons { button.main { "Run" } }
            }
        }
    }
}

pub(super) async fn run(visit: Visit, body: Body) -> Response {
    let filled = match fleet_http_server::read_body(body).await {
        Ok(body) => form::posted(&body),
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let submitted = async {
        let workflow = get(&visit, visit.query("version")).await?;
        let document = document(&workflow).await?;
        let input = Form::new(input_schema(&document), "input", "Input").read(&filled)?;
        if input_schema(&document).is_object() {
            form::validate(input_schema(&document).clone(), if input.is_null() { json!({}) } else { input.clone() })
                .await?;
        }
        visit
            .call_json(
                "submit",
                json!({ "workflow": workflow["workflow"], "input": input, "idempotencyKey": filled.get("key") }),
            )
            .await
    };
    match submitted.await {
        // This site knows the job also while it is on its way to another one.
        Ok(job) => Redirect::to(&jobs::address(&visit, &job).without("site").to_string()).into_response(),
        Err(error) => {
            respond(&visit, build(&visit, Some((&filled, &error))).await.map(|page| page.failing(&error))).await
        }
    }
}

async fn runs(visit: &Visit, name: &str) -> Markup {
    if !visit.may_json("job list") {
        return html! {};
    }
    let found =
        match visit.read_json("job list", json!({ "workflow": name, "limit": JOBS_READ, "partial": true })).await {
            Ok(found) => found,
            Err(error) => return notice::error(&error, html! {}),
        };
    let all = found.items("jobs");
    let none = if found["next"].is_string() { "It is not among the latest 10,000 jobs." } else { "It has no jobs." };
    html! {
        h2.later { "Jobs" }
        (activity::durations(visit, all))
        (jobs::table(visit).brief().empty(html! { p.quiet { (none) } }).render(&jobs::rows(visit, &all[..all.len().min(JOBS_LISTED)])))
        div.foot { a href=(visit.to("/jobs").with("workflow", name)) { "All its jobs" } }
    }
}

async fn schedules(visit: &Visit, name: &str) -> Markup {
    let found = visit.glance_json("schedule list", json!({})).await;
    let own: Vec<&Value> = found.items("schedules").iter().filter(|schedule| workflow_of(schedule) == name).collect();
    let list = html! {
        ul.list {
            @for schedule in &own {
                li {
                    a href=(visit.to("/schedules").below(schedule.text("name"))) { (text::name(schedule.text("name"))) }
                    span.quiet {
                        @if schedule.flag("paused") { (state::badge("paused")) } @else { (time::relative(schedule.time("nextAt"), visit.now_ms())) }
                    }
                    (crate::action::button_of("schedule_set", visit, &[("schedule", schedule.text("name"))], Look::Small))
                }
            }
            @if own.is_empty() {
                li { span.quiet { "None" } (crate::action::button_of("schedule_create", visit, &[("workflow", name)], Look::Small)) }
            }
        }
    };
    html! { @if found.is_object() { (parts::sheet("Schedules", list)) } }
}

/// All versions, and the differences between the shown one and another: by default the one that was deployed before it.
async fn versions(visit: &Visit, shown: &Value) -> Result<Markup, Error> {
    let found = visit.call_json("workflow list", json!({ "namespace": shown["namespace"] })).await?;
    let mut all: Vec<Value> =
        found.items("workflows").iter().filter(|other| other["name"] == shown["name"]).cloned().collect();
    all.sort_by(|one, other| other.text("deployedAt").cmp(one.text("deployedAt")));
    let earlier =
        all.iter().skip_while(|other| other["version"] != shown["version"]).nth(1).map(|other| other.text("version"));
    let other = match Some(visit.query("compare")).filter(|version| !version.is_empty()).or(earlier) {
        Some(version) => Some(get(visit, version).await?),
        None => None,
    };
    let buttons = |row: &Value| {
        let which = ["namespace", "name", "version"].map(|key| (key, row.text(key)));
        html! {
            @if row["version"] != shown["version"] { a.button.small href=(visit.here().with("compare", row.text("version"))) data-stay { "Compare" } }
            (DELETE.button(visit, &which, Look::Small))
        }
    };
    let columns = vec![
        Column::new("Version", "version"),
        Column::new("Deployed on", "deployedBy").wide(),
        Column::new("Trusted", "trusted")
            .cell(|version| html! { @if version.flag("trusted") { "yes" } @else { "no" } }),
        Column::time("Deployed", "deployedAt", visit).wide(),
        Column::buttons(buttons),
    ];
    let link = |row: &Value| visit.here().with("version", row.text("version")).without("compare");
    Ok(html! {
        (Table::new(visit, "versions", columns).link(link).without_search().render(&all))
        @if let Some(other) = other {
            h2.later { "Changes from " (text::name(other.text("version"))) " to " (text::name(shown.text("version"))) }
            (diff::diff(other.text("file"), shown.text("file")))
        }
    })
}
