//! Adds jobs to a queue from an uploaded file or pasted text: first a preview, then the jobs in steps.
//!
//! The node keeps nothing between two requests, so each one has all the data. Jobs are added only for data whose preview the
//! visitor has seen. Their ids derive from a key of that preview, so a repeated step adds no job twice.

mod checking;
mod draft;
mod editing;
mod existing;
mod progress;

use axum::body::Body;
use axum::response::{IntoResponse, Redirect, Response};
use fleet_batch::{Entry, bad_rows};
use fleet_core::Error;
use fleet_operations::input::Text;
use fleet_operations::queues;
use fleet_operations::submission::Source;
use maud::{Html, html};

use self::checking::{Checked, check};
use self::draft::{Intent, RowsForm};
pub(super) use self::progress::outcome;
use self::progress::{Stop, Tally};
use crate::action::Look;
use crate::address::Address;
use crate::page::{Page, respond};
use crate::parts::form;
use crate::visit::Visit;

/// The link to this page; nothing if the visitor may not add jobs.
pub(super) fn button(visit: &Visit, queue: &str) -> Html {
    let address = visit.to("/queues").below(queue).below("add");
    html! { @if visit.may(&queues::ADD) { a class=(Look::Main.class()) href=(address) { "Add jobs" } } }
}

fn queue_page(visit: &Visit) -> Address {
    visit.to("/queues").below(visit.segment("name"))
}

pub(in crate::manage) async fn ask(visit: Visit) -> Result<Page, Error> {
    visit.check(&queues::ADD)?;
    Ok(editing::page(&visit, &RowsForm::default(), None))
}

pub(in crate::manage) async fn run(visit: Visit, body: Body) -> Response {
    let posted = async {
        visit.check(&queues::ADD)?;
        Ok(form::posted(&fleet_http_server::read_body(body).await?))
    };
    let filled = match posted.await {
        Ok(filled) => filled,
        Err(error) => return respond(&visit, Err(error)).await,
    };
    let (tally, draft) = (Tally::read(|name| filled.get(name).map_or("", String::as_str)), RowsForm::new(filled));
    if !draft.has_data() {
        return respond(&visit, Ok(editing::page(&visit, &draft, None))).await;
    }
    let page = match Box::pin(check(&visit, &draft, tally.last_line)).await {
        Ok(checked) if draft.intent().allows(&checked.preview) => {
            return Box::pin(add(&visit, &draft, checked, tally)).await;
        }
        Err(error) if tally.last_line > 0 && draft.intent() != Intent::Preview => {
            progress::page(&visit, &draft, &tally, &Stop { error: Some(error), ..Stop::default() })
        }
        Ok(mut checked) => {
            checked.existing = Box::pin(existing::find(&visit, &checked)).await;
            editing::page(&visit, &draft, Some(&Ok(checked)))
        }
        refused => editing::page(&visit, &draft, Some(&refused)),
    };
    respond(&visit, Ok(page)).await
}

/// Adds the items of one step, and shows the progress or the result.
async fn add(visit: &Visit, draft: &RowsForm, checked: Checked, mut tally: Tally) -> Response {
    let mut stop = Stop { unit: checked.layout.unit, ..Stop::default() };
    (tally.valid, tally.skipped) = (checked.preview.valid, checked.preview.refused);
    let file = queues::AddedFile {
        file: draft.setting(draft::FILE_NAME).filter(|_| draft.has_file()).unwrap_or_else(|| "Pasted items".to_owned()),
        total: Some(checked.new_rows),
        columns: checked.layout.columns.unwrap_or_default(),
        separator: checked.layout.separator.filter(|_| draft.has_file()),
        reference_field: draft.field(draft::REFERENCE).to_owned(),
        sample: Some(checked.sampler.sample()),
    };
    for entries in checked.requests {
        let last_line = entries.last().map_or(tally.last_line, checking::line_of);
        match visit.call(queues::ADD, request(visit, draft, file.clone(), entries)).await {
            Ok(added) => {
                tally.count(&added);
                tally.last_line = last_line;
                stop.warning = added.warning.or(stop.warning);
                stop.refused.extend(added.jobs.into_iter().filter(|job| job.problem().is_some()));
            }
            Err(error) => {
                stop.error = Some(error);
                break;
            }
        }
    }
    stop.is_finished = stop.error.is_none() && tally.last_line >= checked.last_line;
    if stop.is_finished && stop.refused.is_empty() && stop.warning.is_none() && visit.may(&queues::GET) {
        return Redirect::to(&tally.in_address(queue_page(visit)).to_string()).into_response();
    }
    respond(visit, Ok(progress::page(visit, draft, &tally, &stop))).await
}

fn request(visit: &Visit, draft: &RowsForm, file: queues::AddedFile, entries: Vec<Entry>) -> queues::Items {
    queues::Items {
        queue: visit.segment("name").to_owned(),
        source: Source { workflow: draft.setting(draft::WORKFLOW).into(), ..Source::default() },
        batch: Some(file),
        bad_rows: bad_rows(&entries),
        items: entries.into_iter().flatten().map(queues::Item::from).collect(),
        idempotency_key: Some(Text(draft.key().to_owned())),
        replace_failed: draft.setting(draft::REPLACE_FAILED).is_some(),
        keep: draft.answers(draft::KEEP),
        again: draft.answers(draft::AGAIN),
    }
}
