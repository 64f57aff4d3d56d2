//! The page of a public form. It needs no account, cookie or script, and shows nothing of the site or of the job.
//!
//! A hidden field identifies the visit, so that a double click starts one job. The response to an accepted submission is a
//! redirect, so that a reload sends nothing.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, RawQuery, Request, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use fleet_core::limits::FORM_DATA_BYTES_MAX;
use fleet_http_server::Client;
use fleet_http_server::forms::{FILES_MAX, FormDoor, FormRefusal, OpenForm, PREFIX, Posted};
use fleet_protocol::text::size;
use maud::{DOCTYPE, Html, html};
use serde::Deserialize;

use crate::assets;
use crate::parts::form::{self, public::PublicFields};
use crate::parts::text;

const POLICY: &str =
    "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// The hidden field.
const VISIT: &str = "visit";
/// The query of the page after a submission.
const SENT: &str = "sent";

/// The parameter of the path. On the plain port, the outer route adds another one.
#[derive(Deserialize)]
struct Named {
    name: String,
}

/// The routes of the forms that `door` knows.
pub fn form_routes(door: Arc<dyn FormDoor>) -> Router {
    Router::new().route(&format!("{PREFIX}{{name}}"), get(show).post(submit)).with_state(door)
}

/// The page of every form while the node is down.
pub fn form_unavailable() -> Response {
    refused(FormRefusal::Unavailable, "Form not available", &html! {})
}

async fn show(
    State(door): State<Arc<dyn FormDoor>>,
    Path(Named { name }): Path<Named>,
    RawQuery(query): RawQuery,
) -> Response {
    // The form may have closed since the submission.
    if query.as_deref() == Some(SENT) {
        let content =
            html! { p role="status" { "We have received your submission." } p { a href="?" { "Send another one" } } };
        return page(StatusCode::OK, "Thank you", &content);
    }
    match door.open(&name, None).await {
        Ok(form) => {
            let fields = PublicFields::new(form.layout(), None);
            page(StatusCode::OK, &form.layout().title, &render(&*form, &fields, &form.new_visit()))
        }
        Err(refusal) => refused(refusal, "Form not available", &html! {}),
    }
}

async fn submit(
    State(door): State<Arc<dyn FormDoor>>,
    Path(Named { name }): Path<Named>,
    request: Request,
) -> Response {
    let client = request.extensions().get().map(|Client(address)| *address);
    let mut form = match door.open(&name, client).await {
        Ok(form) => form,
        Err(refusal) => return refused(refusal, "Not sent", &html! {}),
    };
    match form.receive(request).await {
        Ok(posted) => accept(&*form, &name, posted).await,
        Err(refusal) => refused(refusal, "Not sent", &html! { p { "Go back in your browser to return to the form." } }),
    }
}

/// Starts the job, or shows the form again with what the visitor has entered.
async fn accept(form: &dyn OpenForm, name: &str, mut posted: Posted) -> Response {
    let layout = form.layout();
    let Some(visit) = posted.texts.remove(VISIT).filter(|visit| !visit.is_empty()) else {
        form.record_refusal(StatusCode::BAD_REQUEST, "the submission is not from this form");
        return refused(FormRefusal::Unreadable, "Not sent", &html! {});
    };
    let mut fields = PublicFields::new(layout, Some(posted.texts));
    fields.sent_files = posted.files.iter().map(|file| file.key.clone()).collect();
    let mistake = match posted.problems.is_empty() {
        true => "a value is missing or not valid",
        false => "the files exceed `--max-body`, are too many, are empty or have a wrong type",
    };
    for (key, problem) in posted.problems {
        fields.refuse(&fleet_workflow::source::pointer_join("", &key), Some(problem));
    }

    let submission = form.prepare(&visit, fields.read(), posted.files);
    let Some(problems) = form::problems(layout.schema.clone(), submission.input.clone()).await else {
        form.record_refusal(StatusCode::SERVICE_UNAVAILABLE, "the node could not check the values");
        return refused(FormRefusal::Unavailable, &layout.title, &render(form, &fields, &visit));
    };
    for (pointer, problem) in problems {
        fields.refuse(&pointer, problem);
    }
    if fields.has_errors() {
        form.record_refusal(StatusCode::UNPROCESSABLE_ENTITY, mistake);
        let content =
            html! { (alert("Not sent yet. Please correct the marked fields.")) (render(form, &fields, &visit)) };
        return page(StatusCode::UNPROCESSABLE_ENTITY, &layout.title, &content);
    }

    match form.submit(submission).await {
        Ok(()) => Redirect::to(&format!("{PREFIX}{name}?{SENT}")).into_response(),
        Err(refusal) => {
            let visit = if refusal == FormRefusal::Declined { form.new_visit() } else { visit };
            refused(refusal, &layout.title, &render(form, &fields, &visit))
        }
    }
}

fn render(form: &dyn OpenForm, fields: &PublicFields<'_>, visit: &str) -> Html {
    let layout = form.layout();
    let limits = match layout.files.len() > 1 || layout.files.values().any(|field| field.is_list) {
        true => format!("At most {FILES_MAX} files and {} in all.", size(form.bytes_max())),
        false => format!("At most {}.", size(form.bytes_max())),
    };
    html! {
        @if !layout.summary.is_empty() { p.lines { (layout.summary) } }
        form.fields method="post" enctype="multipart/form-data" {
            input type="hidden" name=(VISIT) value=(visit);
            @for error in &fields.other_errors { p.refusal role="alert" { (error) } }
            (fields.render(&limits))
            div.buttons { button.main { "Send" } }
        }
    }
}

fn alert(message: &str) -> Html {
    html! { p.notice.faulted role="alert" { (message) } }
}

fn refused(refusal: FormRefusal, title: &str, below: &Html) -> Response {
    let (status, message) = match refusal {
        FormRefusal::Closed => (StatusCode::NOT_FOUND, "This form does not exist, or is closed.".to_owned()),
        FormRefusal::Busy(pause) => {
            let minutes = text::count(pause.as_secs() / 60 + 1, "minute");
            (
                StatusCode::TOO_MANY_REQUESTS,
                format!("Not sent: there are too many submissions. Please try again in {minutes}."),
            )
        }
        FormRefusal::TooLarge => {
            let limit = size(FORM_DATA_BYTES_MAX as u64);
            (StatusCode::PAYLOAD_TOO_LARGE, format!("A file is too large, or the texts have more than {limit}."))
        }
        FormRefusal::Unreadable => (StatusCode::BAD_REQUEST, "The submission did not arrive completely.".to_owned()),
        FormRefusal::Declined | FormRefusal::Unavailable => (
            StatusCode::SERVICE_UNAVAILABLE,
            "This form cannot take submissions right now. Please try again later.".to_owned(),
        ),
    };

    let mut response = page(status, title, &html! { (alert(&message)) (below) });
    if let FormRefusal::Busy(pause) = refusal {
        response.headers_mut().insert(header::RETRY_AFTER, (pause.as_secs() + 1).into());
    }
    response
}

fn page(status: StatusCode, title: &str, content: &Html) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        // The Back button must return to the same visit, with its entries.
        (header::CACHE_CONTROL, "private, no-cache"),
    ];
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="robots" content="noindex";
                title { (title) }
                link rel="icon" href=(assets::address("icon.svg"));
                link rel="stylesheet" href=(assets::address("fleet.css"));
            }
            body.public-form { main.sheet { h1 { (title) } (content) } }
        }
    };
    (status, headers, document.into_string()).into_response()
}
