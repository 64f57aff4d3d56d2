//! Finds the route of a call by its method, and takes the call through the scope, the site and the handler.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};
use fleet_operations::Transport;
use fleet_protocol::methods::{Method, Scoping};
use fleet_protocol::rpc::Responding;
use fleet_protocol::scope::Scope;
use fleet_protocol::status::status_of;
use fleet_trust::caller::PeerIdentity;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;
use tower::service_fn;

use crate::remote_site::SiteRouting;
use crate::scope::{Answer, ScopedCall};

/// The beginning of the paths of the service `Peer`.
pub(crate) const PEER_SERVICE: &str = "/fleet.peer.v1.Peer/";
/// The beginnings of the paths of the services that only nodes are offered.
const NODE_SERVICES: [&str; 3] = [PEER_SERVICE, "/fleet.peer.v1.CatalogSync/", "/fleet.peer.v1.Sites/"];

pub(crate) type Check = Box<dyn Fn(ScopedCall) -> BoxFuture<'static, Answer> + Send + Sync>;

/// A route without the types of its feature and its messages.
pub(crate) struct Entry {
    pub(crate) serve: Box<dyn Fn(Request<Body>) -> Responding + Send + Sync>,
    pub(crate) check: Option<Check>,
    pub(crate) is_checked_without_scope: fn(&PeerIdentity) -> bool,
    /// Whether the route lists new fields, but leaves the forwarding to its handler.
    pub(crate) ignores_new_fields: bool,
    pub(crate) stays_at_called_site: bool,
}

/// The routes that the features have registered, in any order.
#[derive(Default)]
pub(crate) struct Table(Vec<(Method, Entry)>);

impl Table {
    pub(crate) fn add(&mut self, method: Method, entry: Entry) {
        self.0.push((method, entry));
    }

    /// The entries in the order of [`Method::ALL`], if the table is complete.
    fn into_entries(mut self) -> Result<Vec<Entry>, Error> {
        for method in Method::ALL {
            let entries: Vec<&Entry> = self.0.iter().filter(|(of, _)| of == method).map(|(_, entry)| entry).collect();
            let problem = match entries[..] {
                [] => "no handler",
                [_, _, ..] => "several handlers",
                [only] if only.check.is_none() && method.rules().scoping == Scoping::ByObject => {
                    "no check of the scope"
                }
                [only] if only.ignores_new_fields => "new fields that nothing checks",
                [_] => continue,
            };
            return Err(Error::new(ErrorKind::Internal, format!("the method {} has {problem}", method.path())));
        }

        self.0.sort_by_key(|(method, _)| *method as usize);
        Ok(self.0.into_iter().map(|(_, entry)| entry).collect())
    }
}

/// Serves all methods of a node. A cheap handle.
#[derive(Clone)]
pub(crate) struct Router(Arc<Routing>);

struct Routing {
    entries: Vec<Entry>,
    sites: SiteRouting,
}

impl Router {
    /// Serves the routes in `table`.
    ///
    /// # Errors
    /// `Internal` if a method lacks its handler or its check, or has two handlers.
    pub(crate) fn new(table: Table, sites: SiteRouting) -> Result<Self, Error> {
        Ok(Self(Arc::new(Routing { entries: table.into_entries()?, sites })))
    }

    /// The service for nodes, which has all methods.
    pub(crate) fn for_nodes(&self) -> Transport {
        let router = self.clone();
        Transport::new(service_fn(move |request| router.call(request)))
    }

    /// The service for clients. It lacks the [`NODE_SERVICES`], which not even an administrator may call.
    pub(crate) fn for_clients(&self) -> Transport {
        let router = self.clone();
        Transport::new(service_fn(move |request| match method_of(&request) {
            Some(method) if NODE_SERVICES.iter().any(|service| method.path().starts_with(service)) => unimplemented(),
            _ => router.call(request),
        }))
    }

    fn entry(&self, method: Method) -> &Entry {
        &self.0.entries[method as usize]
    }

    fn call(&self, request: Request<Body>) -> Responding {
        let checked = method_of(&request).and_then(|method| Some((method, self.scope_to_check(method, &request)?)));
        let Some((method, scope)) = checked else { return self.call_unchecked(request) };

        let answer = self.clone().check_scope(method, scope, request);
        answer.map(|answer| Ok(answer.unwrap_or_else(|error| status_of(&error).into_http()))).boxed()
    }

    /// The scope of the caller, if the call needs a check.
    fn scope_to_check(&self, method: Method, request: &Request<Body>) -> Option<Scope> {
        let caller = request.extensions().get().unwrap_or(&PeerIdentity::Anonymous);
        let is_always_checked = (self.entry(method).is_checked_without_scope)(caller);
        caller.scope().cloned().or_else(|| is_always_checked.then(Scope::default))
    }

    async fn check_scope(self, method: Method, scope: Scope, request: Request<Body>) -> Answer {
        let router = self.clone();
        let unchecked = Transport::new(service_fn(move |request| router.call_unchecked(request)));
        let call = ScopedCall::begin(self.0.sites.own().clone(), scope, request, unchecked).await?;

        match &self.entry(method).check {
            Some(check) => check(call).await,
            None => Ok(call.pass_unchanged().await),
        }
    }

    /// Takes `request` to its site and its handler, without a check of the scope.
    fn call_unchecked(&self, request: Request<Body>) -> Responding {
        match method_of(&request).map(|method| self.entry(method)) {
            Some(entry) if entry.stays_at_called_site => (entry.serve)(request),
            Some(entry) => self.0.sites.route(request, &entry.serve),
            None => self.0.sites.route(request, |_| unimplemented()),
        }
    }
}

/// The method that the path of `request` names. The check of its caller has usually found it already.
fn method_of(request: &Request<Body>) -> Option<Method> {
    let path = request.uri().path();
    let found = request.extensions().get::<Method>().copied();
    found.filter(|method| method.path() == path).or_else(|| Method::of_path(path))
}

fn unimplemented() -> Responding {
    Box::pin(async { Ok(Status::unimplemented("").into_http()) })
}
