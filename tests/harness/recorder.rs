//! An HTTP service in the test process that records every request.
//!
//! It shares nothing with the fleet, so its log is the truth about effects. Routes: `POST /{step}?ms=N` responds after
//! N milliseconds, `POST /fail/{step}` with status 500. `POST /flaky/{fault}/{step}` spoils its first response to that step: with
//! the status `fault`, or by closing the connection if that is 0.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use axum::Router;
use axum::extract::{ConnectInfo, Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use tokio::net::TcpListener;

use super::jobs::JOB_BOUND;
use super::wait::until;

/// One recorded request.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// Last part of the path.
    pub(crate) step: String,
    /// The job and the `Idempotency-Key`, or the key that a process sent; empty if none.
    pub(crate) key: String,
    /// The node that sent it: `?node=` of the workflow, otherwise by source address; empty if unknown.
    pub(crate) node: String,
    /// When it arrived.
    pub(crate) arrived: Instant,
    /// When the response was sent, if it was.
    pub(crate) answered: Option<Instant>,
}

#[derive(Default)]
struct Log {
    requests: Mutex<Vec<Request>>,
    /// Names of the nodes that have an address of their own.
    names: BTreeMap<IpAddr, String>,
}

/// A running recorder. It lives as long as the test's runtime.
#[derive(Clone)]
pub(crate) struct Recorder {
    log: Arc<Log>,
    address: SocketAddr,
}

impl Recorder {
    /// Starts a recorder on a free loopback port.
    pub(crate) async fn start() -> Self {
        Self::start_at(Ipv4Addr::LOCALHOST.into(), BTreeMap::new()).await
    }

    /// Starts a recorder on a free port of `own`, for nodes with these addresses and names.
    pub(crate) async fn start_at(own: IpAddr, names: BTreeMap<IpAddr, String>) -> Self {
        let log = Arc::new(Log { names, ..Log::default() });
        let listener = TcpListener::bind((own, 0)).await.expect("the address has a free port");
        let address = listener.local_addr().expect("a bound listener has an address");
        let routes = Router::new().route("/{step}", post(take)).route("/fail/{step}", post(fail));
        let routes = routes.route("/flaky/{fault}/{step}", post(flaky)).with_state(Arc::clone(&log));
        let routes = routes.into_make_service_with_connect_info::<SocketAddr>();
        tokio::spawn(async move { axum::serve(listener, routes).await });
        Self { log, address }
    }

    /// `http://address`, without a slash at the end.
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// Every request so far, in order of arrival.
    pub(crate) fn requests(&self) -> Vec<Request> {
        self.log.requests.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Requests for `step`, in order.
    pub(crate) fn of_step(&self, step: &str) -> Vec<Request> {
        self.requests().into_iter().filter(|request| request.step == step).collect()
    }

    /// Waits until `step` was requested and returns the first request.
    pub(crate) async fn until_requested(&self, step: &str) -> Request {
        self.until_repeated(step, 0).await
    }

    /// Waits until `step` was requested again `repeats` times and returns that request.
    pub(crate) async fn until_repeated(&self, step: &str, repeats: usize) -> Request {
        until(&format!("request {} of {step}", repeats + 1), JOB_BOUND, || async {
            self.of_step(step).get(repeats).cloned().ok_or_else(|| format!("{:?}", self.requests()))
        })
        .await
    }
}

async fn take(
    State(log): State<Arc<Log>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    Path(step): Path<String>,
    Query(query): Query<BTreeMap<String, String>>,
    headers: HeaderMap,
) -> fleet_fixtures::Json<serde_json::Value> {
    let node = query.get("node").or_else(|| log.names.get(&from.ip())).cloned().unwrap_or_default();
    let position = note(&log, &step, node, &headers);
    let delay_ms = query.get("ms").and_then(|ms| ms.parse().ok()).unwrap_or(0);
    tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    if let Some(request) = log.requests.lock().unwrap_or_else(PoisonError::into_inner).get_mut(position) {
        request.answered = Some(Instant::now());
    }
    fleet_fixtures::Json(serde_json::json!({ "step": step, "position": position }))
}

async fn fail(State(log): State<Arc<Log>>, Path(step): Path<String>, headers: HeaderMap) -> StatusCode {
    note(&log, &step, String::new(), &headers);
    StatusCode::INTERNAL_SERVER_ERROR
}

async fn flaky(
    State(log): State<Arc<Log>>,
    ConnectInfo(from): ConnectInfo<SocketAddr>,
    Path((fault, step)): Path<(u16, String)>,
    headers: HeaderMap,
) -> StatusCode {
    let position = note(&log, &step, log.names.get(&from.ip()).cloned().unwrap_or_default(), &headers);
    let first = log.requests.lock().unwrap_or_else(PoisonError::into_inner).iter().position(|known| known.step == step);
    if first != Some(position) {
        return StatusCode::NO_CONTENT;
    }
    // Unwinding ends the task of this connection, and prints nothing.
    StatusCode::from_u16(fault).unwrap_or_else(|_| std::panic::resume_unwind(Box::new(())))
}

fn note(log: &Log, step: &str, node: String, headers: &HeaderMap) -> usize {
    let text = |name: &str| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let key = [text("x-job"), text("idempotency-key")].join("/").trim_start_matches('/').to_owned();
    let mut requests = log.requests.lock().unwrap_or_else(PoisonError::into_inner);
    requests.push(Request { step: step.to_owned(), key, node, arrived: Instant::now(), answered: None });
    requests.len() - 1
}
