//! The calls that the HTTP API and jobs make in this process. They pass the same checks as calls over gRPC.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind};
use fleet_operations::{Caller, Calls, Transport};
use fleet_protocol::methods::Method;
use fleet_trust::access::{self, AccessLayer, Protocol};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::{self, AuditLog};
use fleet_trust::caller::{Origin, PeerIdentity};
use tonic::body::Body;
use tonic::codegen::http::{Extensions, Request};
use tower::{Layer, ServiceExt};

/// Creates the calls to `methods` for the sender of a request.
pub(crate) fn caller(methods: Transport, keys: KeyVerifier, audit: Arc<dyn AuditLog>) -> Caller {
    let services = AccessLayer::new(Protocol::Client, None).with_audit(Some(Arc::clone(&audit))).layer(methods);
    let keys = Arc::new(keys);

    Arc::new(move |extensions: &Extensions| {
        let identity = PeerIdentity::of_request(extensions);
        let origin = Origin::of_request(extensions);
        let scope = identity.scope().cloned().unwrap_or_default();

        // A stream must not keep the store open.
        let keys = Arc::downgrade(&keys);
        let caller = identity.clone();
        let check = move |method: Method| {
            let keys = keys.upgrade().ok_or_else(|| Error::new(ErrorKind::Unavailable, "this node is stopping"))?;
            check_access(&keys, &caller, method)
        };

        let audit = Arc::clone(&audit);
        let refused = identity.clone();
        let source = origin.clone();
        let note = move |method: Method, refusal: &Error| audit::refused(&audit, method, &refused, &source, refusal);

        let with_identity = move |mut request: Request<Body>| {
            request.extensions_mut().insert(identity.clone());
            request.extensions_mut().insert(origin.clone());
            request
        };
        let transport = Transport::new(services.clone().map_request(with_identity));
        Calls::new(transport, check).with_scope(scope).with_refusals(note)
    })
}

/// Checks that `caller` may still call `method`.
fn check_access(keys: &KeyVerifier, caller: &PeerIdentity, method: Method) -> Result<(), Error> {
    if let PeerIdentity::Key(holder) = caller {
        keys.confirm(holder)?;
    }

    access::check(Protocol::Client, method.path(), caller).map_err(|error| match error.kind {
        ErrorKind::Unauthenticated => Error::new(error.kind, "a valid API key is required")
            .with_next_step("Send it as `Authorization: Bearer KEY` or `X-API-Key: KEY`, or sign in at `/auth/login`."),
        _ => error,
    })
}
