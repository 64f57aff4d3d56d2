//! Downloads a file from an address that a user of the web UI has given.
//!
//! Invariants: the client connects only to public addresses and to listed hosts, also after a redirect. It checks the
//! addresses that it connects to, so a name cannot change in between. For that reason it uses no proxy. It sends no
//! client certificate.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_core::error::chain;
use fleet_workflow::hosts;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, Url, redirect};

use super::nearby;
use super::tls::TlsClient;
use crate::{Error, TlsFiles};

const REDIRECTS_MAX: usize = 5;

/// The IPv4 networks that are not public, with their prefix lengths (RFC 6890).
const SPECIAL_NETWORKS: [([u8; 4], u32); 14] = [
    ([0, 0, 0, 0], 8),
    ([10, 0, 0, 0], 8),
    ([100, 64, 0, 0], 10),
    ([127, 0, 0, 0], 8),
    ([169, 254, 0, 0], 16),
    ([172, 16, 0, 0], 12),
    ([192, 0, 0, 0], 24),
    ([192, 0, 2, 0], 24),
    ([192, 88, 99, 0], 24),
    ([192, 168, 0, 0], 16),
    ([198, 18, 0, 0], 15),
    ([198, 51, 100, 0], 24),
    ([203, 0, 113, 0], 24),
    ([224, 0, 0, 0], 3),
];

/// The client. Cheap to clone.
#[derive(Clone, Debug)]
pub struct PublicClient {
    client: Client,
    guard: Guard,
}

impl PublicClient {
    /// A client that trusts the authorities in `files`. `listed` has the hosts that need not be public: exact names or
    /// addresses, or `*.suffix`. `timeout` limits a whole download.
    ///
    /// # Errors
    /// If the certificates cannot be read.
    pub fn new(files: TlsFiles, listed: &[String], timeout: Duration) -> Result<Self, Error> {
        let guard = Guard(listed.into());
        let (checker, limited) = (guard.clone(), redirect::Policy::limited(REDIRECTS_MAX));
        let redirects = redirect::Policy::custom(move |attempt| match checker.check_url(attempt.url()) {
            Ok(()) => limited.redirect(attempt),
            Err(refusal) => attempt.error(refusal),
        });
        let tls = TlsClient::with_files(&[], TlsFiles { client: None, ..files })?.config(&["h2", "http/1.1"]);
        let builder = Client::builder().no_proxy().tls_backend_preconfigured(tls).dns_resolver(guard.clone());
        let builder = builder.redirect(redirects).referer(false).pool_max_idle_per_host(0).timeout(timeout);
        Ok(Self { client: builder.build().map_err(Error::HttpClient)?, guard })
    }

