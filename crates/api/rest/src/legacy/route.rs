//! A route of a source system, and its addresses.

use axum::response::Response;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use futures_util::future::BoxFuture;

use super::request::{Reply, Request};
use super::{casare, demon};
use crate::router::PREFIX;
use fleet_operations::Calls;
use fleet_operations::Verb;

/// The start of the paths of the complete API of CasareRPA.
const CASARE_PREFIX: &str = "/api/casare/api/v1";

/// The system of a route, and where it is served.
#[derive(Clone, Copy)]
pub(super) enum Mount {
    /// CasareRPA, at its original address and below its own prefix.
    Casare,
    /// CasareRPA, only below its own prefix, because a native operation has the original address.
    Shadowed,
    /// As `Shadowed`, and at the original address if the body has one of these members.
    ByBody(&'static [&'static str]),
    /// The operator API of Demon, with and without a tenant.
    Demon,
    /// The runtime API of Demon.
    Ritual,
    /// The graphs of Demon.
    Graph,
    /// Its envelopes and its bundle.
    Contracts,
    /// Its registry of contracts.
    Registry,
    /// The routes that runbooks call at a load balancer.
    Runbook,
    /// Those that they call at a gateway.
    Gateway,
}

impl Mount {
    pub(super) fn prefixes(self) -> &'static [&'static str] {
        match self {
            Self::Casare => &[PREFIX, CASARE_PREFIX],
            Self::Shadowed | Self::ByBody(_) => &[CASARE_PREFIX],
            Self::Demon => &["/api", "/api/tenants/{tenant}"],
            Self::Ritual => &["/api/v1/rituals/{ritual}"],
            Self::Graph => &["/api/graph"],
            Self::Contracts => &["/api/contracts"],
            Self::Registry => &["/registry/contracts", "/api/registry/contracts"],
            Self::Runbook => &["/api"],
            Self::Gateway => &["", "/api"],
        }
    }

    pub(super) fn is_demon(self) -> bool {
        matches!(self, Self::Demon | Self::Ritual | Self::Graph | Self::Contracts | Self::Registry)
    }

    /// The response, with the error format and the headers of the system.
    pub(super) fn finish(self, reply: Reply) -> Response {
        match self {
            Self::Graph => demon::finish_with_code(reply),
            _ if self.is_demon() => demon::finish(reply),
            _ => reply.unwrap_or_else(|error| casare::failed(&error)),
        }
    }
}

type Handler = dyn Fn(Request) -> BoxFuture<'static, Reply> + Send + Sync;

enum Action {
    /// The main RPC, whose rules say who may call the route, and the handler.
    Serve(Method, Box<Handler>),
    /// The reason and the next step.
    Refuse(&'static str, &'static str),
}

/// A route.
pub(super) struct Route {
    pub(super) mount: Mount,
    pub(super) verb: Verb,
    /// The path below the prefixes of `mount`.
    pub(super) path: &'static str,
    action: Action,
}

impl Route {
    /// A route that runs `handler` for callers that may call `method`.
    pub(super) fn new<Running: Future<Output = Reply> + Send + 'static>(
        mount: Mount,
        verb: Verb,
        path: &'static str,
        method: Method,
        handler: fn(Request) -> Running,
    ) -> Self {
        Self { mount, verb, path, action: Action::Serve(method, Box::new(move |request| Box::pin(handler(request)))) }
    }

    /// A route of CasareRPA for a feature that Fleet does not have.
    pub(super) fn missing(verb: Verb, path: &'static str, (reason, next_step): (&'static str, &'static str)) -> Self {
        Self { mount: Mount::Casare, verb, path, action: Action::Refuse(reason, next_step) }
    }

    /// The handler, if there is one and the caller may use it.
    pub(super) fn admit(&self, calls: &Calls) -> Result<&Handler, Error> {
        match &self.action {
            Action::Serve(method, handler) => calls.admit(*method).map(|()| &**handler),
            Action::Refuse(reason, next_step) => {
                Err(Error::new(ErrorKind::Unsupported, format!("this route is not served: {reason}"))
                    .with_next_step(*next_step))
            }
        }
    }
}
