//! The route of one method: the node that handles it, its handler, and its checks.
//!
//! A route begins with the function that says where its handler runs, such as [`at_leader`]. The methods of [`Route`] add the
//! rest. The rights that a method needs are in `fleet_protocol::methods`, because clients read them too.

use std::sync::Arc;

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::rpc::{self, MessageLimits, Rpc, Unary};
use fleet_protocol::status::status_of;
use fleet_site_access::Site;
use fleet_site_access::forward::{NewField, answer_from_copy, answer_with_new_fields, trusted_sender};
use fleet_trust::audit::about;
use fleet_trust::caller::PeerIdentity;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, TryFutureExt};
use prost::Message;
use tonic::{Request, Response, Status};

use crate::router::{Check, Entry, PEER_SERVICE};
use crate::scope::{Answer, ScopedCall};
use crate::{ActingClient, Handler, HandlerWith};

/// The result of a handler that gets the whole request.
pub type Reply<Out> = Result<Response<Out>, Status>;

/// The reply with `result`.
///
/// # Errors
/// The status of its error.
pub fn reply<Out>(result: Result<Out, Error>) -> Reply<Out> {
    result.map(Response::new).map_err(|error| status_of(&error))
}

/// What a route gets when it is installed.
struct Installed<Feature, In: 'static> {
    feature: Arc<Feature>,
    site: Site,
    new_fields: &'static [NewField<In>],
}

type Handle<Feature, In, Out> =
    Box<dyn for<'a> Fn(&'a Installed<Feature, In>, Request<In>) -> BoxFuture<'a, Reply<Out>> + Send + Sync>;
type FeatureCheck<Feature> = Box<dyn for<'a> Fn(&'a Feature, &'a ScopedCall) -> BoxFuture<'a, Answer> + Send + Sync>;

/// How a node serves one method of `Feature`.
#[must_use]
pub struct Route<Feature, In: 'static, Out> {
    rpc: Rpc<In, Out>,
    handle: Handle<Feature, In, Out>,
    check: Option<FeatureCheck<Feature>>,
    is_checked_without_scope: fn(&PeerIdentity) -> bool,
    new_fields: &'static [NewField<In>],
    /// Whether the route itself forwards calls to the leader. Only then can it check `new_fields`.
    forwards_to_leader: bool,
    stays_at_called_site: bool,
    limits: MessageLimits,
}

/// The leader runs `handler`, and other nodes forward the call to it.
pub fn at_leader<Feature: Send + Sync + 'static, Req: Send + Sync + 'static, Res: Send + 'static>(
    rpc: Unary<Req, Res>,
    handler: impl for<'a> Handler<'a, Feature, Req, Result<Res, Error>>,
) -> Route<Feature, Req, Res> {
    let route = Route::new(rpc.into(), move |Installed { feature, site, new_fields }, request| {
        let local = move |message| handler(feature, message).boxed();
        answer_with_new_fields(site, request, local, rpc, new_fields).boxed()
    });
    Route { forwards_to_leader: true, ..route }
}

/// Like [`at_leader`], for a `handler` that must know the client.
pub fn at_leader_for_client<Feature: Send + Sync + 'static, Req: Send + Sync + 'static, Res: Send + 'static>(
    rpc: Unary<Req, Res>,
    handler: impl for<'a> HandlerWith<'a, Feature, ActingClient, Req, Result<Res, Error>>,
) -> Route<Feature, Req, Res> {
    let route = Route::new(rpc.into(), move |Installed { feature, site, new_fields }, mut request| {
        Box::pin(async move {
            let client = ActingClient::of(&mut request);
            let local = |message| handler(feature, &client, message).boxed();
            answer_with_new_fields(site, request, local, rpc, new_fields).await
        })
    });
    Route { forwards_to_leader: true, ..route }
}

/// Every node with a copy of the site's state runs `handler`, and other nodes forward the call to the leader.
pub fn at_any_copy<Feature: Send + Sync + 'static, Req: Send + Sync + 'static, Res: Send + 'static>(
    rpc: Unary<Req, Res>,
    handler: impl for<'a> Handler<'a, Feature, Req, Result<Res, Error>>,
) -> Route<Feature, Req, Res> {
    Route::new(rpc.into(), move |Installed { feature, site, .. }, request| {
        answer_from_copy(site, request, move |message| handler(feature, message).boxed(), rpc).boxed()
    })
}

