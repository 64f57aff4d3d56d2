//! The outside server over HTTP: `/RUN/HOST/PATH` returns the response of [`Outside`] for that host in that run.
//!
//! It can hold a run at one of its requests until the run is released. So a test knows where a job is and can kill its
//! node there.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{self, Request};
use axum::http::{Response, StatusCode};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::conformance::names::Names;
use crate::kit::outside::{Answer, Asked, Outside};

/// No scenario sends a larger body.
const BODY_BYTES_MAX: usize = 1 << 20;

/// A running server. It lives as long as the test's runtime.
#[derive(Clone)]
pub(crate) struct Stub {
    authority: String,
    state: Arc<Mutex<State>>,
    /// Runs to hold, each with its number of responses before that.
    holds: Arc<watch::Sender<BTreeMap<usize, usize>>>,
}

#[derive(Default)]
struct State {
    outsides: BTreeMap<usize, Outside>,
    /// Runs that are or were held at a request.
    held: BTreeSet<usize>,
}

impl Stub {
    pub(crate) async fn start() -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("loopback has a free port");
        let authority = listener.local_addr().expect("a bound listener has an address").to_string();
        let stub = Self { authority, state: Arc::default(), holds: Arc::new(watch::channel(BTreeMap::new()).0) };
        let routes = Router::new().fallback(handle).with_state(stub.clone());
        tokio::spawn(async move { axum::serve(listener, routes).await });
        stub
    }

    pub(crate) fn names(&self, run: usize) -> Names {
        Names::new(run, &self.authority)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The paths that a run requested.
    pub(crate) fn paths(&self, run: usize) -> Vec<String> {
        self.state().outsides.get(&run).map(Outside::paths).unwrap_or_default()
    }

    /// Holds a run after this number of responses.
    pub(crate) fn hold(&self, run: usize, answers: usize) {
        self.holds.send_if_modified(|holds| holds.insert(run, answers).is_none());
    }

    /// Whether a run has reached the request where it is held.
    pub(crate) fn is_held(&self, run: usize) -> bool {
        self.state().held.contains(&run)
    }

    /// Whether all requests of a run get their responses.
    pub(crate) fn is_released(&self, run: usize) -> bool {
        !self.holds.borrow().contains_key(&run)
    }

    /// Releases a run and returns whether it was to be held.
    pub(crate) fn release(&self, run: usize) -> bool {
        self.holds.send_if_modified(|holds| holds.remove(&run).is_some())
    }

    /// Waits while a run is held at its current request.
    async fn pass(&self, run: usize) {
        let mut holds = self.holds.subscribe();
        let answered = self.paths(run).len();
        let is_free = |holds: &BTreeMap<usize, usize>| holds.get(&run) != Some(&answered);
        if !is_free(&holds.borrow()) {
            self.state().held.insert(run);
            holds.wait_for(is_free).await.expect("the stub lives");
        }
    }
}

async fn handle(extract::State(stub): extract::State<Stub>, request: Request) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = to_bytes(body, BODY_BYTES_MAX).await.expect("the request is small");
    let mut parts = head.uri.path().splitn(4, '/').skip(1);
    let (run, host, path) = (parts.next(), parts.next(), parts.next().unwrap_or_default());
    let run: usize = run.and_then(|run| run.parse().ok()).expect("an address names its run");
    let headers = head.headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        (name.as_str().to_owned(), value)
    });
    let headers: BTreeMap<String, String> = headers.collect();
    stub.pass(run).await;
    let asked = Asked {
        key: headers.get("idempotency-key").cloned().unwrap_or_default(),
        method: head.method.to_string(),
        host: host.expect("an address names its host").to_owned(),
        path: format!("/{path}"),
        query: head.uri.query().unwrap_or_default().to_owned(),
        headers,
        body: String::from_utf8_lossy(&body).into_owned(),
    };
    if let Some(ms) = asked.path.strip_prefix("/slow/").and_then(|ms| ms.parse().ok()) {
        tokio::time::sleep(Duration::from_millis(ms)).await;
    }
    let answer = stub.state().outsides.entry(run).or_default().ask(asked);
    respond(&answer, &stub.names(run))
}

fn respond(answer: &Answer, names: &Names) -> Response<Body> {
    let mut response = Response::builder().status(StatusCode::from_u16(answer.status).expect("a status"));
    if !answer.content_type.is_empty() {
        response = response.header("content-type", answer.content_type);
    }
    if let Some((name, value)) = &answer.header {
        response = response.header(*name, names.with_places(value));
    }
    response.body(Body::from(names.with_places(&answer.body))).expect("a response")
}
