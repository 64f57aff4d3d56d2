//! Adapts the heads of messages to the next connection (RFC 9110, section 7.6). Pure.

use std::collections::BTreeMap;

use fleet_service_spec::ReplicaId;
use hyper::header::{AUTHORIZATION, CONNECTION, COOKIE, HOST, HeaderMap, HeaderName, HeaderValue, TE, UPGRADE};
use hyper::{Request, Response, Uri, Version};

use super::{Client, paths};
use crate::rules::Rules;

const FORWARDED_FOR: HeaderName = HeaderName::from_static("x-forwarded-for");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");
const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const FORWARDED_PORT: &str = "x-forwarded-port";
const FORWARDED_PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
const REAL_IP: HeaderName = HeaderName::from_static("x-real-ip");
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
pub(super) fn forward<Body>(request: &mut Request<Body>, client: &Client, rules: &Rules) -> bool {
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
    headers.entry(HOST).or_insert(HeaderValue::from_static("localhost"));
    describe_client(headers, client, rules.trusts(client.address));

    if rules.web.users.as_ref().is_some_and(|users| users.hides_password) {
        headers.remove(AUTHORIZATION);
    }
    replace(headers, &rules.web.request_headers);
    // The route may have replaced the host or the scheme, or removed the port.
    if !rules.web.request_headers.keys().any(|name| name.eq_ignore_ascii_case(FORWARDED_PORT)) {
        let port = forwarded_port(headers);
        headers.entry(FORWARDED_PORT).or_insert_with(|| HeaderValue::from(port));
    }
    if let Some((uri, prefix)) = paths::stripped(request.uri(), &rules.web.strips) {
        *request.uri_mut() = uri;
        request
            .headers_mut()
            .extend(HeaderValue::from_bytes(prefix.as_bytes()).ok().map(|prefix| (FORWARDED_PREFIX, prefix)));
    }
    wants_upgrade
}

/// Whether `headers` are those that a proxy sends.
pub(super) fn speaks_for_another(headers: &HeaderMap) -> bool {
    headers.contains_key(FORWARDED_FOR) || headers.contains_key(FORWARDED_PROTO)
}

/// Tells the replica who `client` is. Only one that `is_proxy` may speak for an earlier client.
fn describe_client(headers: &mut HeaderMap, client: &Client, is_proxy: bool) {
    if !is_proxy {
        // Some servers read `_` as `-`.
        let is_claim = |name: &&HeaderName| {
            let name = name.as_str();
            let is_forwarded = ["x-forwarded", "x_forwarded"].iter().any(|start| name.starts_with(start));
            is_forwarded || ["forwarded", "x-real-ip", "x_real_ip"].contains(&name)
        };
        for name in headers.keys().filter(is_claim).cloned().collect::<Vec<_>>() {
            headers.remove(name);
        }
    }

    let mut chain: Vec<&[u8]> = headers.get_all(FORWARDED_FOR).iter().map(HeaderValue::as_bytes).collect();
    if chain.is_empty() {
        headers.insert(FORWARDED_FOR, client.header.clone());
        headers.entry(REAL_IP).or_insert_with(|| client.header.clone());
    } else {
        chain.push(client.header.as_bytes());
        let chain = HeaderValue::from_bytes(&chain.join(&b", "[..]));
        headers.insert(FORWARDED_FOR, chain.unwrap_or_else(|_| client.header.clone()));
    }
    headers.entry(FORWARDED_PROTO).or_insert(HeaderValue::from_static(if client.is_tls { "https" } else { "http" }));
    if let Some(host) = headers.get(HOST).cloned() {
        headers.entry(FORWARDED_HOST).or_insert(host);
    }
}

/// The port that the first client has asked for. Behind a proxy or a router, it is not that of the balancer.
fn forwarded_port(headers: &HeaderMap) -> u16 {
    let first = |name: HeaderName| headers.get(name)?.to_str().ok()?.split(',').next().map(str::trim);
    let stated = first(FORWARDED_HOST).and_then(|host| host.rsplit_once(':')?.1.parse::<u16>().ok());
    let is_tls = matches!(first(FORWARDED_PROTO), Some("https" | "wss"));
    stated.unwrap_or(if is_tls { 443 } else { 80 })
}

/// Sets the `wanted` headers, and removes those with an empty value. The reader of the file has checked them.
pub(super) fn replace(headers: &mut HeaderMap, wanted: &BTreeMap<String, String>) {
    for (name, value) in wanted {
        let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::from_bytes(value.as_bytes())) else {
            continue;
        };
        headers.remove(&name);
        headers.extend((!value.is_empty()).then_some((name, value)));
    }
}

/// The replica in the cookie with this `name`.
pub(super) fn sticky_replica(headers: &HeaderMap, name: &str) -> Option<ReplicaId> {
    let lines = headers.get_all(COOKIE).iter().filter_map(|line| std::str::from_utf8(line.as_bytes()).ok());
    let mut cookies = lines.flat_map(|line| line.split(';')).filter_map(|cookie| cookie.trim().split_once('='));
    cookies.find(|(own, _)| *own == name)?.1.parse().ok().map(ReplicaId)
}

/// The cookie with this `name` that keeps `client` at `replica`.
pub(super) fn sticky_cookie(name: &str, replica: ReplicaId, client: &Client) -> Option<HeaderValue> {
    let secure = if client.is_tls { "; Secure" } else { "" };
    HeaderValue::try_from(format!("{name}={}; Path=/; HttpOnly{secure}", replica.0)).ok()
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
