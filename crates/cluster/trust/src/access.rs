//! Which calls an identity may make at all: a pure check, and the layer that applies it before any service. The rules for
//! each method are in `fleet_protocol::methods`; services add finer ones.

use std::sync::Arc;
use std::task::{Context, Poll};

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::{Access, Method};
use fleet_protocol::pb::v1::{admission_rpc, catalog_rpc, fleet_rpc};
use fleet_protocol::roles::{Rights, is_for_jobs};
use fleet_protocol::status::status_of;
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Either, Ready, ready};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tower::{Layer, Service};

use crate::api_key::{KeyVerifier, key_in};
use crate::audit::{self, AuditLog};
use crate::caller::{Origin, PeerIdentity, Remote};

/// The protocols of the port.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// gRPC for clients.
    Client,
    /// HTTP for clients.
    Http,
    /// gRPC between nodes.
    Peer,
    /// Links of remote actors.
    Actors,
}

impl Protocol {
    /// Its name in metrics and logs.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Http => "http",
            Self::Peer => "peer",
            Self::Actors => "actors",
        }
    }
}

/// Whether `identity` may call `path` on `protocol`: `/package.Service/Method`, or the path of an HTTP request.
///
/// # Errors
/// `Unauthenticated` if a credential is missing, `PermissionDenied` if it is not enough.
pub fn check(protocol: Protocol, path: &str, identity: &PeerIdentity) -> Result<(), Error> {
    let (service, _) = path.strip_prefix('/').and_then(|path| path.split_once('/')).unwrap_or_default();
    let method = Method::of_path(path);
    let is_open = method.is_some_and(|method| method.rules().access == Access::Anyone);
    match (protocol, identity) {
        (Protocol::Client, _) if is_open || service == admission_rpc::SERVICE_NAME => Ok(()),
        (Protocol::Client | Protocol::Http, PeerIdentity::Admin(_) | PeerIdentity::Development) => Ok(()),
        // The calls that an API request or an assistant makes are checked again, each by its method.
        (Protocol::Http, _) if is_api(path) => Ok(()),
        (Protocol::Client, PeerIdentity::Key(holder)) => {
            may(identity, &holder.rights, method.ok_or_else(|| denied(path, identity))?)
        }
        (Protocol::Client, PeerIdentity::Job(acting)) => {
            let method = method.filter(|method| is_for_jobs(method.rules()));
            may(identity, &acting.rights, method.ok_or_else(|| denied(path, identity))?)
        }
        (Protocol::Client, PeerIdentity::Anonymous) => Err(Error::new(
            ErrorKind::Unauthenticated,
            "a credential is required",
        )
        .with_next_step(
            "Set `FLEET_API_KEY`, or copy `admin.json` from the data directory of the node that founded the fleet to \
                 `~/.config/fleet/credential.json`.",
        )),
        (Protocol::Http, PeerIdentity::Anonymous) => {
            Err(Error::new(ErrorKind::Unauthenticated, format!("{path} requires an operator's credential"))
                .with_next_step(
                    "Send an API key as `Authorization: Bearer KEY`, or connect with the certificate in `admin.json`.",
                ))
        }
        (Protocol::Peer, PeerIdentity::Node(_)) if is_open_to_nodes(method, service) => Ok(()),
        (Protocol::Peer, PeerIdentity::OtherSite(..)) if method == Some(Method::SitesLink) => Ok(()),
        // A seed of another site forwards a joiner's request to the fleet's registry.
        (Protocol::Peer, PeerIdentity::OtherSite(..)) if service == admission_rpc::SERVICE_NAME => Ok(()),
        (Protocol::Peer, PeerIdentity::ExpiredNode(_)) if method == Some(Method::PeerRenewCertificate) => Ok(()),
        (Protocol::Client | Protocol::Http | Protocol::Peer | Protocol::Actors, _) => Err(denied(path, identity)),
    }
}

