//! The workflow viewer: the graph of a file, with the live states of its newest job.

use axum::Extension;
use axum::response::Response;
use fleet_core::Error;
use fleet_diagram::Graph;
use fleet_operations::jobs::views::Job;
use maud::html;
use serde_json::Value;

use super::document::{self, Document};
use super::{DocumentKind, Port, state};
use crate::fields::{Fields, plain};
use crate::heavy;
use crate::page::{Page, respond};
use crate::parts::{self, graph, json, notice, text};
use crate::visit::Visit;

/// The parameter that stops live updates.
const PAUSED: &str = "paused";

pub(super) async fn metadata(Extension(documents): Port, visit: Visit) -> Response {
    super::metadata("workflow", document::of_visit(&visit, &*documents, DocumentKind::Workflow).await)
}

pub(super) async fn page(Extension(documents): Port, visit: Visit) -> Response {
    let page = match document::of_visit(&visit, &*documents, DocumentKind::Workflow).await {
        Ok(workflow) => with_job(&visit, workflow).await,
        Err(error) => document::choice(&visit, &*documents, DocumentKind::Workflow, &error).await,
    };
    respond(&visit, page).await
}

async fn with_job(visit: &Visit, mut workflow: Document) -> Result<Page, Error> {
    let content = workflow.content.clone();
    let standard = heavy::run(move || standard(&content)).await?;
    let problem = standard.map(|standard| workflow.content = standard).err();
    let head = workflow.content.field("document");
    let name = format!("{}/{}:{}", head.text("namespace"), head.text("name"), head.text("version"));
    // The file is worth showing also without a job, or while the site has no leader.
    let job = if head.is_object() { state::newest_job(visit, &name).await.ok().flatten() } else { None };
    let visit = visit.clone();
    heavy::run(move || show(&visit, &workflow, job.as_ref(), problem.as_deref())).await
}

/// The standard workflow that `content` is or runs as, or why it cannot run.
fn standard(content: &Value) -> Result<Value, String> {
    if content.get("document").is_some() {
        return Ok(content.clone());
    }
    match fleet_import::convert(content.to_string().as_bytes()) {
        Some(Ok(converted)) => Ok(converted.workflow),
        Some(Err(problems)) => {
            Err(problems.iter().map(|problem| problem.message.as_str()).collect::<Vec<_>>().join("; "))
        }
        None => Err("it is no workflow, no file of CasareRPA and no ritual of Demon".to_owned()),
    }
}

fn show(visit: &Visit, workflow: &Document, job: Option<&Job>, problem: Option<&str>) -> Page {
    let content = &workflow.content;
    let first = |keys: &[&str]| keys.iter().map(|key| plain(content.field(key))).find(|text| !text.is_empty());
    let name = first(&["/document/name", "name", "id"]).unwrap_or_else(|| workflow.id.clone());
    let marks = job.map(graph::marks).unwrap_or_default();
    let found = job.and_then(|job| Some((job.job_id.as_ref()?, job)));
    let selected = Some(visit.query("task")).filter(|task| task.starts_with('/') && content.pointer(task).is_some());
    let is_paused = !visit.query(PAUSED).is_empty();
    let buttons = html! {
        a.button.scripted href=(visit.here().with(PAUSED, if is_paused { "" } else { "true" })) {
            @if is_paused { "Resume updates" } @else { "Pause updates" }
        }
        a.button href=(visit.to("/ui/workflow")) { "Open another file" }
    };
    let newest = match found {
        Some((id, job)) => {
            html! { a href=(visit.to("/jobs").below(id)) { (text::short_id(id)) } " " (parts::state::badge(&job.state)) }
        }
        None => html! { span.quiet { "None found" } },
    };
    let fact = |keys: &[&str]| text::name(&first(keys).unwrap_or_default());
    let facts = parts::facts([
        ("Title", fact(&["/document/title", "description"])),
        ("Version", fact(&["/document/version", "version"])),
        ("Source", text::name(workflow.source.strip_prefix("remote:").unwrap_or(visit.query("workflowPath")))),
        ("Newest job", newest),
    ]);
    let definition = match selected {
        Some(task) => json::viewer(visit, "Selected task", "task", content.field(task)),
        None => json::viewer(visit, "File", "workflow", content),
    };
    let body = html! {
        (parts::heading(&name, html! { span.quiet { "Workflow viewer" } }, buttons))
        @if let Some(problem) = problem { (notice::warning(html! { "This file cannot run" }, text::message(problem), html! {})) }
        div.columns {
            (parts::sheet("Graph", graph::drawn(visit, Graph::from_file(content.to_string().as_bytes()), marks, selected, true)))
            (parts::sheet("Details", html! { div.stack { (facts) (definition) } }))
        }
    };
    let page = Page::new(name, body);
    match found {
        _ if is_paused => page,
        Some((id, job)) if job.ended_at.is_none() => page.following(Some(format!("/api/v1/jobs/{id}/live")), 10_000),
        _ => page.live(&["job"]),
    }
}
