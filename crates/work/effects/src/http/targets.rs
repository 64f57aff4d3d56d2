//! What the site knows about the targets of HTTP calls: the addresses of its services, and circuit breakers.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_workflow::machine::event::ErrorObject;
use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

/// The site's view of the targets of HTTP calls. Its functions do not wait.
pub trait Targets: fmt::Debug + Send + Sync {
    /// The address of the service that `host` names, if it names one.
    fn service(&self, host: &str) -> Option<SocketAddr>;

    /// Lets a request to `host` and `port` pass.
    ///
    /// # Errors
    /// The name of the open breaker, and the time after which a request may pass again.
    fn admit(&self, host: &str, port: u16) -> Result<(), (String, Duration)>;

    /// Counts the result of a request that has passed.
    fn record(&self, host: &str, port: u16, has_succeeded: bool);
}

/// Finds services, and asks the system for all other names.
pub(super) struct Resolver(pub(super) Arc<dyn Targets>);

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let service = self.0.service(name.as_str());
        Box::pin(async move {
            let found: Vec<SocketAddr> = match service {
                Some(address) => vec![address],
                None => tokio::net::lookup_host((name.as_str(), 0)).await?.collect(),
            };
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

/// A request that its breaker has let pass. Unless it has succeeded, it counts as a failure when it is dropped: that includes
/// a request whose time ran out.
pub(super) struct Attempt<'a> {
    targets: &'a dyn Targets,
    host: &'a str,
    port: u16,
    has_succeeded: bool,
}

impl<'a> Attempt<'a> {
    /// Begins a request to `url`.
    pub(super) fn begin(targets: &'a dyn Targets, url: &'a Url) -> Result<Self, ErrorObject> {
        let (host, port) = (url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or_default());
        if url.port().is_some() && targets.service(host).is_some() {
            let detail = format!("{host} is the first port of a service: remove the port from the address");
            return Err(ErrorObject::standard("configuration", 400, "invalid address", detail));
        }
        targets.admit(host, port).map_err(|(name, wait)| {
            let detail = format!(
                "the breaker for {name} is open, so the request was not sent; try again in {} s, or see `fleetctl breaker list`",
                wait.as_secs().max(1)
            );
            ErrorObject::standard("communication", 503, "circuit breaker open", detail)
        })?;
        Ok(Self { targets, host, port, has_succeeded: false })
    }

    /// Ends it with a response.
    pub(super) fn end(mut self, status: reqwest::StatusCode) {
        self.has_succeeded = !status.is_server_error();
    }
}

impl Drop for Attempt<'_> {
    fn drop(&mut self) {
        self.targets.record(self.host, self.port, self.has_succeeded);
    }
}
