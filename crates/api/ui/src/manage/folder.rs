//! Exports the site as one document, and applies such a document after showing its plan.

use fleet_core::{Error, ErrorKind};
use fleet_operations::Declaration;
use fleet_operations::workflows::folders::views::FolderReport;
use fleet_operations::workflows::folders::{self, Selection};
use futures_util::future::BoxFuture;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Look, Outcome, Runs};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// The field that identifies the plan on the page, and the parameter that receives it.
const FINGERPRINT: &str = "fingerprint";

const APPLY: Action = Action {
    fields: &["folder", "prune"],
    more_fields: &["sites", "pruneAll", "takeOver"],
    keywords: || json!({ "folder": { "properties": null, "description": "The content of an exported folder.json." } }),
    preview: Some(|visit, input| Box::pin(preview(visit, input))),
    ..Action::new("apply", &ShownPlan, ["Apply a folder", "Apply the folder", "The folder is applied"])
};
pub(super) const ACTIONS: &[Action] = &[APPLY];

/// Applies only the plan that the form has shown. After a refusal, the form shows the new one.
struct ShownPlan;

impl Runs for ShownPlan {
    fn declaration(&self) -> &Declaration {
        &folders::APPLY.declaration
    }

    fn run<'a>(
        &'a self,
        visit: &'a Visit,
        mut input: Map<String, Value>,
        filled: &'a Filled,
    ) -> BoxFuture<'a, Result<Outcome, Error>> {
        Box::pin(async move {
            let Some(shown) = filled.get(FINGERPRINT).filter(|shown| !shown.is_empty()) else {
                let error = Error::new(ErrorKind::FailedPrecondition, "nothing was changed, because no plan was shown");
                return Err(error.with_next_step("Check the plan, and confirm it."));
            };
            input.insert(FINGERPRINT.to_owned(), json!(shown));
            visit.submit(folders::APPLY, input).await.map(|report| Outcome::Shown(changes(&report)))
        })
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let export = match visit.query("show") {
        "" => html! { p { a.button href=(visit.here().with("show", "export")) { "Export this site" } } },
        _ => export(&visit).await?,
    };
    let purpose = "A folder has the workflows, queues, schedules, triggers and variables of a site, without secrets. \
        To keep it in Git, use `fleetctl export FOLDER` and `fleetctl apply FOLDER`.";

    let content = html! {
        (parts::heading("Export and apply", html! {}, APPLY.button(&visit, &[], Look::Main)))
        p { (text::message(purpose)) }
        (export)
    };
    Ok(Page::new("Export and apply", content))
}

async fn export(visit: &Visit) -> Result<Html, Error> {
    let exported = visit.call(folders::EXPORT, Selection::default()).await?;
    let document = format!("{:#}\n", json!(exported.folder));
    let download = visit.offer("folder.json", "application/json", || document.clone());

    Ok(html! {
        @for omitted in exported.omitted.iter().chain(&exported.forbidden) { (notice::warning(html! { "Not in the export" }, text::message(omitted), html! {})) }
        section.sheet { pre.source tabindex="0" { (document) } div.foot { a.end href=(download) { "Download" } } }
    })
}

async fn preview(visit: &Visit, input: Result<Map<String, Value>, Error>) -> Html {
    let input = match input {
        Ok(input) => input,
        Err(error) => return html! { p.hint { "There is no plan yet. " (text::message(&error.message)) } },
    };
    match visit.submit(folders::PREVIEW, input).await {
        Ok(report) => html! {
            input type="hidden" name=(FINGERPRINT) value=(report.fingerprint);
            p { strong { "Plan: " (report.summary()) } }
            (changes(&report))
        },
        Err(error) => notice::error(&error, html! {}),
    }
}

fn changes(report: &FolderReport) -> Html {
    html! {
        @if let Err(error) = report.check_reached() { (notice::error(&error, html! {})) }
        @for warning in &report.warnings { p.warning { "Warning: " (warning) "." } }
        @for change in report.changes.iter().filter(|change| change.is_notable()) {
            p {
                strong { (text::label(change.action.as_str())) } " " (change.place())
                @for field in &change.fields { br; code { (field.to_string()) } }
                @if let Some(note) = &change.note { br; (text::message(&fleet_protocol::flags::rewritten(note))) }
            }
        }
    }
}
