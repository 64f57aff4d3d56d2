//! Sessions of browsers. The cookie has the same token that programs send as an API key.
//!
//! Invariant: a cookie proves its user for a change only together with the CSRF token, which pages of other origins cannot read.

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Redirect, Response};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_protocol::ui::{HOME, is_own_address, is_page};

use crate::base::host;
use crate::{problem, read_body};

/// The cookie with the session.
pub const SESSION: &str = "fleet-session";
/// The cookie with the page that a browser wanted before its sign-in.
const WANTED: &str = "fleet-page";
/// The header with the CSRF token, in responses and in requests. Also the name of its field in forms.
pub const CSRF: &str = "x-csrf-token";

/// The name of a cookie at the server that a request with `headers` is for. Browsers share cookies between ports.
pub fn cookie_name(kind: &str, headers: &HeaderMap) -> String {
    let port = host(headers).rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    port.map_or_else(|| kind.to_owned(), |port| format!("{kind}-{port}"))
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

/// Whether a session counts for `path`. A link must not call a webhook for the user.
pub fn takes_cookies(path: &str) -> bool {
    path.starts_with("/api/") || path.starts_with("/ws/") || is_page(path)
}

/// `routes` that see the session of a browser as an API key. A browser without a valid one is sent to the sign-in.
pub fn with_cookies(routes: Router) -> Router {
    routes.layer(middleware::from_fn(|mut request: Request, next: Next| async move {
        let (headers, path) = (request.headers(), request.uri().path());
        if headers.contains_key(header::AUTHORIZATION) || headers.contains_key("x-api-key") || !takes_cookies(path) {
            return next.run(request).await;
        }
        let sign_in = is_page(path).then(|| to_sign_in(&request));
        let response = match cookie(SESSION, headers).map(str::to_owned) {
            None => next.run(request).await,
            Some(session) => {
                if let Ok(key) = HeaderValue::try_from(format!("Bearer {session}")) {
                    request.headers_mut().insert(header::AUTHORIZATION, key);
                }
                protected(&session, request, |request| next.run(request)).await
            }
        };
        sign_in.filter(|_| response.status() == StatusCode::UNAUTHORIZED).unwrap_or(response)
    }))
}

/// Sends the browser to the sign-in, and lets it remember the page of `request` for ten minutes.
fn to_sign_in(request: &Request) -> Response {
    let page = request.uri().path_and_query().filter(|_| request.method().is_safe()).map_or(HOME, |page| page.as_str());
    let (name, page) = (cookie_name(WANTED, request.headers()), URL_SAFE_NO_PAD.encode(page));
    let cookie = format!("{name}={page}; Path=/auth; HttpOnly; SameSite=Lax; Max-Age=600");
    ([(header::SET_COOKIE, cookie)], Redirect::to("/auth/login")).into_response()
}

/// The page that the browser wanted before its sign-in. It is always a page of this server.
pub fn wanted_page(headers: &HeaderMap) -> String {
    let page = cookie(WANTED, headers).and_then(|page| String::from_utf8(URL_SAFE_NO_PAD.decode(page).ok()?).ok());
    page.filter(|page| is_own_address(page)).unwrap_or_else(|| HOME.to_owned())
}

/// Runs a request of the browser with `session`, unless it is a change without the CSRF token. The response has the token. So has
/// the request that `run` receives, for the forms of a page.
pub async fn protected<Running: Future<Output = Response>>(
    session: &str,
    request: Request,
    run: impl FnOnce(Request) -> Running,
) -> Response {
    let token = Digest::of(format!("csrf:{session}").as_bytes()).to_string();
    let (mut request, sent) = match sent_token(request).await {
        Ok(read) => read,
        Err(error) => return problem(&error),
    };
    if !request.method().is_safe() && !is_same(&sent, &token) {
        let error = Error::new(ErrorKind::PermissionDenied, "a change with a cookie needs the CSRF token");
        return problem(&error.with_next_step("Send the header `X-CSRF-Token` of an earlier response."));
    }
    let Ok(token) = HeaderValue::try_from(token) else { return StatusCode::INTERNAL_SERVER_ERROR.into_response() };
    request.headers_mut().insert(CSRF, token.clone());
    let mut response = run(request).await;
    response.headers_mut().insert(CSRF, token);
    response.headers_mut().entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("private, no-cache"));
    response
}

/// `request` and its CSRF token. Forms cannot set a header, so they have the token in their first field.
async fn sent_token(request: Request) -> Result<(Request, String), Error> {
    let sent = request.headers().get(CSRF).and_then(|sent| sent.to_str().ok()).map(str::to_owned);
    if sent.is_some() || request.method().is_safe() || !is_page(request.uri().path()) {
        return Ok((request, sent.unwrap_or_default()));
    }
    let (head, body) = request.into_parts();
    let form = read_body(body).await?;
    let first = form.split(|byte| *byte == b'&').next().and_then(|field| std::str::from_utf8(field).ok());
    let sent = first.and_then(|field| field.strip_prefix(CSRF)?.strip_prefix('=')).unwrap_or_default().to_owned();
    Ok((Request::from_parts(head, form.into()), sent))
}
