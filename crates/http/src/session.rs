//! Sessions of browsers. The cookie has the same token that programs send as an API key.
//!
//! Invariant: a cookie proves its user for a change only together with the CSRF token, which pages of other origins cannot read.

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::{self, Next};
use axum::response::Response;
use fleet_core::{Digest, Error, ErrorKind};

use crate::problem;

/// The cookie with the session.
pub const SESSION: &str = "fleet-session";
/// The header with the CSRF token, in responses and in requests.
const CSRF: &str = "x-csrf-token";

/// The name of a cookie at the server that a request with `headers` is for. Browsers share cookies between ports.
pub fn cookie_name(kind: &str, headers: &HeaderMap) -> String {
    let port = host(headers).rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.map_or_else(|| kind.to_owned(), |port| format!("{kind}-{port}"))
}

/// The name and port of the server, as the client knows them.
pub fn host(headers: &HeaderMap) -> &str {
    headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

/// The value of a cookie.
pub fn cookie<'a>(kind: &str, headers: &'a HeaderMap) -> Option<&'a str> {
    let name = cookie_name(kind, headers);
    let lines =
        headers.get_all(header::COOKIE).into_iter().filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
    lines.flat_map(|line| line.split(';')).find_map(|pair| pair.trim().strip_prefix(&name)?.strip_prefix('='))
}

/// Whether two secrets are equal. The time of the comparison tells nothing about them.
pub fn is_same(one: &str, other: &str) -> bool {
    Digest::of(one.as_bytes()) == Digest::of(other.as_bytes())
}

/// `routes` that see the session of a browser as an API key. Only the API does: a link must not call a webhook for the user.
pub fn with_cookies(routes: Router) -> Router {
    routes.layer(middleware::from_fn(|mut request: Request, next: Next| async move {
        let (headers, path) = (request.headers(), request.uri().path());
        let has_key = headers.contains_key(header::AUTHORIZATION) || headers.contains_key("x-api-key");
        let applies = !has_key && (path.starts_with("/api/") || path.starts_with("/ws/"));
        let Some(session) = applies.then(|| cookie(SESSION, headers)).flatten().map(str::to_owned) else {
            return next.run(request).await;
        };
        if let Ok(key) = HeaderValue::try_from(format!("Bearer {session}")) {
            request.headers_mut().insert(header::AUTHORIZATION, key);
        }
        protected(&session, request, |request| next.run(request)).await
    }))
}

/// Runs a request of the browser with `session`, unless it is a change without the CSRF token. The response has the token.
pub async fn protected<Running: Future<Output = Response>>(
    session: &str,
    request: Request,
    run: impl FnOnce(Request) -> Running,
) -> Response {
    let token = Digest::of(format!("csrf:{session}").as_bytes()).to_string();
    let sent = request.headers().get(CSRF).and_then(|sent| sent.to_str().ok()).unwrap_or_default();
    if !request.method().is_safe() && !is_same(sent, &token) {
        let error = Error::new(ErrorKind::PermissionDenied, "a change with a cookie needs the CSRF token");
        return problem(&error.with_next_step("Send the header `X-CSRF-Token` of an earlier response."));
    }
    let mut response = run(request).await;
    if let Ok(token) = HeaderValue::try_from(token) {
        response.headers_mut().insert(CSRF, token);
    }
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    response
}
