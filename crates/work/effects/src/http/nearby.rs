//! Rejects files from loopback and link-local addresses. Servers there often trust every local client, and some return
//! secrets.
//!
//! Files are scripts, API documents and the like, and their addresses may be made of data. Calls may reach nearby
//! servers, so this does not apply to them. The check uses the address of the connection, not the name. A host is
//! allowed if `robot.allow.http` contains its exact name.
//!
//! A proxy resolves names itself. Then the check uses the addresses that this machine finds for the name. They may
//! differ from those that the proxy finds.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use fleet_workflow::hosts;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use super::hosts::Refusal;
use super::proxy::{self, Proxies};

/// Time limit for resolving a host that a proxy resolves too. Many company networks do not resolve outside names.
const PROXIED_LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// Checks and resolves the hosts of files.
#[derive(Clone, Debug)]
pub(super) struct Nearby {
    allowed_hosts: Arc<[String]>,
    is_allowed: bool,
    proxies: Arc<Proxies>,
}

impl Nearby {
    /// With `is_allowed`, files may come from every address.
    pub(super) fn new(allowed_hosts: Arc<[String]>, is_allowed: bool, proxies: Arc<Proxies>) -> Self {
        Self { allowed_hosts, is_allowed, proxies }
    }

    /// Rejects a URL whose host is a nearby address. Names are checked when they are resolved.
    pub(super) fn check(&self, url: &Url) -> Result<(), Refusal> {
        let host = url.host_str().unwrap_or_default();
        let is_refused = address(host).is_some_and(is_nearby) && !self.allows(host);
        if is_refused || proxy::is_reserved(host) { Err(Refusal::Nearby(host.to_owned())) } else { Ok(()) }
    }

    fn allows(&self, host: &str) -> bool {
        let names = |pattern: &String| !pattern.starts_with('*') && hosts::matches(pattern, host);
        self.is_allowed || self.allowed_hosts.iter().any(names)
    }

    /// Rejects a host that the proxy would find at a nearby address. The proxy may know names that are unknown here.
    async fn check_proxied(&self, host: &str) -> Result<(), Refusal> {
        if self.allows(host) {
            return Ok(());
        }
        match tokio::time::timeout(PROXIED_LOOKUP_TIMEOUT, lookup(host)).await {
            Ok(Ok(found)) if found.iter().any(|address| is_nearby(address.ip())) => {
                Err(Refusal::Nearby(host.to_owned()))
            }
            _ => Ok(()),
        }
    }
}