/// Whether the response to the request with these `extensions` may show settings that only the callers of `method` need.
/// A node that has forwarded the request decides this for its own caller.
pub fn may_see_settings(method: Method, extensions: &tonic::Extensions) -> bool {
    let identity = PeerIdentity::of_request(extensions);
    matches!(identity, PeerIdentity::Node(_)) || check(Protocol::Client, method.path(), &identity).is_ok()
}

/// Whether `identity` may send an HTTP request for `path`. `reads` says that the method of the request changes nothing.
///
/// # Errors
/// As [`check`].
pub fn check_http(path: &str, reads: bool, identity: &PeerIdentity) -> Result<(), Error> {
    match identity {
        PeerIdentity::Key(holder) if !is_api(path) => {
            // The method with the same meaning.
            let method = match is_webhook(path) {
                true => Method::FleetFireTrigger,
                false if reads => Method::FleetListEvents,
                false => Method::FleetPublishEvent,
            };
            may(identity, &holder.rights, method)
        }
        _ => check(Protocol::Http, path, identity),
    }
}

/// Whether `path` belongs to a webhook.
pub fn is_webhook(path: &str) -> bool {
    path.starts_with("/hooks/")
}

/// Whether `path` belongs to the API or the web UI, which check their callers themselves, or to a public form.
fn is_api(path: &str) -> bool {
    ["/api/", "/ws/", "/mcp", "/auth/", "/circuit-breaker/", "/registry/", "/forms/"]
        .iter()
        .any(|start| path.starts_with(start))
        || fleet_protocol::ui::is_page(path)
}

/// Whether a caller with these `rights` may call `method`.
fn may(identity: &PeerIdentity, rights: &Rights, method: Method) -> Result<(), Error> {
    let (action, role) = (method.rules().action, &rights.role);
    if rights.allow(method.rules()) {
        let refusal = || rights.scope.refusal(format_args!("{action} affects the whole site, so it"));
        return if rights.reach(method.rules()) { Ok(()) } else { Err(refusal()) };
    }
    let message = format!("{identity} has the role {role}, which does not include {action}");
    Err(Error::new(ErrorKind::PermissionDenied, message)
        .with_next_step("`fleetctl role list` shows which role includes it."))
}

fn denied(path: &str, identity: &PeerIdentity) -> Error {
    Error::new(ErrorKind::PermissionDenied, format!("{identity} may not call {path}"))
}

/// Whether nodes may call `method` of `service`. `None` is a method that only newer nodes know. Its service then responds that
/// it is unimplemented, so that the caller can adapt. Only unknown methods for operators are refused here.
fn is_open_to_nodes(method: Option<Method>, service: &str) -> bool {
    match method {
        Some(method) => method.rules().by_nodes,
        None => ![fleet_rpc::SERVICE_NAME, catalog_rpc::SERVICE_NAME].contains(&service),
    }
}

/// Puts the check before the services of `protocol`.
#[derive(Clone)]
pub struct AccessLayer {
    protocol: Protocol,
    /// Shared, because the server clones this layer for each call.
    keys: Option<Arc<KeyVerifier>>,
    audit: Option<Arc<dyn AuditLog>>,
}

impl AccessLayer {
    /// The check for calls over `protocol`. `keys` verifies API keys; without it, the identity of the caller is already complete.
    pub fn new(protocol: Protocol, keys: Option<KeyVerifier>) -> Self {
        Self { protocol, keys: keys.map(Arc::new), audit: None }
    }

    /// The same, with notes about changes in `audit`.
    #[must_use]
    pub fn with_audit(self, audit: Option<Arc<dyn AuditLog>>) -> Self {
        Self { audit, ..self }
    }

