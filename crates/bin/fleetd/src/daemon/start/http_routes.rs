//! Puts the HTTP routes of a node together, with their limits and their entries in the audit log.

use std::sync::Arc;
use std::time::Instant;

use axum::extract::Request;
use axum::middleware::Next;
use axum::{Router, middleware};
use fleet_core::{Error, ErrorKind};
use fleet_http_server::EventDoor;
use fleet_http_server::events::Publisher;
use fleet_http_server::feed::Feed;
use fleet_http_server::rate::Rates;
use fleet_operations::Caller;
use fleet_protocol::methods::Method;
use fleet_triggers::Webhooks;
use fleet_triggers::forms::Forms;
use fleet_trust::audit;
use fleet_trust::audit::AuditLog;
use fleet_trust::caller::{Origin, PeerIdentity};

/// Requests per minute and address from callers without a credential. They can only sign in and use public forms.
const STRANGERS_PER_MINUTE: u32 = 100;

/// What the routes pass their requests to.
pub(super) struct HttpHandlers {
    /// Makes the calls of the sender of a request.
    pub(super) caller: Caller,
    /// The changes of the site, for live clients.
    pub(super) feed: Feed,
    pub(super) webhooks: Arc<Webhooks>,
    pub(super) forms: Arc<Forms>,
    /// Receives notes about changes by clients.
    pub(super) audit: Arc<dyn AuditLog>,
}

/// The HTTP API with the `pages` of the web UI. Requests must have the identity of their sender as an extension.
pub(super) fn api(handlers: &HttpHandlers, pages: Router, per_minute: Arc<dyn Fn() -> u32 + Send + Sync>) -> Router {
    let forms = Arc::clone(&handlers.forms);
    let pages = pages.merge(counted(fleet_ui::form_routes(forms), Method::FleetFireTrigger, &handlers.audit));
    limited(fleet_rest::routes(Arc::clone(&handlers.caller), handlers.feed.clone(), pages), per_minute)
}

/// All routes for operators' programs. To add one that is no part of the `api`, add its router to this list.
pub(super) fn all(handlers: &HttpHandlers, api: Router, events: Arc<dyn EventDoor>) -> Router {
    let (hooks, audit) = (Arc::clone(&handlers.webhooks), &handlers.audit);
    let events = counted(named(fleet_http_server::events::routes(events)), Method::FleetPublishEvent, audit);
    let hooks = counted(fleet_http_server::hooks::routes(hooks), Method::FleetFireTrigger, audit);
    fleet_http_server::service([api, events, hooks])
}

/// `routes` whose requests have the name of their sender.
fn named(routes: Router) -> Router {
    routes.layer(middleware::from_fn(|mut request: Request, next: Next| {
        let sender = Publisher(PeerIdentity::of_request(request.extensions()).to_string());
        request.extensions_mut().insert(sender);
        next.run(request)
    }))
}

/// `routes` whose requests are noted like calls of `method`, if they change something.
fn counted(routes: Router, method: Method, audit: &Arc<dyn AuditLog>) -> Router {
    let audit = Arc::clone(audit);
    routes.layer(middleware::from_fn(move |request: Request, next: Next| {
        let caller = PeerIdentity::of_request(request.extensions());
        let origin = Origin::of_request(request.extensions());
        let is_noted = fleet_trust::access::is_webhook(request.uri().path()) || !request.method().is_safe();
        let call = is_noted.then(|| audit::Call::new(Arc::clone(&audit), method, &caller, &origin));
        async move {
            let response = next.run(request).await;
            if let Some(call) = call {
                let status = response.status();
                call.end(if status.is_success() || status.is_redirection() { audit::OK } else { status.as_str() })
                    .await;
            }
            response
        }
    }))
}

/// `routes` with a limit of requests for each caller: `per_minute` with a credential.
fn limited(routes: Router, per_minute: Arc<dyn Fn() -> u32 + Send + Sync>) -> Router {
    let rates = Arc::new(Rates::default());
    routes.layer(middleware::from_fn(move |request: Request, next: Next| {
        let origin = Origin::of_request(request.extensions()).address;
        let (caller, limit) = match PeerIdentity::of_request(request.extensions()) {
            PeerIdentity::Anonymous => (format!("{origin:?}"), STRANGERS_PER_MINUTE),
            PeerIdentity::Key(holder) => (holder.key.grant.serial.clone(), per_minute()),
            known => (known.to_string(), per_minute()),
        };
        let taken = rates.take(&caller, limit, Instant::now());
        async move {
            let mut response = if taken.is_allowed {
                next.run(request).await
            } else {
                let message = format!("more than {limit} requests per minute");
                let error = Error::new(ErrorKind::ResourceExhausted, message).with_retry_after(taken.next_after);
                fleet_http_server::problem(
                    &error.with_next_step("Send fewer requests, or follow changes with `/api/v1/live`."),
                )
            };
            let numbers = [
                ("x-ratelimit-limit", u64::from(limit)),
                ("x-ratelimit-remaining", u64::from(taken.remaining)),
                ("x-ratelimit-reset", taken.full_after.as_secs_f64().ceil() as u64),
            ];
            for (name, number) in numbers {
                response.headers_mut().insert(name, number.into());
            }
            response
        }
    }))
}
