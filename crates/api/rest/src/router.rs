//! The routes of the HTTP API.

use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::body::Bytes;
use axum::extract::{Query, RawPathParams, Request};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, MethodRouter, get, on, post};
use fleet_core::{Digest, Error, ErrorKind};
use fleet_http_server::feed::Feed;
use fleet_http_server::{problem, read_body, with_status};
use serde_json::Value;

use crate::live;
use crate::origin::other_page;
use crate::page::{self, Page};
use crate::{files, legacy, mcp, openapi, sign_in, socket};
use fleet_operations::Caller;
use fleet_operations::input::{Parameter, input};
use fleet_operations::{AnyOperation, Verb, parse, schema};

/// The start of all paths.
pub const PREFIX: &str = "/api/v1";
/// The header of a request that must run only once, and the member of the input that has the same meaning.
const IDEMPOTENCY_KEY: (&str, &str) = ("idempotency-key", "idempotencyKey");

/// The OpenAPI document. Made for the first reader, because most nodes have none.
static DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| openapi::document(fleet_operations::all()).to_string().into());
/// The page for people, made in the same way.
static PAGE: LazyLock<Page> = LazyLock::new(|| page::page(fleet_operations::all()));

/// All routes. `caller` creates the calls of the sender of a request, from the extensions of the request. `feed` has the
/// changes for live clients. `pages` get the same protection against other web pages.
pub fn routes(caller: Caller, feed: Feed, pages: Router) -> Router {
    let mut router = Router::new()
        .route("/openapi.json", get(|| async { json(&HeaderMap::new(), DOCUMENT.clone()) }))
        .route("/docs", get(|| async { PAGE.clone() }));
    for operation in fleet_operations::all() {
        let caller = Arc::clone(&caller);
        let handler = move |path: RawPathParams, query: Query<Vec<Parameter>>, request: Request| {
            let caller = Arc::clone(&caller);
            async move { answer(operation, &caller, &path, query.0, request).await.unwrap_or_else(|error| problem(&error)) }
        };
        router = router.route(operation.path, on(filter(operation.verb), handler));
    }
    router = router.route(files::PATH, file_content(Arc::clone(&caller)));
    let assistants = Arc::clone(&caller);
    let assist = move |query: Query<Vec<Parameter>>, request: Request| {
        let caller = Arc::clone(&assistants);
        async move {
            let (head, body) = request.into_parts();
            let replied =
                async { mcp::answer(caller(&head.extensions), &query.0, &head.headers, &read_body(body).await?).await };
            replied.await.unwrap_or_else(|error| problem(&error))
        }
    };
    let (selection, callers) = (Arc::new(schema::<live::Selection>()), Arc::clone(&caller));
    let outside = Router::new()
        .route(mcp::PATH, post(assist))
        .merge(pages)
        .merge(legacy::routes(&caller))
        .merge(socket::routes(&caller, &feed))
        .merge(sign_in::routes(Arc::clone(&caller)));
    let follow = move |query: Query<Vec<Parameter>>, request: Request| {
        let followed = input(&selection, [], query.0, b"").and_then(|selection| {
            live::all(&feed, &callers(request.extensions()), parse(selection.into())?, request.headers())
        });
        std::future::ready(followed.unwrap_or_else(|error| problem(&error)))
    };
    let schema = Arc::new(schema::<live::Which>());
    let watch = move |path: RawPathParams, query: Query<Vec<Parameter>>, request: Request| {
        let (schema, caller, head) = (Arc::clone(&schema), Arc::clone(&caller), request.into_parts().0);
        async move {
            let watched = async {
                let input = input(&schema, own(&path, live::JOB_PATH), query.0, b"")?;
                live::job(caller(&head.extensions), parse(input.into())?, &head.headers).await
            };
            watched.await.unwrap_or_else(|error| problem(&error))
        }
    };
    let router = router.route(live::JOB_PATH, get(watch)).route(live::ALL_PATH, get(follow));
    let missing = || Error::new(ErrorKind::NotFound, "this path does not exist");
    let unknown = move || async move { problem(&missing().with_next_step(format!("See {PREFIX}/docs."))) };
    let wrong_method = || async {
        let error = Error::new(ErrorKind::InvalidInput, "this path has no such method");
        with_status(StatusCode::METHOD_NOT_ALLOWED, &error)
    };
    let router = router.method_not_allowed_fallback(wrong_method).fallback(unknown);
    outside.nest(PREFIX, router).layer(middleware::from_fn(check_page))
}

