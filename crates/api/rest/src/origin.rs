//! Refuses requests of other web pages. Browsers send requests of every page to every address, also to this machine, with
//! the certificates of the user. Pure.

use axum::http::{HeaderMap, Method, header};
use fleet_http_server::{has_proxy, is_loopback};

/// The reason to refuse a request that another web page may have sent. A link to this server is allowed: the other page
/// cannot read the response.
pub(crate) fn other_page(method: &Method, headers: &HeaderMap) -> Option<&'static str> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let is_link = method.is_safe() && text("sec-fetch-mode") == Some("navigate");
    let is_other = text("sec-fetch-site").is_some_and(|site| !matches!(site, "none" | "same-origin"));
    if is_other && !is_link {
        return Some("another web page sent this request");
    }
    let host = text(header::HOST.as_str()).unwrap_or_default();
    let is_own = |origin: &str| {
        let address = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
        // Many proxies omit the port in `Host`. Browsers name a page at another port in `Sec-Fetch-Site`.
        let name = address.and_then(|address| address.rsplit_once(':')).filter(|_| has_proxy(headers));
        address.into_iter().chain(name.map(|(name, _)| name)).any(|address| address.eq_ignore_ascii_case(host))
    };
    let is_foreign = text(header::ORIGIN.as_str()).is_some_and(|origin| !is_own(origin));
    is_foreign.then_some("`Origin` is not the address of this server")
}

/// The reason to refuse a request over loopback that may come from another machine: through a proxy, or from a web page that
/// gives its own name the address of this machine.
pub(crate) fn other_machine(headers: &HeaderMap) -> Option<&'static str> {
    if has_proxy(headers) {
        return Some("this request comes through a proxy");
    }
    let is_near = headers.get(header::HOST).is_some_and(|host| host.to_str().is_ok_and(is_loopback));
    (!is_near).then_some("`Host` must be localhost or a loopback address")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().expect("a name"), value.parse().expect("a value"))).collect()
    }

    #[test]
    fn only_own_pages_may_send_requests() {
        let host = ("host", "127.0.0.1:8000");
        for (method, more, is_allowed) in [
            (Method::POST, &[] as &[(&str, &str)], true),
            (Method::POST, &[("origin", "http://127.0.0.1:8000"), ("sec-fetch-site", "same-origin")], true),
            (Method::POST, &[("origin", "http://127.0.0.1:8001")], false),
            (Method::POST, &[("origin", "http://evil.example")], false),
            (Method::POST, &[("origin", "null")], false),
            (Method::POST, &[("sec-fetch-site", "same-site")], false),
            (Method::GET, &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "no-cors")], false),
            (Method::GET, &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate")], true),
            (Method::POST, &[("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate")], false),
            (Method::GET, &[("sec-fetch-site", "none")], true),
        ] {
            let refusal = other_page(&method, &headers(&[&[host], more].concat()));
            assert_eq!(refusal.is_none(), is_allowed, "{method} {more:?}: {refusal:?}");
        }
    }

    #[test]
    fn only_a_proxy_may_omit_the_port() {
        let (host, proxy) = (("host", "fleet.example"), ("x-real-ip", "192.0.2.7"));
        let own = ("origin", "https://fleet.example:8443");
        assert_eq!(other_page(&Method::POST, &headers(&[host, proxy, own])), None);
        assert!(other_page(&Method::POST, &headers(&[host, own])).is_some());
        assert!(other_page(&Method::POST, &headers(&[host, proxy, ("origin", "https://evil.example:8443")])).is_some());
        assert!(other_page(&Method::POST, &headers(&[("host", "fleet.example:8000"), proxy, own])).is_some());
    }

    #[test]
    fn only_this_machine_may_use_the_plain_port() {
        for host in ["localhost", "LOCALHOST:8000", "127.0.0.1:8000", "[::1]:8000", "127.9.9.9"] {
            assert_eq!(other_machine(&headers(&[("host", host)])), None, "{host}");
        }
        for host in ["evil.example", "127.0.0.1.evil.example", "10.0.0.1", "localhost.evil.example", ""] {
            assert!(other_machine(&headers(&[("host", host)])).is_some(), "{host}");
        }
        assert!(other_machine(&HeaderMap::new()).is_some());
        assert!(other_machine(&headers(&[("host", "localhost"), ("x-forwarded-for", "10.0.0.1")])).is_some());
    }
}
