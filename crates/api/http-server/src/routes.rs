//! Registered routes. Each feature makes a router of its own, in this crate or in one above it; the daemon passes the routers
//! of all features to the server of the port.
//!
//! A path belongs to one router: a second router with the same path panics at start.

use std::net::IpAddr;
use std::sync::Arc;

use axum::Router;
use axum::extract::{MatchedPath, Request};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::Response;
use axum::routing::any;
use fleet_core::Error;
use fleet_protocol::status::copy;

use super::events;
use super::problem::problem;
use super::response::{body_of, json, status};

/// The methods that are labels. A caller can invent others.
const METHODS: [&str; 8] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS", "TRACE"];

/// Routes of one feature on the plain port, by the caller's location.
#[derive(Clone)]
pub struct PlainRoutes {
    /// For callers on this machine.
    pub local: Router,
    /// For all other callers.
    pub remote: Router,
}

/// The address of a caller over a secure connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Client(pub IpAddr);

impl PlainRoutes {
    /// The same routes for every caller.
    pub fn open(routes: Router) -> Self {
        Self { local: routes.clone(), remote: routes }
    }
}

/// All `routes` of a port as one service, which counts requests and responds 404 to unknown paths.
pub fn service(routes: impl IntoIterator<Item = Router>) -> Router {
    let all: Router = routes.into_iter().fold(Router::new(), |all, one| all.merge(one));
    let serve = |request: Request, next: Next| async { unbuffered(count(request, next).await) };
    // Without `with_state`, each request would build the layers of its handler again.
    all.fallback(unknown_path).layer(middleware::from_fn(serve)).with_state(())
}

/// The response to a path without a route.
pub async fn unknown_path() -> Response {
    json(StatusCode::NOT_FOUND, &body_of("this path does not exist", None))
}

/// Tells nginx to pass each event of a stream on at once.
fn unbuffered(mut response: Response) -> Response {
    let content_type = response.headers().get(header::CONTENT_TYPE);
    if content_type.is_some_and(|value| value.as_bytes().starts_with(b"text/event-stream")) {
        response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    }
    response
}

/// The service for callers on the TLS port who may not use its routes: `refusal` for every path.
pub fn refusing(refusal: &Error) -> Router {
    let response = Arc::new((status(refusal), body_of(&refusal.message, refusal.next_step.as_deref())));
    let refuse = move || {
        let (status, body) = (*response).clone();
        async move { json(status, &body) }
    };
    let refused = Arc::new(copy(refusal));
    let refuse_api = move || async move { problem(&refused) };
    // Refused requests are counted under their routes.
    let routes = Router::new().route(events::PATH, any(refuse.clone())).route("/api/{*path}", any(refuse_api));
    routes.fallback(refuse).layer(middleware::from_fn(count))
}

/// The route of an inner router that has handled a request.
#[derive(Clone)]
struct InnerRoute(MatchedPath);

/// Runs `request` in a router behind a wildcard route, so that it is counted under its own route.
pub async fn report_route(request: Request, next: Next) -> Response {
    let route = request.extensions().get::<MatchedPath>().cloned();
    let mut response = next.run(request).await;
    if let Some(route) = route {
        response.extensions_mut().insert(InnerRoute(route));
    }
    response
}

/// Counts each request under its route. The path that the caller sent is no label, so the number of labels stays small.
async fn count(request: Request, next: Next) -> Response {
    let own = request.extensions().get::<MatchedPath>().cloned();
    let method = METHODS.into_iter().find(|method| request.method().as_str() == *method).unwrap_or("other");
    let response = next.run(request).await;
    let route = response.extensions().get::<InnerRoute>().map(|inner| &inner.0).or(own.as_ref());
    let endpoint = route.map_or("other", MatchedPath::as_str).to_owned();
    metrics::counter!("casare_api_requests_total", "method" => method, "endpoint" => endpoint).increment(1);
    response
}