/// The route for the content of a job's file.
fn file_content(caller: Caller) -> MethodRouter {
    let schema = Arc::new(schema::<files::Which>());
    get(move |path: RawPathParams, query: Query<Vec<Parameter>>, request: Request| {
        let which = input(&schema, own(&path, files::PATH), query.0, b"").and_then(|input| parse(input.into()));
        let calls = caller(request.extensions());
        async move { async { files::content(calls, which?).await }.await.unwrap_or_else(|error| problem(&error)) }
    })
}

/// Refuses requests of other web pages.
async fn check_page(request: Request, next: Next) -> Response {
    match other_page(request.method(), request.headers()) {
        Some(reason) => problem(&Error::new(ErrorKind::PermissionDenied, reason)),
        None => next.run(request).await,
    }
}

pub(crate) fn filter(verb: Verb) -> MethodFilter {
    match verb {
        Verb::Get => MethodFilter::GET,
        Verb::Post => MethodFilter::POST,
        Verb::Put => MethodFilter::PUT,
        Verb::Patch => MethodFilter::PATCH,
        Verb::Delete => MethodFilter::DELETE,
    }
}

async fn answer(
    operation: &AnyOperation,
    caller: &Caller,
    path: &RawPathParams,
    query: Vec<Parameter>,
    request: Request,
) -> Result<Response, Error> {
    let (head, body) = request.into_parts();
    let calls = caller(&head.extensions);
    // Refused before the body is read.
    calls.admit(operation.method)?;
    let body = if operation.verb == Verb::Get { Bytes::new() } else { read_body(body).await? };
    if let Some(response) = legacy::instead_of(operation, &calls, &body).await {
        return Ok(response);
    }
    let mut input = input(&operation.input, own(path, operation.path), query, &body)?;
    if let Some((name, _)) = input.iter().find(|(_, value)| value.is_null() && operation.verb == Verb::Patch) {
        let error = Error::new(ErrorKind::InvalidInput, format!("{name}: `null` is not a value"));
        return Err(error.with_next_step("Omit what does not change. A rule of a queue can be removed with `clear`."));
    }
    let (header, member) = IDEMPOTENCY_KEY;
    let takes_key = operation.input["properties"].get(member).is_some();
    if let Some(key) = head.headers.get(header).filter(|_| takes_key && !input.contains_key(member)) {
        let wrong = |_| Error::new(ErrorKind::InvalidInput, "`Idempotency-Key` has characters other than ASCII");
        input.insert(member.to_owned(), Value::from(key.to_str().map_err(wrong)?));
    }
    let output = operation.run(calls, input).await?;
    let known = if operation.verb == Verb::Get { head.headers } else { HeaderMap::new() };
    Ok(json(&known, output.into()))
}

/// The parameters in `path` that belong to `template`. Other routers on the way may have added more.
pub(crate) fn own(path: &RawPathParams, template: &str) -> Vec<Parameter> {
    let own = path.iter().filter(|(name, _)| template.contains(&format!("{{{name}}}")));
    own.map(|(name, text)| (name.to_owned(), text.to_owned())).collect()
}

/// Whether the sender of `headers` has the response with this entity `tag`.
pub(crate) fn has_tag(headers: &HeaderMap, tag: &str) -> bool {
    let known = headers.get(header::IF_NONE_MATCH).and_then(|known| known.to_str().ok()).unwrap_or_default();
    known.split(',').any(|known| known.trim().trim_start_matches("W/") == tag)
}

/// The response with `body`, or 304 if the sender of `headers` has it.
fn json(headers: &HeaderMap, body: Bytes) -> Response {
    let tag = format!("\"{}\"", Digest::of(&body));
    let mut response = if has_tag(headers, &tag) {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        ([(header::CONTENT_TYPE, "application/json")], body).into_response()
    };
    if let Ok(tag) = HeaderValue::try_from(tag) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}
