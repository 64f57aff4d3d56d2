//! Signs that a request over loopback comes from another machine. Pure.

use std::net::IpAddr;

use axum::http::HeaderMap;
use axum::http::uri::Authority;

/// Headers that proxies add. A proxy that adds none of them cannot be recognized.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// Whether a proxy has passed the request on.
pub fn has_proxy(headers: &HeaderMap) -> bool {
    PROXY_HEADERS.iter().any(|name| headers.contains_key(*name))
}

/// Whether a job has sent the request. Everybody who may submit a workflow can do that from the machine of a node.
pub(crate) fn is_from_job(headers: &HeaderMap) -> bool {
    headers.contains_key(fleet_core::names::JOB_HEADER)
}

/// Whether `host`, with or without a port, is a name or an address of this machine.
pub fn is_loopback(host: &str) -> bool {
    let Ok(authority) = host.parse::<Authority>() else { return false };
    let name = authority.host().trim_start_matches('[').trim_end_matches(']');
    name.eq_ignore_ascii_case("localhost") || name.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}
