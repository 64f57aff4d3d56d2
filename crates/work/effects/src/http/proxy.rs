//! The proxies for HTTP calls and files.
//!
//! A proxy resolves the names of hosts itself. But the addresses of files must be checked ([`super::nearby`]), also
//! after a redirect, and the HTTP client asks its resolver only for the address of the proxy. So for files, the name of
//! the proxy begins with the host of the file ([`Proxies::for_files`]). The resolver checks this host before it returns
//! the address of the proxy.
//!
//! Invariants: hosts on this machine are never called through a proxy; no message and no `Debug` form contains the
//! credentials of a proxy.

use std::ffi::OsString;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;

use fleet_workflow::hosts;
use ipnet::IpNet;
use reqwest::Url;

use super::nearby;
use super::targets::Targets;

/// The end of the names under which the client connects to a proxy for a file. No such name exists in DNS (RFC 6761).
const FILE_SUFFIX: &str = ".file-proxy.invalid";

/// The address of an HTTP proxy with its credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct Proxy(Url);

impl FromStr for Proxy {
    type Err = &'static str;

    /// Reads `http://HOST:PORT`. The error does not contain the text, which may have a password.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let url = if text.contains("://") { Url::parse(text) } else { Url::parse(&format!("http://{text}")) };
        match url {
            Ok(url) if url.scheme() == "http" && url.path() == "/" => Ok(Self(url)),
            _ => {
                Err("expected `http://HOST:PORT` or `http://USER:PASSWORD@HOST:PORT`, with special characters of the \
                      password percent-encoded")
            }
        }
    }
}

impl fmt::Debug for Proxy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_tuple("Proxy").field(&self.host()).finish()
    }
}

impl Proxy {
    fn host(&self) -> &str {
        self.0.host_str().unwrap_or_default()
    }
}

/// The proxies for HTTP calls and files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Proxies {
    /// The proxy for `http` addresses.
    pub http: Option<Proxy>,
    /// The proxy for `https` addresses.
    pub https: Option<Proxy>,
    /// Hosts that are called directly: names with their subdomains, addresses, networks such as `10.0.0.0/8`, or `*`.
    pub exceptions: Vec<String>,
}

impl Proxies {
    /// The proxies in the variables `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`, in upper or lower case. An unusable
    /// proxy is logged and ignored, so that a node starts wherever other programs do.
    pub fn among(variables: impl IntoIterator<Item = (OsString, OsString)>) -> Self {
        let mut proxies = Self::default();
        for (name, value) in variables {
            let (Some(name), Some(value)) = (name.to_str(), value.to_str().filter(|value| !value.is_empty())) else {
                continue;
            };
            let proxy = match name.to_ascii_lowercase().as_str() {
                "http_proxy" => &mut proxies.http,
                "https_proxy" => &mut proxies.https,
                "no_proxy" => {
                    proxies.exceptions.extend(value.split(',').map(|entry| entry.trim().to_owned()));
                    continue;
                }
                _ => continue,
            };
            match value.parse() {
                Ok(found) => *proxy = Some(found),
                Err(reason) => tracing::warn!(name, reason, "this variable is ignored"),
            }
        }
        proxies
    }

    /// The proxy for `url`.
    fn of(&self, url: &Url) -> Option<&Proxy> {
        let host = url.host_str()?;
        let is_direct = nearby::is_on_this_machine(host) || self.exceptions.iter().any(|entry| covers(entry, host));
        self.by_scheme(url.scheme()).filter(|_| !is_direct)
    }

    fn by_scheme(&self, scheme: &str) -> Option<&Proxy> {
        if scheme == "https" { self.https.as_ref() } else { self.http.as_ref() }
    }

    /// The setting of a client for calls.
    pub(super) fn for_calls(self: &Arc<Self>, targets: Option<&Arc<dyn Targets>>) -> reqwest::Proxy {
        let (proxies, targets) = (Arc::clone(self), targets.cloned());
        let is_service = move |url: &Url| {
            targets.as_ref().zip(url.host_str()).is_some_and(|(all, host)| all.service(host).is_some())
        };
        reqwest::Proxy::custom(move |url| proxies.of(url).filter(|_| !is_service(url)).map(|proxy| proxy.0.clone()))
    }

    /// The setting of a client for files. Its resolver must use [`Self::file_proxy`].
    pub(super) fn for_files(self: &Arc<Self>) -> reqwest::Proxy {
        let proxies = Arc::clone(self);
        reqwest::Proxy::custom(move |url| {
            let Proxy(mut proxy) = proxies.of(url)?.clone();
            let (host, scheme) = (url.host_str()?, url.scheme());
            // An address was checked as a part of the URL.
            let name = match nearby::address(host) {
                Some(_) => format!("{scheme}{FILE_SUFFIX}"),
                None => format!("{host}.{scheme}{FILE_SUFFIX}"),
            };
            proxy.set_host(Some(&name)).ok()?;
            Some(proxy)
        })
    }

