//! The connections of the HTTP client: TLS, proxies, timeouts and redirects for each purpose.

use std::sync::Arc;
use std::time::Duration;

use reqwest::header::HeaderMap;
use reqwest::{Client, ClientBuilder, Url, redirect};

use super::hosts::{self, Refusal};
use super::nearby::Nearby;
use super::proxy::Proxies;
use super::targets::{Resolver, Targets};
use super::tls::TlsClient;
use crate::error::Error;

/// Timeout for opening a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Lifetime of an unused connection. A request fails if the server closes the connection just as it is sent, and it may not be
/// safe to repeat. So this is shorter than the defaults of common servers: 2 s for Gunicorn, and 5 s for Node.js and Apache.
pub(super) const IDLE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// Unused connections kept per host.
const IDLE_PER_HOST_MAX: usize = 128;
/// Most redirects of a request.
const REDIRECTS_MAX: usize = 10;
/// The largest window of HTTP/2. Responses that wait for memory would fill a smaller one, and stop all others of their connection.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

/// One client per way to follow redirects. Cheap to clone.
#[derive(Clone, Debug)]
pub(super) struct Clients {
    /// Follows no redirects.
    pub(super) direct: Client,
    /// Follows redirects.
    pub(super) redirecting: Client,
    /// Follows redirects within an origin. For calls with secrets in their headers or body.
    pub(super) staying: Client,
    /// Follows redirects, but not to [`super::nearby`] addresses. For files.
    pub(super) fetching: Client,
}

impl Clients {
    /// Clients that follow redirects only to `allowed_hosts`, and send `own_headers` with every request.
    pub(super) fn new(
        tls: &TlsClient,
        proxies: &Arc<Proxies>,
        allowed_hosts: &Arc<[String]>,
        nearby: &Nearby,
        own_headers: &HeaderMap,
        targets: Option<&Arc<dyn Targets>>,
    ) -> Result<Self, Error> {
        let tls = tls.config(&["h2", "http/1.1"]);
        let builder = |policy: redirect::Policy, proxy: reqwest::Proxy| {
            // With a proxy setting, reqwest parses each URL again.
            let has_proxy = proxies.http.is_some() || proxies.https.is_some();
            let builder = if has_proxy { Client::builder().proxy(proxy) } else { Client::builder().no_proxy() };
            let builder = match targets {
                Some(targets) => builder.dns_resolver(Resolver(Arc::clone(targets))),
                None => builder,
            };
            builder
                .tls_backend_preconfigured(tls.clone())
                .redirect(policy)
                .referer(false)
                .default_headers(own_headers.clone())
                .http2_initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .connect_timeout(CONNECT_TIMEOUT)
                .pool_idle_timeout(IDLE_TIMEOUT)
                .pool_max_idle_per_host(IDLE_PER_HOST_MAX)
                .user_agent(concat!("fleet/", env!("CARGO_PKG_VERSION")))
        };
        let build = |builder: ClientBuilder| builder.build().map_err(Error::HttpClient);
        let (hosts, near) = (allowed_hosts.clone(), nearby.clone());
        let fetched = redirects(move |_, url| hosts::check(&hosts, url).and_then(|()| near.check(url)));
        let hosts = allowed_hosts.clone();
        let within =
            redirects(move |previous, url| hosts::check(&hosts, url).and_then(|()| hosts::check_origin(previous, url)));
        let hosts = allowed_hosts.clone();
        Ok(Self {
            direct: build(builder(redirect::Policy::none(), proxies.for_calls(targets)))?,
            redirecting: build(builder(
                redirects(move |_, url| hosts::check(&hosts, url)),
                proxies.for_calls(targets),
            ))?,
            staying: build(builder(within, proxies.for_calls(targets)))?,
            fetching: build(builder(fetched, proxies.for_files()).dns_resolver(nearby.clone()))?,
        })
    }
}

/// A policy that follows a redirect if `check` accepts it. `check` gets the previous URLs and the target.
fn redirects(check: impl Fn(&[Url], &Url) -> Result<(), Refusal> + Send + Sync + 'static) -> redirect::Policy {
    let limited = redirect::Policy::limited(REDIRECTS_MAX);
    redirect::Policy::custom(move |attempt| match check(attempt.previous(), attempt.url()) {
        Ok(()) => limited.redirect(attempt),
        Err(refusal) => attempt.error(refusal),
    })
}