    /// The caller of `request`, if it may make it.
    fn caller(&self, request: &Request<Body>, method: Option<Method>) -> Result<PeerIdentity, Error> {
        let (extensions, path) = (request.extensions(), request.uri().path());
        let remote = extensions.get::<Remote>().map(|remote| &remote.identity);
        let known = remote.or_else(|| extensions.get()).unwrap_or(&PeerIdentity::Anonymous);
        let caller =
            self.keys.as_ref().map_or_else(|| Ok(known.clone()), |keys| keys.caller(known, request.headers()))?;
        let checked = check(self.protocol, path, &caller);
        if let (Protocol::Client, Some(log), Some(method)) = (self.protocol, &self.audit, method) {
            if let Err(refusal) = &checked {
                audit::refused(log, method, &caller, &origin_of(extensions), refusal);
            }
            if let PeerIdentity::Key(holder) = &caller
                && !holder.is_user
            {
                log.key_used(&holder.key.grant.serial);
            }
        }
        checked?;
        let is_proven = method.is_some_and(|method| method.rules().is_proven);
        if self.protocol == Protocol::Peer
            && is_proven
            && let Some(keys) = &self.keys
        {
            let client = keys.client(key_in(request.headers()))?;
            return check(Protocol::Client, path, &client).map(|()| client);
        }
        Ok(caller)
    }
}

fn origin_of(extensions: &tonic::Extensions) -> Origin {
    extensions.get::<Remote>().map_or_else(|| Origin::of_request(extensions), |remote| remote.origin.clone())
}

impl<S> Layer<S> for AccessLayer {
    type Service = Guarded<S>;

    fn layer(&self, inner: S) -> Guarded<S> {
        Guarded { rules: self.clone(), inner }
    }
}

/// Services behind the check.
#[derive(Clone)]
pub struct Guarded<S> {
    rules: AccessLayer,
    inner: S,
}

/// The response of a guarded service with the error `E`.
type Answer<E> = Result<Response<Body>, E>;

