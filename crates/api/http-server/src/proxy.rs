//! Requests of a trusted proxy. They become requests that could have come directly over TLS: with the address of the client,
//! the public host, and no sub-path. The responses get the sub-path back.

use std::net::{IpAddr, SocketAddr};

use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::Next;
use axum::response::Response;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::ui::is_page;

use crate::base::{Base, host, is_own_path};
use crate::nearby::{has_proxy, is_loopback};
use crate::problem::problem;
use crate::routes::Client;

/// The headers with the address of the client, in the order of their use.
const CLIENT_HEADERS: [&str; 2] = ["x-forwarded-for", "x-real-ip"];

/// Passes a request from the address of a proxy on. The request has that address as its [`Client`]. `public` is the address
/// in the settings.
pub(crate) async fn behind_proxy(State(public): State<Option<Base>>, mut request: Request, next: Next) -> Response {
    let is_nearby = request.extensions().get().is_some_and(|Client(address)| address.is_loopback());
    if is_nearby && !has_proxy(request.headers()) && is_loopback(host(request.headers())) {
        // A program on this machine, or a proxy that hides. So it gets no more rights than any other client.
        let base = Base::direct(request.headers(), false);
        request.extensions_mut().insert(base);
        return next.run(request).await;
    }
    let base = match unwrap_request(&mut request, public) {
        Ok(base) => base,
        Err(message) => {
            let error = Error::new(ErrorKind::InvalidInput, message);
            return problem(&error.with_next_step("Correct the header in the settings of the proxy."));
        }
    };
    let path = request.uri().path();
    let has_links =
        is_page(path) || path.starts_with(crate::forms::PREFIX) || path.starts_with("/auth/") || path == "/api/v1/docs";
    let response = next.run(request).await;
    if base.prefix().is_empty() { response } else { with_prefix(response, &base, has_links).await }
}

/// Replaces what the proxy has changed in `request`, and returns the address that the client has used.
fn unwrap_request(request: &mut Request, public: Option<Base>) -> Result<Base, String> {
    let client = client(request.headers())?;
    let base = match public {
        Some(public) => public,
        None => {
            let prefix = request.headers().get("x-forwarded-prefix").map(HeaderValue::as_bytes).unwrap_or_default();
            let base = Base::direct(request.headers(), true).below(&String::from_utf8_lossy(prefix));
            base.map_err(|reason| format!("the proxy sends a wrong `X-Forwarded-Prefix`: {reason}"))?
        }
    };
    let host = base.host().try_into().map_err(|_| "the proxy sends a wrong `Host`")?;
    request.headers_mut().insert(header::HOST, host);
    if let Some(target) = request.uri().path_and_query().and_then(|target| base.strip(target.as_str())) {
        *request.uri_mut() = target.parse().map_err(|_| "the proxy sends a wrong path")?;
    }
    request.extensions_mut().insert(Client(client));
    request.extensions_mut().insert(base.clone());
    Ok(base)
}

/// The address from which the proxy has received the request.
fn client(headers: &HeaderMap) -> Result<IpAddr, String> {
    let sent = CLIENT_HEADERS.iter().find_map(|name| Some((name, headers.get_all(*name).iter().next_back()?)));
    let (name, value) =
        sent.ok_or("the proxy sends the client's address neither in `X-Forwarded-For` nor in `X-Real-IP`")?;
    // The proxy adds its own client at the end. Earlier addresses come from the client itself.
    let last = value.to_str().unwrap_or_default().rsplit(',').next().unwrap_or_default().trim();
    let with_port = last.parse::<SocketAddr>().map(|address| address.ip());
    let address = with_port.or_else(|_| last.trim_matches(['[', ']']).parse());
    address
        .map(|address| address.to_canonical())
        .map_err(|_| format!("the header `{name}` does not end with an IP address"))
}

/// `response` with the sub-path in its redirect and its cookies, and in its links if it `has_links`.
async fn with_prefix(response: Response, base: &Base, has_links: bool) -> Response {
    let ((mut head, body), prefix) = (response.into_parts(), base.prefix());
    for (name, value) in &mut head.headers {
        let changed = match value.to_str() {
            Ok(text) if name == header::LOCATION && is_own_path(text) => format!("{prefix}{text}"),
            // A cookie for `/fleet/` would be missing at `/fleet`.
            Ok(text) if name == header::SET_COOKIE => text
                .replace("; Path=/", &format!("; Path={prefix}/"))
                .replace(&format!("={prefix}/;"), &format!("={prefix};")),
            _ => continue,
        };
        if let Ok(changed) = changed.try_into() {
            *value = changed;
        }
    }
    let is_html =
        head.headers.get(header::CONTENT_TYPE).is_some_and(|value| value.as_bytes().starts_with(b"text/html"));
    if !has_links || !is_html || head.headers.contains_key(header::CONTENT_DISPOSITION) {
        return Response::from_parts(head, body);
    }
    // The page is in memory already.
    match to_bytes(body, usize::MAX).await {
        Ok(page) => {
            head.headers.remove(header::CONTENT_LENGTH);
            Response::from_parts(head, base.with_links(String::from_utf8_lossy(&page).into_owned()).into())
        }
        Err(source) => problem(&Error::new(ErrorKind::Internal, "send a page").with_source(source)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_is_the_last_address_in_any_usual_form() {
        let read = |pairs: &[(&'static str, &str)]| {
            let headers = pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
            client(&headers.collect()).map(|address| address.to_string())
        };
        for (value, expected) in [
            ("10.0.0.1, 192.0.2.7", "192.0.2.7"),
            ("192.0.2.7:51234", "192.0.2.7"),
            ("::ffff:192.0.2.7", "192.0.2.7"),
            ("2001:db8::7", "2001:db8::7"),
            ("[2001:db8::7]", "2001:db8::7"),
            ("[2001:db8::7]:443", "2001:db8::7"),
        ] {
            assert_eq!(read(&[("x-real-ip", "10.0.0.2"), ("x-forwarded-for", value)]).unwrap(), expected);
            assert_eq!(read(&[("x-real-ip", value)]).unwrap(), expected);
        }
        assert!(read(&[("x-forwarded-for", "192.0.2.7, unknown")]).unwrap_err().contains("does not end with"));
        assert!(read(&[]).unwrap_err().contains("neither"));
    }
}