/// The called node runs `handler`, so the method needs no leader.
pub fn at_called_node<Feature: Send + Sync + 'static, Req: Send + 'static, Res: Send + 'static>(
    rpc: Unary<Req, Res>,
    handler: impl for<'a> Handler<'a, Feature, Req, Result<Res, Error>>,
) -> Route<Feature, Req, Res> {
    Route::new(rpc.into(), move |installed, request| {
        handler(&installed.feature, request.into_inner()).map(reply).boxed()
    })
}

/// The called node gives `handler` the whole request, with its caller and its headers. The handler decides whether to forward it.
pub fn with_request<Feature: Send + Sync + 'static, In: Send + 'static, Out: Send + 'static>(
    rpc: impl Into<Rpc<In, Out>>,
    handler: impl for<'a> Handler<'a, Feature, Request<In>, Reply<Out>>,
) -> Route<Feature, In, Out> {
    Route::new(rpc.into(), move |installed, request| handler(&installed.feature, request).boxed())
}

impl<Feature: Send + Sync + 'static, In: Send + 'static, Out: Send + 'static> Route<Feature, In, Out> {
    fn new(
        rpc: Rpc<In, Out>,
        handle: impl for<'a> Fn(&'a Installed<Feature, In>, Request<In>) -> BoxFuture<'a, Reply<Out>>
        + Send
        + Sync
        + 'static,
    ) -> Self {
        Self {
            rpc,
            handle: Box::new(handle),
            check: None,
            is_checked_without_scope: |_| false,
            new_fields: &[],
            forwards_to_leader: false,
            stays_at_called_site: false,
            limits: usual_limits(rpc.method()),
        }
    }

    /// The called node runs `prepare` first. It may change the request, or refuse it.
    pub fn before(self, prepare: impl Fn(&mut Request<In>) -> Result<(), Status> + Send + Sync + 'static) -> Self {
        let inner = self.handle;
        let handle: Handle<Feature, In, Out> = Box::new(move |installed, mut request| match prepare(&mut request) {
            Ok(()) => inner(installed, request),
            Err(refusal) => std::future::ready(Err(refusal)).boxed(),
        });
        Self { handle, ..self }
    }

    /// Refuses the clients of a site that this one does not trust. The refusal names the `objects` that the method changes.
    pub fn for_trusted_sites(self, objects: &'static str) -> Self {
        self.before(move |request| trusted_sender(request, objects).map(drop))
    }

    /// Refuses every caller that is not a node of this site.
    pub fn for_nodes(self) -> Self {
        self.before(|request| {
            let node = PeerIdentity::of_request(request.extensions()).require_node();
            node.map(drop).map_err(|error| status_of(&error))
        })
    }

    /// The audit log names the object that `describe` finds in the response.
    pub fn audited(self, describe: fn(&Out) -> String) -> Self {
        self.audited_with(move |_| describe)
    }

    /// Like [`Self::audited`], if the name of the object also needs the request: `begin` reads it, and returns the function
    /// that reads the response.
    pub fn audited_with<Describe>(self, begin: impl Fn(&Request<In>) -> Describe + Send + Sync + 'static) -> Self
    where
        Describe: FnOnce(&Out) -> String + Send + 'static,
    {
        let inner = self.handle;
        let handle: Handle<Feature, In, Out> = Box::new(move |installed, request| {
            let describe = begin(&request);
            inner(installed, request).map_ok(|response| about(response, describe)).boxed()
        });
        Self { handle, ..self }
    }

    /// A request that sets one of the `new_fields` is forwarded only to a leader that knows it.
    pub fn new_fields(self, new_fields: &'static [NewField<In>]) -> Self {
        Self { new_fields, ..self }
    }

    /// The called site handles a call that names another site too.
    pub fn at_called_site(self) -> Self {
        Self { stays_at_called_site: true, ..self }
    }

    /// Replaces the usual limits of messages.
    pub fn limits(self, limits: MessageLimits) -> Self {
        Self { limits, ..self }
    }

    /// The route for the table of a node at `site`.
    pub(crate) fn into_entry(self, feature: &Arc<Feature>, site: &Site) -> (Method, Entry) {
        let method = self.rpc.method();
        let installed = Installed { feature: Arc::clone(feature), site: site.clone(), new_fields: self.new_fields };
        let handler = owning_handler(self.handle, installed);

        let entry = Entry {
            serve: Box::new(move |request| self.rpc.serve(request, self.limits, Arc::clone(&handler))),
            check: self.check.map(|check| owning_check(check, Arc::clone(feature))),
            is_checked_without_scope: self.is_checked_without_scope,
            ignores_new_fields: !self.new_fields.is_empty() && !self.forwards_to_leader,
            stays_at_called_site: self.stays_at_called_site,
        };
        (method, entry)
    }
}

