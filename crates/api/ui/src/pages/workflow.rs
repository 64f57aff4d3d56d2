//! The page of a workflow: its run form, graph, jobs, schedules, source and versions.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_core::names::TEST_SUFFIX;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::input::Text;
use fleet_operations::jobs::LIST;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::output::time_ms;
use fleet_operations::submission::SUBMIT;
use fleet_operations::workflow_names::without_version;
use fleet_operations::workflows::views::Workflow;
use fleet_operations::workflows::{self, List, Which};
use fleet_workflow::explain::Code;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::{activity, jobs};
use crate::action::{Action, Look, Open, Reversal};
use crate::address::Address;
use crate::fields::Fields;
use crate::heavy;
use crate::manage::schedules;
use crate::page::{Page, respond};
use crate::parts::form::{self, Filled, Form};
use crate::parts::table::{Column, Table};
use crate::parts::{self, Count, code, diff, graph, notice, state, text, time};
use crate::visit::Visit;

const DELETE: Action = Action {
    fixable: &["version"],
    reversal: Reversal::Final("This version is deleted at all sites. Its jobs continue."),
    ..Action::new(
        "workflow_delete",
        &Open(workflows::DELETE, |visit, _| visit.to("/workflows")),
        ["Delete", "Delete the version", "The version is deleted"],
    )
};
pub(super) const ACTIONS: [Action; 1] = [DELETE];

const TABS: [(&str, &str); 3] = [("", "Run and jobs"), ("source", "Source"), ("versions", "Versions")];
/// Jobs that the chart can show.
const JOBS_READ: u32 = 60;
/// Jobs in the table.
const JOBS_LISTED: usize = 10;

/// Marks a job or an approval of `workflow` if it is from a test run of the designer.
pub(crate) fn test_mark(workflow: &str) -> Html {
    html! { @if workflow.contains(':') && workflow.ends_with(TEST_SUFFIX) { span.tag { "test run" } } }
}

/// The page of the workflow `namespace/name`.
pub(crate) fn address(visit: &Visit, workflow: &str) -> Address {
    let (namespace, name) = workflow.split_once('/').unwrap_or_default();
    visit.to("/workflows").below(namespace).below(name)
}

fn file_of(workflow: &Workflow) -> &str {
    workflow.file.as_deref().unwrap_or_default()
}

async fn get(visit: &Visit, version: &str) -> Result<Workflow, Error> {
    let [namespace, name, version] = [visit.segment("namespace"), visit.segment("name"), version].map(str::to_owned);
    visit.call(workflows::GET, Which { namespace, name, version }).await.map_err(|error| match error.kind {
        ErrorKind::NotFound => {
            error.with_next_step("Jobs can also run files that are not deployed. Their pages show the graph.")
        }
        _ => error,
    })
}

/// The file of `workflow` as JSON.
pub(crate) async fn document(workflow: &Workflow) -> Result<Value, Error> {
    parsed(file_of(workflow).to_owned()).await
}

/// A workflow `file` as JSON; `null` if it cannot be read.
pub(crate) async fn parsed(file: String) -> Result<Value, Error> {
    let parse = |file: String| fleet_workflow::source::parse(file.as_bytes()).map(|tree| tree.root.to_value());
    heavy::if_large(file.len(), move || parse(file).unwrap_or_default()).await
}

async fn drawing(visit: &Visit, workflow: &Workflow) -> Result<Html, Error> {
    let (visit, file) = (visit.clone(), file_of(workflow).to_owned());
    heavy::if_large(file.len(), move || graph::graph(&visit, file.as_bytes(), BTreeMap::new(), None, false)).await
}

/// The schema for the run form; `null` if the file has none.
pub(crate) fn input_schema(document: &Value) -> &Value {
    document.field("/input/schema/document")
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    build(&visit, None).await.map(|page| page.live(&["job"]))
}

