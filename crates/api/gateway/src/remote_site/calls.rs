//! The called site: passes calls from clients of other sites to the service for this site's own clients.

use std::convert::Infallible;
use std::sync::Arc;

use bytes::Bytes;
use fleet_core::{Error, ErrorKind, SiteName};
use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::SiteServer;
use fleet_store::{Payload, StateReader};
use fleet_trust::access::Protocol;
use fleet_trust::audit::AuditLog;
use fleet_trust::caller::{Origin, PeerIdentity};
use fleet_trust::sender::Sender;
use fleet_trust::{access, audit};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tonic::body::Body;
use tonic::codegen::http::{Method, Request, Response};
use tower::{Service, ServiceExt};

use super::guests::Guest;
use super::message::{Call, body, read, reply, unnamed};

/// Returns the client with this API key, for calls that a site must not believe another one.
type VerifyClient = dyn Fn(Option<&str>) -> Result<PeerIdentity, Error> + Send + Sync;

/// Reads the state of this site.
type ReadState = dyn Fn() -> Result<StateReader, Error> + Send + Sync;

/// Serves calls from clients of other sites.
pub(crate) struct ClientCalls<Inner> {
    inner: Inner,
    verify: Box<VerifyClient>,
    audit: Arc<dyn AuditLog>,
    state: Box<ReadState>,
    /// Whether the word of another site is enough for a change.
    trusts_sites: bool,
    rules: SiteRules,
}

impl<Inner> ClientCalls<Inner> {
    /// Passes them to `inner`. `verify` verifies clients, `audit` receives notes about changes, and `state` has the grants.
    pub(crate) fn new(
        inner: Inner,
        verify: Box<VerifyClient>,
        audit: Arc<dyn AuditLog>,
        state: Box<ReadState>,
    ) -> Self {
        Self { inner, verify, audit, state, trusts_sites: true, rules: SiteRules::default() }
    }

    /// The same with the site's `rules`. Unless it `trusts_sites`, every change needs the API key of its client.
    pub(crate) fn trusting(self, trusts_sites: bool, rules: SiteRules) -> Self {
        Self { trusts_sites, rules, ..self }
    }

    /// The request in a call of another site, with its verified client if the method needs one, and the note about a change.
    fn request(&self, from: &SiteName, message: &Payload) -> Result<(Request<Body>, Option<audit::Call>), Error> {
        let (named, message) = unnamed(message)?;
        let Call { method, key, message } = read(&message)?;
        tracing::debug!(site = %from, method = method.name(), "call from a client of another site");
        let guest = (!self.rules.admits(from)).then_some(Guest { name: from, host: &self.rules.own });
        if let Some(guest) = guest.as_ref().filter(|_| key.is_none()) {
            guest.check(&(self.state)()?, method, Bytes::copy_from_slice(message))?;
        }

        let mut request = call(method.path(), message)?;
        let log = method.rules().is_mutating.then(|| Arc::clone(&self.audit));
        if log.is_some() && key.is_none() && !self.trusts_sites {
            return Err(Error::new(ErrorKind::Unauthenticated, "the other site accepts changes only with an API key")
                .with_next_step(
                    "Use `--site` with an API key of the first site, or call a node of that site with `--endpoint`.",
                ));
        }
        let noted = if method.rules().is_proven || key.is_some() {
            let client = (self.verify)(key).map_err(|error| match &guest {
                Some(guest) => guest.refusal().with_source(error),
                None => error,
            })?;
            access::check(Protocol::Client, method.path(), &client)?;
            let noted = log.map(|log| audit::Call::new(log, method, &client, &Origin::default()));
            request.extensions_mut().insert(client);
            noted
        } else {
            let sender = Sender::of_site(named, from, self.rules.trusts(from));
            let noted = log.map(|log| audit::Call::of_site(log, method, &sender));
            request.extensions_mut().insert(sender);
            noted
        };
        request.extensions_mut().insert(method);
        Ok((request, noted))
    }
}

impl<Inner> SiteServer for ClientCalls<Inner>
where
    Inner: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    Inner: Clone + Send + Sync + 'static,
    Inner::Future: Send,
{
    fn answer(&self, from: SiteName, message: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        let (inner, request) = (self.inner.clone(), self.request(&from, &message));
        async move {
            let (request, noted) = request?;
            let response = match noted {
                Some(call) => audit::noted(call, inner, request).await,
                None => inner.oneshot(request).await,
            };
            reply(response.unwrap_or_else(|never| match never {})).await.map(Payload)
        }
        .boxed()
    }
}

pub(crate) fn call(path: &str, message: &[u8]) -> Result<Request<Body>, Error> {
    Request::builder()
        .method(Method::POST)
        .uri(path)
        .header("content-type", "application/grpc")
        .header("te", "trailers")
        .body(Body::new(body(message)))
        .map_err(|source| Error::new(ErrorKind::Internal, "forward a call from another site").with_source(source))
}