    /// The host of the file, unless it is an address, and the host of the proxy, if `name` is from [`Self::for_files`].
    pub(super) fn file_proxy<'a>(&'a self, name: &'a str) -> Option<(Option<&'a str>, &'a str)> {
        let name = name.strip_suffix(FILE_SUFFIX)?;
        let (host, scheme) = name.rsplit_once('.').map_or((None, name), |(host, scheme)| (Some(host), scheme));
        Some((host, self.by_scheme(scheme)?.host()))
    }
}

/// Whether `host` is a name from [`Proxies::for_files`]. Workflows may not use such names.
pub(super) fn is_reserved(host: &str) -> bool {
    host.ends_with(FILE_SUFFIX)
}

/// Whether an entry of `NO_PROXY` covers `host`.
fn covers(entry: &str, host: &str) -> bool {
    match nearby::address(host) {
        _ if entry == "*" => true,
        Some(address) => is_in_network(entry, address).unwrap_or(false),
        None => {
            let name = entry.trim_start_matches('*').trim_start_matches('.');
            !name.is_empty() && (hosts::matches(name, host) || hosts::matches(&format!("*.{name}"), host))
        }
    }
}

/// Whether `address` is in a `network` such as `10.0.0.0/8`, or equal to it. `None` if `network` is neither.
fn is_in_network(network: &str, address: IpAddr) -> Option<bool> {
    let Some((first, length)) = network.split_once('/') else { return Some(nearby::address(network)? == address) };
    Some(IpNet::new(nearby::address(first)?, length.parse().ok()?).ok()?.contains(&address))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxies(variables: &[(&str, &str)]) -> Arc<Proxies> {
        Arc::new(Proxies::among(variables.iter().map(|(name, value)| ((*name).into(), (*value).into()))))
    }

    fn host_of_proxy(proxies: &Proxies, url: &str) -> Option<String> {
        proxies.of(&Url::parse(url).unwrap()).map(|proxy| proxy.host().to_owned())
    }

    #[test]
    fn proxy_depends_on_scheme_and_exceptions() {
        let exceptions = "corp.example, .dot.example,*.star.example,10.0.0.0/8,192.168.1.7,fd00::/8,,bad/99";
        let proxies = proxies(&[("HTTP_PROXY", "a:1"), ("https_proxy", "http://b:2"), ("no_proxy", exceptions)]);
        for (url, expected) in [
            ("http://x.example/", Some("a")),
            ("https://x.example/", Some("b")),
            ("https://corp.example/", None),
            ("https://a.CORP.example/", None),
            ("https://notcorp.example/", Some("b")),
            ("https://a.dot.example/", None),
            ("https://a.star.example/", None),
            ("https://10.9.9.9/", None),
            ("https://11.9.9.9/", Some("b")),
            ("https://192.168.1.7/", None),
            ("https://192.168.1.8/", Some("b")),
            ("https://[fd12::1]/", None),
            ("https://[2001:db8::1]/", Some("b")),
            ("https://localhost/", None),
            ("https://localhost./", None),
            ("https://x.localhost/", None),
            ("https://127.0.0.1/", None),
            ("https://[::1]/", None),
        ] {
            assert_eq!(host_of_proxy(&proxies, url).as_deref(), expected, "{url}");
        }
        let none = Proxies { exceptions: vec!["*".to_owned()], ..Proxies::clone(&proxies) };
        assert_eq!(host_of_proxy(&none, "https://x.example/"), None);
        assert_eq!(host_of_proxy(&none, "https://11.9.9.9/"), None);
    }

    #[test]
    fn unusable_variables_are_ignored() {
        for value in ["", "socks5://s:1", "https://s:1", "http://", "http://u:p/a@s:1"] {
            assert_eq!(proxies(&[("HTTPS_PROXY", value)]).https, None, "{value}");
        }
    }

    #[test]
    fn debug_form_has_no_credentials() {
        let text = format!("{:?}", proxies(&[("HTTP_PROXY", "http://ada:hunter3@squid:3128")]));
        assert!(text.contains("squid") && !text.contains("ada") && !text.contains("hunter3"), "{text}");
    }

    #[test]
    fn file_proxy_is_found_by_the_name_for_a_file() {
        let proxies = proxies(&[("HTTP_PROXY", "a:1"), ("HTTPS_PROXY", "b:2")]);
        assert_eq!(proxies.file_proxy("x.example.http.file-proxy.invalid"), Some((Some("x.example"), "a")));
        assert_eq!(proxies.file_proxy("x.example.https.file-proxy.invalid"), Some((Some("x.example"), "b")));
        assert_eq!(proxies.file_proxy("http.file-proxy.invalid"), Some((None, "a")));
        assert_eq!(proxies.file_proxy("x.example"), None);
    }
}
