//! The designer: the graph of a workflow, the form of a task beside its data, and the source.
//!
//! The browser holds the text, and the node keeps nothing. Each request has the whole text and at most one command. The response
//! has the new text and the parts of the page.

mod adding;
mod data;
mod deploying;
mod draft;
mod field;
mod frame;
mod picks;
mod plan;
mod preview;
mod publish;
pub(crate) mod recipes;
mod request;
mod start;
mod stored;
mod summary;
mod task;
mod templates;
mod view;

use std::sync::Arc;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use fleet_core::names::TEST_SUFFIX;
use fleet_core::{Error, ErrorKind};
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::{jobs, workflows};
use fleet_workflow::explain::Code;
use maud::html;
use serde_json::{Value, json};

use self::data::Data;
use self::draft::{EditedWorkflow, Origin};
use self::preview::Results;
use self::request::{Command, Request, Tab};
use self::start::arrivals::Arrivals;
use self::view::{Facts, View};
use crate::fields::Fields;
use crate::heavy;
use crate::page::{Page, Routes, show};
use crate::pages::workflow;
use crate::parts::{self, code, notice};
use crate::visit::Visit;

/// The earlier runs to choose from.
const JOBS_MAX: u32 = 20;

const NEW_WORKFLOW: &str = "document:
  dsl: 1.0.3
  namespace: default
  name: new-workflow
  version: 1.0.0
do: []
";

pub(crate) fn routes() -> Routes {
    Routes::new()
        .route("/designer", show(page).post(update))
        .route("/designer/recipes", show(recipes::page))
        .route("/designer/recipes/{recipe}", axum::routing::get(recipes::questions::page))
}

async fn page(visit: Visit) -> Result<Page, Error> {
    visit.check(&workflows::GET)?;
    let (samples, source) = match recipes::opened(&visit).await? {
        Some(recipe) => (recipe.samples()?, recipe.workflow),
        None => (String::new(), opened_file(&visit).await?),
    };
    let data = visit.query("job").to_owned();
    if let Some(code) = Code::of(&workflow::parsed(source.clone()).await?) {
        return Ok(of_code(&visit, &code));
    }
    let job = if data.is_empty() { None } else { visit.glance(jobs::GET, jobs::Which { job: data.clone() }).await };
    let selected = job.map(|job| job.error.text("instance").to_owned()).unwrap_or_default();
    let request = Request { source: source.clone(), data, selected, samples, ..Request::default() };
    let view = Box::pin(respond(&visit, request)).await?;
    let deployed = visit.glance(workflows::LIST, workflows::List::default()).await;
    let deployed = deployed.map(|found| found.workflows).unwrap_or_default();
    Ok(Page::new("Designer", frame::render(&visit, &source, &view, &deployed))
        .with_script("designer.js")
        .with_script("editing.js"))
}

/// Stands in place of the designer for a workflow that is written as code.
fn of_code(visit: &Visit, code: &Code<'_>) -> Page {
    let page = match visit.query("job") {
        "" => workflow::address(visit, visit.query("workflow")).with("version", visit.query("version")),
        job => visit.to("/jobs").below(job),
    };
    let content = html! {
        (parts::heading(visit.query("workflow"), html! {}, html! {}))
        (notice::empty(
            &format!("This workflow is {} code", code.language),
            "The designer cannot change it. Edit its files, raise its version, and run `fleetctl workflow deploy FILE`.",
            html! { a.button.main href=(code::address(&page, code.main)) { "Show the source" } },
        ))
    };
    Page::new("Designer", content)
}

/// The file that the address names. A job whose workflow is not deployed provides its own definition.
async fn opened_file(visit: &Visit) -> Result<String, Error> {
    if visit.query("workflow").is_empty() {
        let own_namespace = visit.caller().await.and_then(|caller| caller.scope.namespaces.first());
        return Ok(match own_namespace {
            // Without quotes, YAML would read a name such as `2024` as a number.
            Some(name) => NEW_WORKFLOW.replace("namespace: default", &format!("namespace: '{name}'")),
            None => NEW_WORKFLOW.to_owned(),
        });
    }
    let Some((namespace, name)) = visit.query("workflow").split_once('/') else {
        return Err(Error::new(ErrorKind::InvalidInput, "name the workflow as `namespace/name`"));
    };
    let [namespace, name, version] = [namespace, name, visit.query("version")].map(str::to_owned);
    match visit.read(workflows::GET, workflows::Which { namespace, name, version }).await {
        Err(error) if error.kind == ErrorKind::NotFound && !visit.query("job").is_empty() => {
            let job = visit.read(jobs::DEFINITION, jobs::Which { job: visit.query("job").to_owned() }).await?;
            let mut definition = job.definition;
            if let Some(Value::String(version)) = definition.pointer_mut("/document/version") {
                version.truncate(version.trim_end_matches(TEST_SUFFIX).len());
            }
            if definition.is_null() { Err(error) } else { Ok(format!("{definition:#}\n")) }
        }
        workflow => Ok(workflow?.file.unwrap_or_default()),
    }
}