    /// Downloads at most `bytes_max` bytes, counted after decompression.
    ///
    /// # Errors
    /// `InvalidInput` if the address is malformed or refused, and `Unavailable` if the download fails.
    pub async fn get(&self, address: &str, bytes_max: usize) -> Result<Vec<u8>, fleet_core::Error> {
        let url = Url::parse(address).map_err(|_| Refusal::Scheme.to_error())?;
        self.guard.check_url(&url).map_err(|refusal| refusal.to_error())?;
        let mut response = self.client.get(url).send().await.map_err(failure)?;
        if !response.status().is_success() {
            return Err(unavailable(&format!("the server responded with {}", response.status())));
        }
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failure)? {
            if body.len() + chunk.len() > bytes_max {
                return Err(unavailable(&format!("it has more than {bytes_max} bytes")));
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }
}

fn unavailable(reason: &str) -> fleet_core::Error {
    fleet_core::Error::new(ErrorKind::Unavailable, format!("cannot download the file: {reason}"))
        .with_next_step("Check the address and the file.")
}

fn failure(error: reqwest::Error) -> fleet_core::Error {
    let first = std::error::Error::source(&error);
    let refusal = std::iter::successors(first, |source| (**source).source()).find_map(|source| source.downcast_ref());
    match refusal.map(Refusal::to_error) {
        Some(refused) => refused,
        None if error.is_timeout() => unavailable("the request timed out"),
        None => unavailable(&chain(&error.without_url())),
    }
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Refusal {
    #[error("the address must begin with http:// or https://")]
    Scheme,
    #[error("{0} is not a public address")]
    Host(String),
}

impl Refusal {
    fn to_error(&self) -> fleet_core::Error {
        let error = fleet_core::Error::new(ErrorKind::InvalidInput, format!("cannot download the file: {self}"));
        error.with_next_step(match self {
            Self::Scheme => "Correct the address.",
            Self::Host(_) => "Add the host to `viewer.private-hosts` in the node's fleetd.yaml and restart it.",
        })
    }
}

/// Checks hosts against the list of those that need not be public.
#[derive(Clone, Debug)]
struct Guard(Arc<[String]>);

impl Guard {
    /// Checks the scheme, and the host if it is an address. Names are checked when they are resolved.
    fn check_url(&self, url: &Url) -> Result<(), Refusal> {
        let host = url.host_str().filter(|_| matches!(url.scheme(), "http" | "https")).ok_or(Refusal::Scheme)?;
        self.check(host, nearby::address(host))
    }

    fn check(&self, host: &str, addresses: impl IntoIterator<Item = IpAddr>) -> Result<(), Refusal> {
        let is_listed = self.0.iter().any(|pattern| hosts::matches(pattern, host));
        if is_listed || addresses.into_iter().all(is_public) { Ok(()) } else { Err(Refusal::Host(host.to_owned())) }
    }
}

impl Resolve for Guard {
    fn resolve(&self, name: Name) -> Resolving {
        let guard = self.clone();
        Box::pin(async move {
            let found: Vec<SocketAddr> = tokio::net::lookup_host((name.as_str(), 0)).await?.collect();
            guard.check(name.as_str(), found.iter().map(SocketAddr::ip))?;
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

fn is_public(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => SPECIAL_NETWORKS
            .iter()
            .all(|(first, length)| (u32::from(address) ^ u32::from_be_bytes(*first)) >> (32 - length) != 0),
        IpAddr::V6(address) => match address.segments() {
            // NAT64 forwards to the IPv4 address at the end.
            [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
                is_public(Ipv4Addr::from((u32::from(high) << 16) | u32::from(low)).into())
            }
            // Tunnels, protocol assignments and documentation.
            [0x2001, 0..0x200 | 0xdb8, ..] | [0x2002 | 0x3fff, ..] => false,
            [first, ..] => (0x2000..0x4000).contains(&first),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(listed: &[&str], address: &str) -> Result<(), Refusal> {
        Guard(listed.iter().map(|host| (*host).to_owned()).collect()).check_url(&Url::parse(address).unwrap())
    }

    #[test]
    fn only_public_addresses_are_accepted() {
        let private = "0.0.0.0 10.1.2.3 100.64.0.1 127.0.0.1 2130706433 0x7f.1 169.254.0.7 172.31.255.255 192.168.0.1 \
                       198.19.0.1 224.0.0.1 255.255.255.255 [::] [::1] [::10.0.0.1] [::ffff:10.0.0.1] [fd00::1] \
                       [fe80::1] [ff02::1] [64:ff9b::a00:1] [2002:a00:1::] [2001::1] [2001:db8::1]";
        for host in private.split(' ') {
            assert!(matches!(check(&[], &format!("http://{host}/")), Err(Refusal::Host(_))), "{host}");
        }
        for host in "11.0.0.1 100.128.0.1 172.32.0.1 223.1.1.1 [2a00::1] [64:ff9b::b00:1] a.example".split(' ') {
            assert_eq!(check(&[], &format!("https://{host}/")), Ok(()), "{host}");
        }
    }

    #[test]
    fn listed_host_may_be_private_but_needs_http() {
        assert_eq!(check(&["10.0.0.1"], "http://10.0.0.1:81/"), Ok(()));
        assert!(check(&["10.0.0.1"], "http://10.0.0.1@10.0.0.2/").is_err());
        for address in ["ftp://10.0.0.1/", "file:///a", "data:,a"] {
            assert_eq!(check(&["10.0.0.1"], address), Err(Refusal::Scheme));
        }
    }

    #[test]
    fn one_private_address_refuses_a_name() {
        let addresses = [[11, 0, 0, 1], [10, 0, 0, 1]].map(IpAddr::from);
        let guard = Guard(["*.corp.example".to_owned()].into());
        assert!(guard.check("a.example", addresses).is_err());
        assert_eq!(guard.check("git.corp.example", addresses), Ok(()));
    }
}
