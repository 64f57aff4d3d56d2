//! A web site on loopback, with fixed routes and the pages that a test adds.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{AppendHeaders, Html, IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use tokio::runtime::Runtime;

/// The delay of slow responses. A tool that does not wait for them reads the previous state.
const DELAY: Duration = Duration::from_millis(400);

type Pages = Arc<Mutex<Vec<String>>>;

pub(super) struct Site {
    port: u16,
    pages: Pages,
    _runtime: Runtime,
}

impl Site {
    pub(super) fn start() -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("it starts");
        let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).expect("a port is free");
        let (port, pages) = (listener.local_addr().expect("it is bound").port(), Pages::default());
        let attachment = [(header::CONTENT_DISPOSITION, "attachment; filename*=UTF-8''M%C3%A4rz.csv")];
        let router = Router::new()
            .route("/page/{number}", get(page))
            .route("/slow/{number}", get(|pages, number| delayed(page(pages, number))))
            .route("/login", post(|form| delayed(login(form))))
            .route("/cookies", get(sent_cookies).post(set_cookies))
            .route("/account", get(|headers| private(headers, Html("<title>Account</title><h1>Welcome, Ada</h1>"))))
            .route("/report", get(|headers| private(headers, (attachment, "a;b\n1;2\n"))))
            .route("/notes.txt", get(|headers| private(headers, "plain notes")))
            .route("/basic", get(|headers| basic(headers, Html("<title>Intranet</title>"))))
            .route("/basic.txt", get(|headers| basic(headers, "internal notes")))
            .route("/moved", get(|| async { Redirect::to("/notes.txt") }))
            .route("/echo", post(|body: String| async { body }))
            .route("/empty", get(|| async { StatusCode::NO_CONTENT }))
            .route("/uncached", get(|| async { ([(header::CACHE_CONTROL, "no-store")], "news") }))
            .route("/never", get(std::future::pending::<()>))
            .route("/broken.zip", get(broken))
            .with_state(Arc::clone(&pages));
        runtime.spawn(axum::serve(listener, router).into_future());
        Self { port, pages, _runtime: runtime }
    }

    pub(super) fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}{path}", self.port)
    }

    /// Adds a page and returns its URL. Pages have the numbers 0, 1 and so on.
    pub(super) fn add(&self, html: &str) -> String {
        let mut pages = self.pages.lock().expect("it is not poisoned");
        pages.push(html.to_owned());
        self.url(&format!("/page/{}", pages.len() - 1))
    }

    /// Adds a page that responds after a delay.
    pub(super) fn add_slow(&self, html: &str) -> String {
        self.add(html).replace("/page/", "/slow/")
    }

    /// Adds a page of another site, which the browser shows in another process.
    pub(super) fn add_foreign(&self, html: &str) -> String {
        self.add(html).replace("127.0.0.1", "localhost")
    }
}

async fn page(State(pages): State<Pages>, Path(number): Path<usize>) -> Html<String> {
    Html(pages.lock().expect("it is not poisoned")[number].clone())
}

async fn delayed<T>(response: impl Future<Output = T>) -> T {
    tokio::time::sleep(DELAY).await;
    response.await
}

async fn login(form: String) -> Response {
    match form.as_str() {
        "user=ada&password=p%C3%A4ss+%22%27%3C" => {
            ([(header::SET_COOKIE, "user=ada")], Redirect::to("/account")).into_response()
        }
        _ => Html(format!("<h1>Wrong: {form}</h1>")).into_response(),
    }
}

/// The cookies of the request, sorted.
async fn sent_cookies(headers: HeaderMap) -> String {
    let all = headers.get(header::COOKIE).and_then(|all| all.to_str().ok()).unwrap_or_default();
    let mut cookies: Vec<_> = all.split("; ").collect();
    cookies.sort_unstable();
    cookies.join(" ")
}

/// Sets one cookie for each line of the request.
async fn set_cookies(lines: String) -> impl IntoResponse {
    AppendHeaders(lines.lines().map(|line| (header::SET_COOKIE, line.to_owned())).collect::<Vec<_>>())
}

async fn private(headers: HeaderMap, response: impl IntoResponse) -> Response {
    match headers.get(header::COOKIE).is_some_and(|cookie| cookie == "user=ada") {
        true => response.into_response(),
        false => (StatusCode::FORBIDDEN, "Sign in first").into_response(),
    }
}

/// Requires basic authentication as `ada` with the password `p@ss:/ä`.
async fn basic(headers: HeaderMap, response: impl IntoResponse) -> Response {
    match headers.get(header::AUTHORIZATION).is_some_and(|own| own == "Basic YWRhOnBAc3M6L8Ok") {
        true => response.into_response(),
        false => {
            (StatusCode::UNAUTHORIZED, [(header::WWW_AUTHENTICATE, "Basic realm=staff")], "Sign in").into_response()
        }
    }
}

/// A file whose connection breaks after its beginning.
async fn broken() -> impl IntoResponse {
    let parts = futures_util::stream::unfold(true, |is_first| {
        delayed(async move { Some((if is_first { Ok(vec![0; 4_096]) } else { Err("broken") }, false)) })
    });
    ([(header::CONTENT_TYPE, "application/zip"), (header::CONTENT_LENGTH, "100000")], Body::from_stream(parts))
}