async fn update(visit: Visit, body: Body) -> Response {
    let view = async {
        visit.check(&workflows::GET)?;
        let request = serde_json::from_slice(&fleet_http_server::read_body(body).await?)
            .map_err(|error| Error::new(ErrorKind::InvalidInput, format!("cannot read the request: {error}")))?;
        Box::pin(respond(&visit, request)).await
    };
    match view.await {
        Ok(view) => {
            let headers = [(header::CONTENT_TYPE, "application/json"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
            (headers, json!(view.at(visit.base())).to_string()).into_response()
        }
        Err(error) => fleet_http_server::problem(&error),
    }
}

/// The draft of `request` with its input, after the commands that only concern its start.
async fn prepare(visit: &Visit, request: Request) -> Result<(EditedWorkflow, Arrivals, publish::Outcome), Error> {
    let mut draft = heavy::run(move || EditedWorkflow::new(request)).await?;
    let mut outcome = publish::Outcome::default();
    match &draft.request.command {
        Some(Command::Deploy { consent }) => {
            outcome = Box::pin(deploying::deploy(visit, &draft, consent.as_ref())).await
        }
        Some(Command::Probe) => {
            outcome = publish::probe(visit, &draft).await;
            draft.request.probe = outcome.job.take().unwrap_or_default();
            draft.request.data.clear();
        }
        Some(Command::StoreAccount(account)) => {
            draft.refusal = publish::store_account(visit, &draft, account).await.err().map(|error| error.message);
        }
        _ => {}
    }

    let mut arrivals = Box::pin(Arrivals::read(visit, &draft)).await;
    let now_ms = visit.now_ms();
    heavy::run(move || {
        arrivals.provide_input(&mut draft, now_ms);
        (draft, arrivals, outcome)
    })
    .await
}

async fn respond(visit: &Visit, request: Request) -> Result<View, Error> {
    let (draft, arrivals, mut outcome) = Box::pin(prepare(visit, request)).await?;
    let draft = Arc::new(draft);
    if matches!(draft.request.command, Some(Command::Run)) {
        outcome = publish::run(visit, &draft).await;
    }
    let data = outcome.job.clone().unwrap_or_else(|| draft.request.data.clone());
    let job = match data.as_str() {
        "" | request::DRY_RUN => Ok(Data::default()),
        job => visit.read(jobs::GET, jobs::Which { job: job.to_owned() }).await.map(Data::of_job),
    };
    let mut trials = if outcome.job.is_some() { Vec::new() } else { draft.request.trials.clone() };
    let delivery = arrivals.delivery.as_ref().filter(|_| data.is_empty() && draft.origin == Origin::Delivery);
    let shown = delivery.or_else(|| job.as_ref().ok().map(|data| &data.run));
    let mut results = Box::pin(Results::read(visit, shown, &trials)).await;
    if matches!(draft.request.command, Some(Command::RunTask)) {
        outcome = Box::pin(publish::run_task(visit, &draft, results.clone())).await;
        if let Some(trial) = outcome.job.take() {
            Box::pin(results.add_trial(visit, &trial)).await;
            trials.push(trial);
            trials.drain(..trials.len().saturating_sub(preview::TRIALS_MAX));
        }
    }
    let (mut jobs, mut deployed) = (Vec::new(), Ok(None));
    if let Some(name) = &draft.name {
        match draft.request.tab {
            Tab::Test => {
                let conditions = Conditions { workflow: Text(name.to_string()), ..Conditions::default() };
                let found = visit.glance(jobs::LIST, jobs::Page::latest(conditions, JOBS_MAX)).await;
                jobs = found.map(|found| found.jobs).unwrap_or_default();
            }
            Tab::Changes => deployed = deploying::deployed(visit, name).await,
            Tab::Task | Tab::Add => {}
        }
    }
    let stored = Box::pin(stored::Stored::read(visit, &draft)).await;
    let (visit, facts) =
        (visit.clone(), Facts { arrivals, outcome, data, job, jobs, deployed, trials, results, stored });
    heavy::run(move || View::new(&visit, &draft, facts)).await
}