async fn build(visit: &Visit, refused: Option<(&Filled, &Error)>) -> Result<Page, Error> {
    let workflow = get(visit, visit.query("version")).await?;
    let (name, tab, document) = (without_version(&workflow.workflow), visit.query("tab"), document(&workflow).await?);
    let (base, code) = (address(visit, name).with("version", visit.query("version")), Code::of(&document));
    let outline = match &code {
        Some(code) => code::sheet(&base, code),
        None => parts::sheet("Graph", drawing(visit, &workflow).await?),
    };
    let all_versions = all_versions(visit, &workflow).await;
    let version_count = all_versions.as_ref().map_or(Count::Unknown, |all| Count::of(all.len(), false));
    let count = |tab: &str| if tab == "versions" { version_count } else { Count::Unknown };
    let view = match (tab, &code) {
        ("source", Some(code)) => code::source(visit, code),
        ("source", None) => {
            let file = visit.offer("workflow.yaml", "text/plain; charset=utf-8", || file_of(&workflow).to_owned());
            html! { pre.source tabindex="0" { (file_of(&workflow)) } div.foot { a.end href=(file) { "Download" } } }
        }
        ("versions", _) => versions(visit, &all_versions?, &workflow, &document).await?,
        _ => html! { (run_form(visit, &document, refused)) (runs(visit, name).await) },
    };
    let details = html! { span { (text::name(document.text("/document/title"))) } span.quiet { (text::name(&workflow.version)) } };
    let designer = visit.to("/designer").with("workflow", name).with("version", &workflow.version);
    let content = html! {
        (parts::heading(name, details, html! { @if visit.may(&workflows::DEPLOY) && code.is_none() { a.button href=(designer) { "Edit" } } }))
        div.columns {
            section.sheet {
                (parts::tabs("Views of the workflow", TABS.map(|(other, label)| (count(other).behind(label), base.clone().with("tab", other), other == tab))))
                (view)
            }
            div.stack {
                (schedules(visit, name).await)
                (Box::pin(crate::manage::notifications::sheet(visit, "workflow", name)).await)
                (outline)
            }
        }
    };
    Ok(Page::new(name, content))
}

