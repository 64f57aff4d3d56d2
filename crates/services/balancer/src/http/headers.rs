//! Adapts the heads of messages to the next connection (RFC 9110, section 7.6). Pure.

use hyper::header::{CONNECTION, HOST, HeaderMap, HeaderName, HeaderValue, TE, UPGRADE};
use hyper::{Request, Response, Uri, Version};

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const KEEP_ALIVE: HeaderName = HeaderName::from_static("keep-alive");
const PROXY_CONNECTION: HeaderName = HeaderName::from_static("proxy-connection");

/// Whether `request` leaves no doubt about its host (RFC 9112, section 3.2).
pub(super) fn has_one_host<Body>(request: &Request<Body>) -> bool {
    match request.headers().get_all(HOST).iter().count() {
        0 => request.version() < Version::HTTP_11,
        count => count == 1,
    }
}

/// The host name of `request`, without its port.
pub(super) fn host<Body>(request: &Request<Body>) -> &str {
    let header = || request.headers().get(HOST)?.to_str().ok();
    let host = request.uri().host().or_else(header).unwrap_or_default();
    let without_port = host.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    without_port.map_or(host, |(name, _)| name).trim_end_matches('.')
}

/// Prepares the request of `client` for a replica. Returns whether it asks for an upgrade.
pub(super) fn forward<Body>(request: &mut Request<Body>, client: &HeaderValue) -> bool {
    if let Some(authority) = request.uri().authority() {
        let host = HeaderValue::from_str(authority.as_str()).ok();
        *request.uri_mut() = request.uri().path_and_query().cloned().map(Uri::from).unwrap_or_default();
        request.headers_mut().extend(host.map(|host| (HOST, host)));
    }
    *request.version_mut() = Version::HTTP_11;
    let headers = request.headers_mut();
    // In a tunnel with HTTP/2, a client could send requests that the balancer does not see.
    let is_http2 = |value: &HeaderValue| value.as_bytes().windows(3).any(|part| part.eq_ignore_ascii_case(b"h2c"));
    let upgrade = headers.remove(UPGRADE).filter(|value| has_option(headers, "upgrade") && !is_http2(value));
    remove_own(headers);
    let wants_upgrade = upgrade.is_some();
    if let Some(upgrade) = upgrade {
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(UPGRADE, upgrade);
    }
    // Only the last address is this node's own observation.
    let earlier: Vec<&[u8]> = headers.get_all(FORWARDED_FOR).iter().map(HeaderValue::as_bytes).collect();
    let chain =
        (!earlier.is_empty()).then(|| [earlier.join(&b", "[..]).as_slice(), client.as_bytes()].join(&b", "[..]));
    let chain = chain.and_then(|chain| HeaderValue::from_bytes(&chain).ok());
    headers.insert(FORWARDED_FOR, chain.unwrap_or_else(|| client.clone()));
    headers.entry(FORWARDED_PROTO).or_insert(HeaderValue::from_static("http"));
    headers.entry(HOST).or_insert(HeaderValue::from_static("localhost"));
    wants_upgrade
}

/// Prepares the response of a replica for the client. Returns whether the replica keeps its connection open.
pub(super) fn backward<Body>(response: &mut Response<Body>) -> bool {
    let stays_open = response.version() == Version::HTTP_11 && !has_option(response.headers(), "close");
    *response.version_mut() = Version::HTTP_11;
    remove_own(response.headers_mut());
    stays_open
}

fn options(headers: &HeaderMap) -> impl Iterator<Item = &str> {
    headers
        .get_all(CONNECTION)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|list| list.split(','))
        .map(str::trim)
}

fn has_option(headers: &HeaderMap, wanted: &str) -> bool {
    options(headers).any(|option| option.eq_ignore_ascii_case(wanted))
}

/// Removes the headers that concern only the connection on which they arrived.
fn remove_own(headers: &mut HeaderMap) {
    // A sender must not remove the length of its body, or the host that selected the service.
    let is_kept = |name: &&str| {
        ["close", "keep-alive", "content-length", "transfer-encoding", "host"]
            .iter()
            .any(|kept| name.eq_ignore_ascii_case(kept))
    };
    let named: Vec<HeaderName> =
        options(headers).filter(|name| !is_kept(name)).filter_map(|name| name.parse().ok()).collect();
    for name in named.into_iter().chain([CONNECTION, KEEP_ALIVE, PROXY_CONNECTION, TE]) {
        headers.remove(name);
    }
}