/// The messages of the service `Peer` can have the result of an effect, so they may be larger than others.
fn usual_limits(method: Method) -> MessageLimits {
    if method.path().starts_with(PEER_SERVICE) { MessageLimits::BETWEEN_NODES } else { MessageLimits::default() }
}

/// `handle` as a handler whose futures borrow nothing.
fn owning_handler<Feature: Send + Sync + 'static, In: Send + 'static, Out: 'static>(
    handle: Handle<Feature, In, Out>,
    installed: Installed<Feature, In>,
) -> rpc::Handler<In, Out> {
    let shared = Arc::new((handle, installed));
    Arc::new(move |request| {
        let shared = Arc::clone(&shared);
        Box::pin(async move {
            let (handle, installed) = &*shared;
            handle(installed, request).await
        })
    })
}

/// `check` as one whose futures borrow nothing.
fn owning_check<Feature: Send + Sync + 'static>(check: FeatureCheck<Feature>, feature: Arc<Feature>) -> Check {
    let shared = Arc::new((check, feature));
    Box::new(move |call| {
        let shared = Arc::clone(&shared);
        Box::pin(async move {
            let (check, feature) = &*shared;
            check(feature, &call).await
        })
    })
}

/// The checks of callers with a scope. Such a check passes the call on by itself, so it can also correct the response.
impl<Feature: Send + Sync + 'static, Req: Message + Default + 'static, Out> Route<Feature, Req, Out> {
    /// A caller with a scope must pass `check`.
    pub fn scope(self, check: impl for<'a> Handler<'a, ScopedCall, Req, Answer>) -> Self {
        self.checked(Box::new(move |_, call| Box::pin(async move { check(call, call.request()?).await })))
    }

    /// Like [`Self::scope`], for a `check` that needs the feature.
    pub fn scope_with(self, check: impl for<'a> HandlerWith<'a, Feature, ScopedCall, Req, Answer>) -> Self {
        self.checked(Box::new(move |feature, call| {
            Box::pin(async move { check(feature, call, call.request()?).await })
        }))
    }

    /// The request names one object in its `field`, and `resolve` returns the complete id of that object if it is in the scope.
    /// The handler gets this id, because a prefix could mean another object a moment later.
    pub fn scope_of_object(
        self,
        field: fn(&mut Req) -> &mut String,
        resolve: impl for<'a> Handler<'a, ScopedCall, String, Result<String, Error>>,
    ) -> Self {
        self.checked(Box::new(move |_, call| {
            Box::pin(async move {
                let mut request = call.request()?;
                let name = field(&mut request);
                *name = resolve(call, std::mem::take(name)).await?;
                Ok(call.pass(&request).await)
            })
        }))
    }

    /// The handler keeps to the namespaces in the `field` of its request, so the check limits those to the scope.
    pub fn within_namespaces(self, field: fn(&mut Req) -> &mut Vec<String>) -> Self {
        self.checked(Box::new(move |_, call| {
            Box::pin(async move { call.pass_within_namespaces(call.request()?, field).await })
        }))
    }

    /// The check also runs for a caller without a scope if `applies` says so, because the rights that the call needs depend on
    /// its request.
    pub fn also_without_scope(self, applies: fn(&PeerIdentity) -> bool) -> Self {
        Self { is_checked_without_scope: applies, ..self }
    }

    fn checked(self, check: FeatureCheck<Feature>) -> Self {
        Self { check: Some(check), ..self }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_service_peer_has_large_messages() {
        assert_eq!(usual_limits(Method::PeerWork).request, MessageLimits::BETWEEN_NODES.request);
        assert!(usual_limits(Method::FleetSubmit).request < MessageLimits::BETWEEN_NODES.request);
    }
}