impl Resolve for Nearby {
    fn resolve(&self, name: Name) -> Resolving {
        let nearby = self.clone();
        Box::pin(async move {
            let host = name.as_str();
            if let Some((file_host, proxy)) = nearby.proxies.file_proxy(host) {
                if let Some(file_host) = file_host {
                    nearby.check_proxied(file_host).await?;
                }
                return Ok(Box::new(lookup(proxy).await?.into_iter()) as Addrs);
            }
            let (mut found, is_allowed) = (lookup(host).await?, nearby.allows(host));
            let is_known = !found.is_empty();
            found.retain(|address| is_allowed || !is_nearby(address.ip()));
            if found.is_empty() && is_known {
                return Err(Refusal::Nearby(host.to_owned()).into());
            }
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

async fn lookup(host: &str) -> io::Result<Vec<SocketAddr>> {
    let host = host.trim_start_matches('[').trim_end_matches(']');
    Ok(tokio::net::lookup_host((host, 0)).await?.collect())
}

/// The address that the host of a URL is, unless it is a name.
pub(super) fn address(host: &str) -> Option<IpAddr> {
    host.trim_start_matches('[').trim_end_matches(']').parse().ok()
}

/// Whether the host of a URL is clearly nearby, without resolving it.
pub(super) fn is_on_this_machine(host: &str) -> bool {
    let name = host.trim_end_matches('.');
    let is_local_name = hosts::matches("localhost", name) || hosts::matches("*.localhost", name);
    address(host).map_or(is_local_name, is_nearby)
}

/// Whether an address is loopback, link-local or unspecified, also if it is an IPv4 address in IPv6 notation.
fn is_nearby(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_loopback() || address.is_link_local() || address.octets()[0] == 0,
        IpAddr::V6(address) => {
            let embedded = address.to_ipv4().is_some_and(|address| is_nearby(address.into()));
            address.is_loopback() || address.is_unspecified() || address.is_unicast_link_local() || embedded
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nearby(allowed_hosts: &[&str], is_allowed: bool) -> Nearby {
        let proxies = Proxies { http: "http://localhost:1".parse().ok(), ..Proxies::default() };
        Nearby::new(allowed_hosts.iter().map(|host| (*host).to_owned()).collect(), is_allowed, Arc::new(proxies))
    }

    #[test]
    fn nearby_addresses_are_rejected_in_every_notation() {
        for (uri, is_refused) in [
            ("http://127.0.0.1/", true),
            ("http://127.9.9.9/", true),
            ("http://2130706433/", true),
            ("http://0.0.0.0/", true),
            ("http://169.254.169.254/latest", true),
            ("http://[::1]/", true),
            ("http://[::]/", true),
            ("http://[fe80::1]/", true),
            ("http://[::ffff:127.0.0.1]/", true),
            ("http://[::127.0.0.1]/", true),
            ("http://10.0.0.1/", false),
            ("http://192.168.1.1/", false),
            ("http://[2001:db8::1]/", false),
            ("http://a.example/", false),
        ] {
            let url = Url::parse(uri).unwrap();
            assert_eq!(nearby(&["*"], false).check(&url).is_err(), is_refused, "{uri}");
            assert_eq!(nearby(&["*"], true).check(&url), Ok(()), "{uri}");
        }
    }

    #[test]
    fn exact_name_in_the_configuration_allows_a_host() {
        let url = Url::parse("http://127.0.0.1/").unwrap();
        assert_eq!(nearby(&["127.0.0.1"], false).check(&url), Ok(()));
        assert!(nearby(&["localhost", "*"], false).check(&url).is_err());
    }

    #[tokio::test]
    async fn name_is_checked_by_its_resolved_addresses() {
        let resolve = |nearby: Nearby| nearby.resolve("localhost".parse().unwrap());
        let Err(error) = resolve(nearby(&["*"], false)).await else { panic!("localhost is nearby") };
        assert_eq!(error.downcast_ref(), Some(&Refusal::Nearby("localhost".to_owned())));
        for allowed in [nearby(&["localhost"], false), nearby(&["*"], true)] {
            assert!(resolve(allowed).await.unwrap().next().is_some());
        }
    }
    #[tokio::test]
    async fn host_behind_a_proxy_is_checked_by_its_addresses() {
        let resolve = |nearby: Nearby, host: &str| {
            let name = format!("{host}http.file-proxy.invalid");
            async move { nearby.resolve(name.parse().unwrap()).await.map(|mut found| found.next().is_some()) }
        };
        let error = resolve(nearby(&["*"], false), "localhost.").await.unwrap_err();
        assert_eq!(error.downcast_ref(), Some(&Refusal::Nearby("localhost".to_owned())));
        for (nearby, host) in [
            (nearby(&["localhost"], false), "localhost."),
            (nearby(&["*"], true), "localhost."),
            // No resolver sends a query for such a long label.
            (nearby(&["*"], false), &format!("{}.", "x".repeat(64))),
            (nearby(&["*"], false), ""),
        ] {
            assert!(resolve(nearby, host).await.unwrap(), "the proxy may be nearby: {host}");
        }
        let reserved = Url::parse("http://localhost.http.file-proxy.invalid/").unwrap();
        assert!(nearby(&["*"], true).check(&reserved).is_err());
    }
}