fn run_form(visit: &Visit, document: &Value, refused: Option<(&Filled, &Error)>) -> Html {
    let form = Form::new(input_schema(document), "input", "Input");
    let mut filled = refused.map_or_else(|| form.filled(&Value::Null), |(filled, _)| filled.clone());
    let refused = refused.filter(|(_, error)| !form.blame(error, &mut filled));
    html! {
        @if let Some(summary) = document.field("/document/summary").as_str() { p.lines { (text::short(summary, 2_000)) } }
        @if visit.may(&SUBMIT) {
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
        let members =
            [("workflow", json!(workflow.workflow)), ("input", input), ("idempotencyKey", json!(filled.get("key")))];
        visit.submit(SUBMIT, Map::from_iter(members.map(|(name, value)| (name.to_owned(), value)))).await
    };
    match submitted.await {
        // This site knows the job also while it is on its way to another one.
        Ok(job) => Redirect::to(&Address::new("/jobs").below(&job.job_id).to_string()).into_response(),
        Err(error) => {
            respond(&visit, build(&visit, Some((&filled, &error))).await.map(|page| page.failing(&error))).await
        }
    }
}

async fn runs(visit: &Visit, name: &str) -> Html {
    if !visit.may(&LIST) {
        return html! {};
    }
    let conditions = Conditions { workflow: Text(name.to_owned()), ..Conditions::default() };
    let found = match visit.read(LIST, fleet_operations::jobs::Page::latest(conditions, JOBS_READ)).await {
        Ok(found) => found,
        Err(error) => return notice::error(&error, html! {}),
    };
    let all = &found.jobs;
    let none = if found.next.is_some() { "It is not among the latest 10,000 jobs." } else { "It has no jobs." };
    html! {
        h2.later { "Jobs" }
        (activity::durations(visit, all))
        (jobs::table(visit).brief().empty(html! { p.quiet { (none) } }).render(&all[..all.len().min(JOBS_LISTED)]))
        div.foot { a href=(visit.to("/jobs").with("workflow", name)) { "All its jobs" } }
    }
}

async fn schedules(visit: &Visit, name: &str) -> Html {
    let Some(mut own) = schedules::all(visit).await else { return html! {} };
    own.retain(|schedule| schedule.workflow.as_deref().map(without_version) == Some(name));
    let list = html! {
        ul.list {
            @for schedule in &own {
                li {
                    div {
                        a href=(visit.to(if schedule.of_trigger { "/triggers" } else { "/schedules" }).below(&schedule.name)) { (text::name(&schedule.name)) }
                        div.small { (schedules::version(schedule)) }
                    }
                    span.quiet {
                        @if schedule.paused { (state::badge("paused")) } @else if schedule.of_trigger { "trigger" }
                        @else { (time::relative(time_ms(&schedule.next_at), visit.now_ms())) }
                    }
                    @if !schedule.of_trigger { (crate::action::button_of("schedule_set", visit, &[("schedule", &schedule.name)], Look::Small)) }
                }
            }
            @if own.is_empty() {
                li { span.quiet { "None" } (crate::action::button_of("schedule_create", visit, &[("workflow", name)], Look::Small)) }
            }
        }
    };
    parts::sheet("Schedules and triggers", list)
}

/// The versions of the workflow, the last deployed one first.
async fn all_versions(visit: &Visit, shown: &Workflow) -> Result<Vec<Workflow>, Error> {
    // A refusal must not reach the audit log for each view of the page.
    visit.check(&workflows::LIST)?;
    let mut all =
        visit.read(workflows::LIST, List { namespace: shown.namespace.clone(), with_files: false }).await?.workflows;
    all.retain(|other| other.name == shown.name);
    all.sort_by(|one, other| other.deployed_at.cmp(&one.deployed_at));
    Ok(all)
}

/// `all` versions, and the differences between the shown one and another: by default the one that was deployed before it.
async fn versions(visit: &Visit, all: &[Workflow], shown: &Workflow, definition: &Value) -> Result<Html, Error> {
    let earlier =
        all.iter().skip_while(|other| other.version != shown.version).nth(1).map(|other| other.version.as_str());
    let other = match Some(visit.query("compare")).filter(|version| !version.is_empty()).or(earlier) {
        Some(version) => Some(get(visit, version).await?),
        None => None,
    };
    let before = match &other {
        Some(other) => document(other).await?,
        None => Value::Null,
    };
    let buttons = |row: &Workflow| {
        let which = [("namespace", &*row.namespace), ("name", &row.name), ("version", &row.version)];
        html! {
            @if row.version != shown.version { a.button.small href=(visit.here().with("compare", &row.version)) data-stay { "Compare" } }
            (DELETE.button(visit, &which, Look::Small))
        }
    };
    let columns = vec![
        Column::new("Version", "version", |row: &Workflow| json!(row.version)),
        Column::new("Deployed on", "deployedBy", |row: &Workflow| json!(row.deployed_by)).wide(),
        Column::new("Trusted", "trusted", |row: &Workflow| json!(row.trusted))
            .cell(|row| html! { @if row.trusted { "yes" } @else { "no" } }),
        Column::time("Deployed", "deployedAt", visit, |row: &Workflow| json!(row.deployed_at)).wide(),
        Column::buttons(buttons),
    ];
    let link = |row: &Workflow| visit.here().with("version", &row.version).without("compare");
    Ok(html! {
        (Table::new(visit, "versions", columns).link(link).without_search().render(all))
        @if let Some(other) = other {
            h2.later { "Changes from " (text::name(&other.version)) " to " (text::name(&shown.version)) }
            @if Code::of(&before).or(Code::of(definition)).is_some() {
                (code::differences((file_of(&other), &before), (file_of(shown), definition)))
            } @else {
                (diff::diff(file_of(&other), file_of(shown)))
            }
        }
    })
}
