//! A page and its response: the frame around the content, and the headers.

pub(crate) mod navigation;

use axum::Router;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, get};
use fleet_core::{Error, ErrorKind};
use fleet_operations::Caller;
use maud::{DOCTYPE, Html, html};

use crate::parts::{notice, text};
use crate::visit::Visit;
use crate::{action, assets};

/// Only files of this server, and no script or style in the page itself.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";
/// How often a page with live data is read again if no change is reported, milliseconds.
const REFRESH_MS: u32 = 10_000;

pub(crate) type Routes = Router<Caller>;

/// The content of a page.
pub(crate) struct Page {
    title: String,
    content: Html,
    status: StatusCode,
    /// The stream whose events make the page read itself again.
    stream: Option<String>,
    refresh_ms: Option<u32>,
    scripts: Vec<&'static str>,
}

impl Page {
    /// `title` is for the browser's tab. `content` begins with [`heading`](crate::parts::heading).
    pub(crate) fn new(title: impl Into<String>, content: Html) -> Self {
        Self {
            title: title.into(),
            content,
            status: StatusCode::OK,
            stream: None,
            refresh_ms: None,
            scripts: Vec::new(),
        }
    }

    /// Updates the page every few seconds, and at once after changes of these `kinds`: `job`, `node`, `approval`.
    pub(crate) fn live(self, kinds: &[&str]) -> Self {
        let query: Vec<String> = kinds.iter().map(|kind| format!("kind={kind}")).collect();
        let stream = (!kinds.is_empty()).then(|| format!("/api/v1/live?{}", query.join("&")));
        Self { stream, refresh_ms: Some(REFRESH_MS), ..self }
    }

    /// Updates the page at each event of `stream`, and at least after `refresh_ms`.
    pub(crate) fn following(self, stream: Option<String>, refresh_ms: u32) -> Self {
        Self { stream, refresh_ms: Some(refresh_ms), ..self }
    }

    /// Loads a further script of [`assets`].
    pub(crate) fn with_script(mut self, name: &'static str) -> Self {
        self.scripts.push(name);
        self
    }

    /// Responds with the status of `error`.
    pub(crate) fn failing(self, error: &Error) -> Self {
        Self { status: fleet_http_server::problem(error).status(), ..self }
    }

    /// The page about an error. It recovers by itself if the error may pass.
    fn of_error(visit: &Visit, error: &Error) -> Self {
        let title = match error.kind {
            ErrorKind::NotFound => "Not found",
            ErrorKind::PermissionDenied => "Not allowed",
            ErrorKind::InvalidInput => "The request is invalid",
            kind if kind.is_retryable() => "Not available right now",
            _ => "The request failed",
        };
        let links = html! {
            @if error.kind == ErrorKind::InvalidInput && !visit.here().path().starts_with("/ui/do/") && !visit.here().pairs().is_empty() {
                a.button href=(visit.to(visit.here().path())) { "Open this page without parameters" }
            }
            a.button href="/" { "Open the overview" }
        };
        let content = html! { header { h1 { (title) } } (notice::error(error, links)) };
        let page = Self::new(title, content).failing(error);
        if error.kind.is_retryable() { page.following(None, 3_000) } else { page }
    }

    fn document(&self, visit: &Visit, navigation: Html, banner: Html) -> Html {
        html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (text::short(&self.title, 80)) " · Fleet" }
                    link rel="icon" href=(assets::address("icon.svg"));
                    link rel="stylesheet" href=(assets::address("fleet.css"));
                    script src=(assets::address("theme.js")) {}
                    @for name in ["fleet.js", "forms.js"].iter().chain(&self.scripts) {
                        script type="module" src=(assets::address(name)) {}
                    }
                }
                body data-token=(visit.token()) {
                    a.skip href="#content" { "Skip to the content" }
                    (navigation)
                    main #content tabindex="-1" data-stream=[&self.stream] data-refresh=[self.refresh_ms] {
                        (banner)
                        (crate::manage::maintenance::banner(visit))
                        (self.content)
                    }
                    p.notice.waiting #offline role="alert" hidden {}
                    div #toasts role="status" { (action::toast(visit)) }
                    (navigation::dialogs(visit))
                }
            }
        }
    }
}

/// The route of a page that `build` creates.
pub(crate) fn show<Building>(build: fn(Visit) -> Building) -> MethodRouter<Caller>
where
    Building: Future<Output = Result<Page, Error>> + Send + 'static,
{
    get(move |visit: Visit| async move { respond(&visit, build(visit.clone()).await).await })
}

/// The response with a page, or with the file of it that the visitor has asked for.
pub(crate) async fn respond(visit: &Visit, page: Result<Page, Error>) -> Response {
    let protection = [
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    if let Some(file) = visit.download() {
        let name = format!("attachment; filename=\"{}\"", file.name);
        let kind = [(header::CONTENT_TYPE, file.media_type.as_bytes()), (header::CONTENT_DISPOSITION, name.as_bytes())];
        return (protection, kind, file.content.clone()).into_response();
    }
    let page = page.unwrap_or_else(|error| Page::of_error(visit, &error));
    let banner = Box::pin(crate::manage::alerts::banner(visit)).await;
    let document = page.document(visit, navigation::rail(visit).await, banner).into_string();
    (page.status, protection, [(header::CONTENT_TYPE, "text/html; charset=utf-8")], document).into_response()
}
