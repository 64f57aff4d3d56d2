//! The designer: the source of a workflow beside its graph and task forms.
//!
//! The browser holds the text, and the node keeps nothing. Each request has the whole text and at most one command. The response
//! has the new text and the parts of the page.

mod adding;
mod data;
mod draft;
mod frame;
mod publish;
mod request;
mod task;
mod view;

use axum::body::Body;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use fleet_core::{Error, ErrorKind};
use serde_json::{Value, json};

use self::draft::Draft;
use self::request::{Command, Request, Tab};
use self::view::{Facts, View};
use crate::fields::Fields;
use crate::heavy;
use crate::page::{Page, Routes, show};
use crate::visit::Visit;

/// The operation that a visitor must be allowed to run.
const READ: &str = "workflow get";
/// The earlier runs to choose from.
const JOBS_MAX: usize = 20;

const NEW_WORKFLOW: &str = "# Add tasks from the palette, or type here.
document:
  dsl: 1.0.3
  namespace: default
  name: new-workflow
  version: 1.0.0
do:
  - start:
      set:
        items: ${ .items // [1, 2, 3] }
";

pub(crate) fn routes() -> Routes {
    Routes::new().route("/designer", show(page).post(update))
}

async fn page(visit: Visit) -> Result<Page, Error> {
    visit.check_json(READ)?;
    let (source, data) = (opened_file(&visit).await?, visit.query("job").to_owned());
    let job = if data.is_empty() { Value::Null } else { visit.glance_json("job get", json!({ "job": data })).await };
    let selected = job.text("/error/instance").to_owned();
    let request = Request { source: source.clone(), data, selected, ..Request::default() };
    let view = respond(&visit, request).await?;
    let deployed = visit.glance_json("workflow list", json!({})).await;
    Ok(Page::new("Designer", frame::render(&visit, &source, &view, deployed.items("workflows")))
        .with_script("designer.js"))
}

/// The file that the address names. A job whose workflow is not deployed provides its own definition.
async fn opened_file(visit: &Visit) -> Result<String, Error> {
    if visit.query("workflow").is_empty() {
        return Ok(NEW_WORKFLOW.to_owned());
    }
    let Some((namespace, name)) = visit.query("workflow").split_once('/') else {
        return Err(Error::new(ErrorKind::InvalidInput, "name the workflow as `namespace/name`"));
    };
    match visit
        .read_json(READ, json!({ "namespace": namespace, "name": name, "version": visit.query("version") }))
        .await
    {
        Err(error) if error.kind == ErrorKind::NotFound && !visit.query("job").is_empty() => {
            let job = visit.read_json("job definition", json!({ "job": visit.query("job") })).await?;
            if job["definition"].is_null() { Err(error) } else { Ok(format!("{:#}\n", job["definition"])) }
        }
        workflow => Ok(workflow?.text("file").to_owned()),
    }
}

async fn update(visit: Visit, body: Body) -> Response {
    let view = async {
        visit.check_json(READ)?;
        let request = serde_json::from_slice(&fleet_http_server::read_body(body).await?)
            .map_err(|error| Error::new(ErrorKind::InvalidInput, format!("cannot read the request: {error}")))?;
        respond(&visit, request).await
    };
    match view.await {
        Ok(view) => {
            let headers = [(header::CONTENT_TYPE, "application/json"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
            (headers, json!(view).to_string()).into_response()
        }
        Err(error) => fleet_http_server::problem(&error),
    }
}

async fn respond(visit: &Visit, request: Request) -> Result<View, Error> {
    let draft = heavy::run(move || Draft::new(request)).await?;
    let outcome = match draft.request.command {
        Some(Command::Run) => publish::run(visit, &draft).await,
        Some(Command::Deploy) => publish::deploy(visit, &draft).await,
        _ => publish::Outcome::default(),
    };
    let data = outcome.job.clone().unwrap_or_else(|| draft.request.data.clone());
    let job = match data.as_str() {
        "" | request::DRY_RUN => Ok(Value::Null),
        job => visit.read_json("job get", json!({ "job": job })).await,
    };
    let (mut jobs, mut deployed) = (Value::Null, Ok(Value::Null));
    if let Some(name) = &draft.name {
        match draft.request.tab {
            Tab::Test => {
                jobs = visit
                    .glance_json(
                        "job list",
                        json!({ "workflow": name.to_string(), "limit": JOBS_MAX, "partial": true }),
                    )
                    .await
            }
            Tab::Changes => deployed = publish::deployed(visit, name).await,
            Tab::Task | Tab::Add => {}
        }
    }
    let (visit, facts) = (visit.clone(), Facts { outcome, data, job, jobs, deployed });
    heavy::run(move || View::new(&visit, &draft, facts)).await
}
