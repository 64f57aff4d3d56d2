//! The routes of CasareRPA and Demon, the systems that Fleet replaces, with their original bodies.
//!
//! `table` is the only list. A handler translates a request into calls of its sender, so this layer has no state.
//! Invariants: a valid native request never gets another response, and a value that Fleet does not know is `null`.

mod casare;
mod demon;
mod job;
mod maintenance;
mod request;
mod route;
mod services;
mod table;

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::{Query, RawPathParams, Request as HttpRequest};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::routing::{any, on};
use fleet_core::{Error, ErrorKind};
use serde::de::IgnoredAny;

use self::request::{Reply, Request};
use self::route::{Mount, Route};
use crate::router::{filter, own};
use fleet_operations::AnyOperation;
use fleet_operations::Caller;
use fleet_operations::Calls;
use fleet_operations::input::Parameter;

/// All routes that have an address of their own.
pub(crate) fn routes(caller: &Caller) -> Router {
    let mut router = Router::new();
    for route in table::all() {
        for prefix in route.mount.prefixes() {
            let (caller, template) = (Arc::clone(caller), format!("{prefix}{}", route.path));
            let address = template.clone();
            let handler = move |path: RawPathParams, query: Query<Vec<Parameter>>, request: HttpRequest| {
                let (calls, parameters) = (caller(request.extensions()), [query.0, own(&path, &template)].concat());
                async move { route.mount.finish(answer(route, calls, parameters, request).await) }
            };
            router = router.route(&address, on(filter(route.verb), handler));
        }
    }
    let unknown = || async {
        let error = Error::new(ErrorKind::NotFound, "this path does not exist");
        casare::failed(&error.with_next_step("See docs/reference/legacy-api.md."))
    };
    router.route("/api/casare/{*rest}", any(unknown))
}

async fn answer(route: &Route, calls: Calls, parameters: Vec<Parameter>, request: HttpRequest) -> Reply {
    let (head, body) = request.into_parts();
    if let Some(refusal) = demon::other_version(&head.headers).filter(|_| route.mount.is_demon()) {
        return Ok(refusal);
    }
    // Refused before the body is read.
    let handler = route.admit(&calls)?;
    handler(Request::new(calls, head.headers, parameters, &fleet_http_server::read_body(body).await?)?).await
}

/// The response to an original body at the address of a native operation. `None` for all other bodies.
pub(crate) async fn instead_of(operation: &AnyOperation, calls: &Calls, body: &[u8]) -> Option<Response> {
    let route = table::all().iter().find(|route| (route.verb, route.path) == (operation.verb, operation.path))?;
    let Mount::ByBody(markers) = route.mount else { return None };
    let members: BTreeMap<String, IgnoredAny> = serde_json::from_slice(body).ok()?;
    markers.iter().find(|marker| members.contains_key(**marker))?;
    let reply = async { route.admit(calls)?(Request::new(calls.clone(), HeaderMap::new(), Vec::new(), body)?).await };
    Some(route.mount.finish(reply.await))
}
