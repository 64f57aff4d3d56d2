//! The address under which callers know this server. Behind a proxy, it can have another host and a sub-path. Pure.
//!
//! Routes and pages are written for the root of a host. The sub-path is removed from each request and added to the links of
//! each response in one place, so that no page can forget it.

use std::fmt;
use std::str::FromStr;

use axum::http::request::Parts;
use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};

use crate::nearby::is_loopback;

const HTTPS: &str = "https://";
/// The attributes in which the pages have addresses.
const LINK_ATTRIBUTES: [&str; 9] =
    ["href", "src", "action", "formaction", "data-copy-from", "data-link", "data-preview", "data-row", "data-stream"];
/// The first segments of the routes that are no pages.
const ROUTES: [&str; 9] = ["api", "auth", "events", "health", "hooks", "mcp", "metrics", "ready", "ws"];

/// Scheme, host and sub-path. Requests over a secure connection have it as an extension.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Base {
    is_encrypted: bool,
    host: String,
    /// Empty, or a path without a final slash.
    prefix: String,
}

impl Base {
    /// The address that the sender of a request has used.
    pub fn of(head: &Parts) -> Self {
        // Only this machine can send requests without TLS.
        let direct = || Self::direct(&head.headers, !is_loopback(host(&head.headers)));
        head.extensions.get().cloned().unwrap_or_else(direct)
    }

    /// The address in the header `Host`.
    pub fn direct(headers: &HeaderMap, is_encrypted: bool) -> Self {
        let host = host(headers);
        let host = host.strip_suffix(":443").filter(|_| is_encrypted).unwrap_or(host);
        Self { is_encrypted, host: host.to_owned(), prefix: String::new() }
    }

    /// The same address with the sub-path `path`.
    ///
    /// # Errors
    /// If it would need escaping in a page, or if its paths could not be told from those without it.
    pub(crate) fn below(self, path: &str) -> Result<Self, BaseError> {
        let segments: Vec<&str> = path.split('/').filter(|segment| !segment.is_empty()).collect();
        let is_plain = |segment: &&str| {
            !segment.starts_with('.')
                && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
        };
        if !segments.iter().all(is_plain) {
            return Err(BaseError::InvalidPath);
        }
        let is_own = |first: &&&str| ROUTES.contains(first) || fleet_protocol::ui::SECTIONS.contains(first);
        if let Some(first) = segments.first().filter(is_own) {
            return Err(BaseError::ReservedPath((*first).to_owned()));
        }
        Ok(Self { prefix: segments.iter().map(|segment| format!("/{segment}")).collect(), ..self })
    }

    /// Whether callers use TLS.
    pub fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// Whether the request came over TLS for a name of this machine, as those of `fleetctl open` do.
    pub fn may_be_relayed(&self) -> bool {
        self.is_encrypted && is_loopback(&self.host)
    }

    /// The name, with the port unless that is the default one.
    pub(crate) fn host(&self) -> &str {
        &self.host
    }

    /// The sub-path; empty if there is none.
    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// `target`, a path with an optional query, without the sub-path. `None` if it does not begin with it, because the proxy
    /// has removed it.
    pub(crate) fn strip(&self, target: &str) -> Option<String> {
        let rest = target.strip_prefix(&self.prefix)?;
        match rest.bytes().next() {
            Some(b'/') => Some(rest.to_owned()),
            None | Some(b'?') => Some(format!("/{rest}")),
            Some(_) => None,
        }
    }

    /// `html` with the sub-path before each link to a path of this server. Quotes in text are escaped, so only attributes match.
    pub fn with_links(&self, html: String) -> String {
        if self.prefix.is_empty() {
            return html;
        }
        let mut linked = String::with_capacity(html.len());
        for part in html.split_inclusive("=\"") {
            let attribute = linked.strip_suffix("=\"").and_then(|before| before.rsplit(' ').next());
            if attribute.is_some_and(|name| LINK_ATTRIBUTES.contains(&name)) && is_own_path(part) {
                linked.push_str(&self.prefix);
            }
            linked.push_str(part);
        }
        linked
    }
}

/// Whether `address` begins at the root of this host.
pub(crate) fn is_own_path(address: &str) -> bool {
    address.starts_with('/') && !address.starts_with("//")
}

/// The name and port of the server, as the client knows them.
pub(crate) fn host(headers: &HeaderMap) -> &str {
    headers.get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default()
}

/// The address without a final slash.
impl fmt::Display for Base {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}{}", if self.is_encrypted { HTTPS } else { "http://" }, self.host, self.prefix)
    }
}

/// Why a text is no [`Base`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BaseError {
    /// It lacks the scheme `https`, or a valid host and port.
    #[error("expected an address such as https://fleet.example.com or https://example.com/fleet")]
    NotHttps,
    /// Its path would need encoding, or has a segment that begins with a dot.
    #[error("a sub-path may have only letters, digits and `-._~/`")]
    InvalidPath,
    /// Its path begins with this segment of a route.
    #[error("a sub-path cannot begin with `/{0}`, because Fleet has this path itself")]
    ReservedPath(String),
}

/// The message, for callers that only show it.
impl From<BaseError> for String {
    fn from(error: BaseError) -> Self {
        error.to_string()
    }
}

/// Reads a public address.
impl FromStr for Base {
    type Err = BaseError;

    fn from_str(url: &str) -> Result<Self, BaseError> {
        let rest = url.trim().strip_prefix(HTTPS).ok_or(BaseError::NotHttps)?;
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte));
        let authority = host.parse::<Authority>().ok().filter(|_| is_plain).ok_or(BaseError::NotHttps)?;
        if authority.port_u16().is_none() && authority.host() != host {
            return Err(BaseError::NotHttps);
        }
        let host = host.strip_suffix(":443").unwrap_or(host).to_ascii_lowercase();
        Self { is_encrypted: true, host, prefix: String::new() }.below(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_address_has_one_spelling() {
        for (url, expected) in [
            ("https://Fleet.Example.com/", "https://fleet.example.com"),
            ("https://example.com:443/ops//fleet/", "https://example.com/ops/fleet"),
            ("https://[::1]:8443/fleet", "https://[::1]:8443/fleet"),
        ] {
            assert_eq!(url.parse::<Base>().unwrap().to_string(), expected);
        }
        let wrong = "example.com http://a https:// https://a:b https://u@a https://a/x?y https://a/\"x https://a/.. \
                     https://a/jobs https://a/api/fleet";
        for url in wrong.split(' ') {
            assert!(url.parse::<Base>().is_err(), "{url}");
        }
    }

    #[test]
    fn sub_path_is_removed_only_as_a_whole() {
        let base: Base = "https://a/fleet".parse().unwrap();
        for (target, expected) in [("/fleet", "/"), ("/fleet?a=1", "/?a=1"), ("/fleet/jobs?a=/fleet", "/jobs?a=/fleet")]
        {
            assert_eq!(base.strip(target).as_deref(), Some(expected));
        }
        assert_eq!([base.strip("/fleetx"), base.strip("/jobs")], [None, None]);
    }

    #[test]
    fn only_links_to_this_server_get_the_sub_path() {
        let base: Base = "https://a/fleet".parse().unwrap();
        let others = r##"<a href="//b/"><a href="#x"><input value="/in"><p data-copy="/in"> href=&quot;/in"##;
        assert_eq!(
            base.with_links(format!(r#"<a href="/"><form action="/jobs?a=" data-row="/b">{others}"#)),
            format!(r#"<a href="/fleet/"><form action="/fleet/jobs?a=" data-row="/fleet/b">{others}"#)
        );
    }
}
