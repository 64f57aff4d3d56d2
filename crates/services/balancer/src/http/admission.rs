//! Finds the route of a request, and responds to those that no replica gets: challenges of ACME, redirects and refusals.

use std::sync::Arc;
use std::time::Duration;

use fleet_service_spec::web::host_closeness;
use hyper::header::{AUTHORIZATION, CONNECTION, HeaderValue, LOCATION, WWW_AUTHENTICATE};
use hyper::{Method, Request, StatusCode};

use super::{Client, Reply, headers, own, paths};
use crate::pool::{Pool, Pools};

/// The beginning of the path of a challenge (RFC 8555, section 8.3).
const CHALLENGES: &str = "/.well-known/acme-challenge/";
const HTTPS_PORT: u16 = 443;
/// When a client should try again while a certificate or the users are on their way.
const ARRIVAL: Duration = Duration::from_secs(5);

/// The pool for `request`, or else the response to it.
pub(super) fn route<Body>(request: &Request<Body>, client: &Client, pools: &Pools) -> Result<Arc<Pool>, Box<Reply>> {
    let refuse = |status, text: &str| Box::new(own(status, text.to_owned(), None));
    if request.method() == Method::CONNECT {
        return Err(refuse(StatusCode::METHOD_NOT_ALLOWED, "This port does not accept CONNECT."));
    }
    if !headers::has_one_host(request) {
        return Err(refuse(StatusCode::BAD_REQUEST, "A request needs exactly one `Host` header."));
    }

    let host = headers::host(request);
    let path = request.uri().path();
    let pools = pools.borrow();
    if let Some(proof) = path.strip_prefix(CHALLENGES).and_then(|token| proof(&pools, host, token)) {
        return Err(refuse(StatusCode::OK, &proof));
    }

    let found = Pool::of(&pools, host, path);
    let loose = paths::loosely(path);
    let has_paths = |pool: &Arc<Pool>| !pool.rules.web.paths.is_empty() && host_closeness(&pool.hosts, host).is_some();
    let is_other = || Pool::of(&pools, host, &loose).map(Arc::as_ptr) != found.map(Arc::as_ptr);
    if loose != path && pools.iter().any(has_paths) && (paths::climbs(path) || is_other()) {
        return Err(refuse(
            StatusCode::BAD_REQUEST,
            "The path can be read in several ways, and this host name has routes by path.",
        ));
    }

    let Some(pool) = found.filter(|pool| pool.rules.web.is_tls() == client.is_tls) else {
        // The port may have closed or changed. Only a new connection reaches a service that has it later.
        let mut reply = refuse(StatusCode::NOT_FOUND, "No service has this port, host name and path.");
        reply.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        return Err(reply);
    };
    match pool.rules.web.redirect {
        Some(port) => Err(Box::new(redirect(request, pool, port))),
        None => Ok(Arc::clone(pool)),
    }
}

/// The response to the challenge `token` for `host`, if the site orders certificates for that name.
fn proof(pools: &[Arc<Pool>], host: &str, token: &str) -> Option<String> {
    let is_token = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    let thumbprint = pools.iter().find_map(|pool| pool.rules.thumbprint(host)).filter(|_| is_token)?;
    Some(format!("{token}.{thumbprint}"))
}

/// Sends the client of `request` to the same address with HTTPS at `port`.
fn redirect<Body>(request: &Request<Body>, pool: &Pool, port: u16) -> Reply {
    let host = headers::host(request);
    if pool.rules.certificate(host).is_none() {
        let text = format!("Service {} has no certificate yet.", pool.service);
        return own(StatusCode::SERVICE_UNAVAILABLE, text, Some(ARRIVAL));
    }

    let port = if port == HTTPS_PORT { String::new() } else { format!(":{port}") };
    let rest = request.uri().path_and_query().map_or("/", |rest| rest.as_str());
    let is_name =
        !host.is_empty() && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:[]".contains(&byte));
    let Some(location) =
        HeaderValue::from_bytes(format!("https://{host}{port}{rest}").as_bytes()).ok().filter(|_| is_name)
    else {
        return own(StatusCode::BAD_REQUEST, "The request has no valid host name.".to_owned(), None);
    };
    let mut reply = own(StatusCode::PERMANENT_REDIRECT, "This service needs HTTPS.".to_owned(), None);
    reply.headers_mut().insert(LOCATION, location);
    reply
}

/// The refusal of a request to `pool` with this `authorization`, unless that names one of its users.
pub(super) async fn refusal(pool: &Pool, authorization: Option<HeaderValue>) -> Option<Reply> {
    let Some(passwords) = &pool.rules.passwords else {
        let text = format!("This node does not have the users of service {}.", pool.service);
        return Some(own(StatusCode::SERVICE_UNAVAILABLE, text, Some(ARRIVAL)));
    };
    if let Some(header) = authorization
        && passwords.accept(&header).await
    {
        return None;
    }

    let mut reply = own(StatusCode::UNAUTHORIZED, "This service needs a name and a password.".to_owned(), None);
    let challenge = HeaderValue::try_from(format!("Basic realm=\"{}\", charset=\"UTF-8\"", pool.service.short()));
    reply.headers_mut().extend(challenge.ok().map(|challenge| (WWW_AUTHENTICATE, challenge)));
    Some(reply)
}

/// The only `Authorization` header of `request`. A replica could believe another one than that which was checked.
pub(super) fn authorization<Body>(request: &Request<Body>) -> Option<HeaderValue> {
    let mut all = request.headers().get_all(AUTHORIZATION).iter();
    all.next().filter(|_| all.next().is_none()).cloned()
}