impl<S> Service<Request<Body>> for Guarded<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send,
    S::Error: Send,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = Either<Ready<Answer<S::Error>>, Either<S::Future, BoxFuture<'static, Answer<S::Error>>>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    /// Adds the caller and the [`Method`] to the request's extensions, for the services.
    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let method = Method::of_path(request.uri().path());
        let caller = match self.rules.caller(&request, method) {
            Ok(caller) => caller,
            Err(refusal) => return Either::Left(ready(Ok(status_of(&refusal).into_http()))),
        };
        let extensions = request.extensions();
        if let Some(remote) = extensions.get::<Remote>() {
            remote.latest_key.note(&caller);
        }
        let origin = origin_of(extensions);
        let audited = method.filter(|method| self.rules.protocol == Protocol::Client && method.rules().is_mutating);
        let noted = audited.zip(self.rules.audit.clone());
        let noted = noted.map(|(method, log)| audit::Call::new(log, method, &caller, &origin));
        request.extensions_mut().insert(caller);
        request.extensions_mut().insert(origin);
        if let Some(method) = method {
            request.extensions_mut().insert(method);
        }
        match noted {
            None => Either::Right(Either::Left(self.inner.call(request))),
            Some(call) => {
                // The service that is ready takes the call; its copy takes the next one.
                let copy = self.inner.clone();
                let inner = std::mem::replace(&mut self.inner, copy);
                Either::Right(Either::Right(audit::noted(call, inner, request).boxed()))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::{Digest, NodeId, SiteName, Timestamp};
    use fleet_protocol::api_key::{Allowed, ApiKey, Grant};
    use fleet_protocol::roles::Role;
    use uuid::Uuid;

    use super::*;
    use crate::caller::KeyHolder;

    #[test]
    fn who_may_call_what() {
        let node = NodeId::generate();
        let identities = [
            PeerIdentity::Node(node),
            PeerIdentity::OtherSite(node, SiteName::default()),
            PeerIdentity::ExpiredNode(node),
            PeerIdentity::Admin(Uuid::now_v7()),
            PeerIdentity::Development,
            PeerIdentity::Anonymous,
        ];
        let denied = Some(ErrorKind::PermissionDenied);
        let unknown = Some(ErrorKind::Unauthenticated);
        for (protocol, path, expected) in [
            (Protocol::Client, "/fleet.v1.Admission/Join", [None; 6]),
            (Protocol::Client, "/fleet.v1.Fleet/Submit", [denied, denied, denied, None, None, unknown]),
            (Protocol::Client, "/fleet.v1.Fleet/GetStatus", [denied, denied, denied, None, None, unknown]),
            (Protocol::Client, "/fleet.v1.Admission", [denied, denied, denied, None, None, unknown]),
            (Protocol::Client, "", [denied, denied, denied, None, None, unknown]),
            (Protocol::Peer, "/fleet.peer.v1.Peer/Group", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Peer/Heartbeats", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Peer/GetKeyring", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Peer/RenewCertificate", [None, denied, None, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Peer/RenewCertificateFor", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Sites/Link", [None, None, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Sites/Relay", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Sites/Deliver", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.peer.v1.Sites/GetKnownSites", [None, denied, denied, denied, denied, denied]),
            (Protocol::Client, "/fleet.peer.v1.Sites/Link", [denied, denied, denied, None, None, unknown]),
            (Protocol::Peer, "/fleet.v1.Fleet/RenewCertificate", [denied; 6]),
            (Protocol::Peer, "/fleet.v1.Fleet/Submit", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.v1.Fleet/CreateToken", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.v1.Fleet/RecoverSite", [denied; 6]),
            (Protocol::Client, "/fleet.v1.Fleet/RemoveSite", [denied, denied, denied, None, None, unknown]),
            (Protocol::Peer, "/fleet.v1.Fleet/RemoveSite", [denied; 6]),
            (Protocol::Peer, "/fleet.v1.Fleet/ListNodes", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.v1.Fleet/ListSites", [denied; 6]),
            (Protocol::Client, "/fleet.v1.Catalog/Deploy", [denied, denied, denied, None, None, unknown]),
            (Protocol::Peer, "/fleet.v1.Catalog/Deploy", [denied; 6]),
            (Protocol::Peer, "/fleet.peer.v1.CatalogSync/Ask", [None, denied, denied, denied, denied, denied]),
            (Protocol::Peer, "/fleet.v1.Admission/Join", [None, None, denied, denied, denied, denied]),
            (Protocol::Actors, "/fleet.peer.v1.Peer/Group", [denied; 6]),
            (Protocol::Http, "/events", [denied, denied, denied, None, None, unknown]),
            (Protocol::Http, "/hooks/orders", [denied, denied, denied, None, None, unknown]),
        ] {
            for (identity, expected) in identities.iter().zip(expected) {
                let refusal = check(protocol, path, identity).err().map(|error| error.kind);
                assert_eq!(refusal, expected, "{identity} {path}");
            }
        }
    }

    /// The holder of a key with `role`.
    fn holder(role: Role) -> PeerIdentity {
        let rights = Rights { role: role.as_str().to_owned(), ..Rights::default() };
        let times = (Timestamp(0), Timestamp(9));
        let grant =
            Grant::new(Digest::of(b"root"), "01".to_owned(), "ci".to_owned(), Allowed::Rights(rights.clone()), times);
        let key = ApiKey::issue(
            grant,
            &rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).expect("a pair").serialize_der(),
        )
        .expect("a key");
        PeerIdentity::Key(Arc::new(KeyHolder { key, rights, is_user: false, signer: fleet_protocol::Signer::Root }))
    }

    #[test]
    fn keys_may_call_exactly_the_methods_of_their_role() {
        for role in Role::ALL {
            let identity = holder(role);
            for method in Method::ALL {
                let expected = role.allows(method.rules());
                assert_eq!(check(Protocol::Client, method.path(), &identity).is_ok(), expected, "{role:?} {method:?}");
                assert!(check(Protocol::Peer, method.path(), &identity).is_err(), "{method:?}");
            }
            assert!(check_http("/api/v1/jobs", true, &identity).is_ok());
            for (path, reads, method) in [
                ("/events", false, Method::FleetPublishEvent),
                ("/events", true, Method::FleetListEvents),
                ("/hooks/orders", true, Method::FleetFireTrigger),
            ] {
                let is_allowed = check_http(path, reads, &identity).is_ok();
                assert_eq!(is_allowed, role.allows(method.rules()), "{role:?} {path} {reads}");
            }
        }
    }
}
