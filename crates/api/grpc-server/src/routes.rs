//! All services of a node, for the listener.

use std::sync::Arc;
use std::time::Instant;

use axum::middleware::{self, Next};
use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::EventDoor;
use fleet_http_server::events::Publisher;
use fleet_http_server::rate::Rates;
use fleet_node::catalog::Catalog;
use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::{SiteTopic, Sites};
use fleet_operations::Calls;
use fleet_operations::Transport;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::peer::catalog_sync_server::CatalogSyncServer;
use fleet_protocol::pb::peer::peer_server::PeerServer;
use fleet_protocol::pb::v1::admission_server::AdmissionServer;
use fleet_protocol::pb::v1::catalog_server::CatalogServer;
use fleet_protocol::pb::v1::fleet_server::FleetServer;
use fleet_protocol::pb::v1::outbox_server::OutboxServer;
use fleet_rest::Caller;
use fleet_site_access::keeper::TrustKeeper;
use fleet_sites::{Home, SitesService};
use fleet_store::record::Keyring;
use fleet_trust::access::{self, AccessLayer, Protocol};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::{self, AuditLog};
use fleet_trust::caller::{Origin, PeerIdentity};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::http::{Extensions, Request};
use tonic::service::Routes;
use tower::{Layer, ServiceExt};

use crate::access::Auditor;
use crate::admission::AdmissionService;
use crate::catalog::CatalogService;
use crate::elsewhere::{ClientCalls, ToMeantSite};
use crate::feed;
use crate::files::LocalFiles;
use crate::fleet::{FleetService, FleetServiceParts};
use crate::functions::BuiltInFunctions;
use crate::hooks::Hooks;
use crate::outbox::OutboxService;
use crate::output::ProcessOutput;
use crate::peer::PeerService;
use crate::scoped::{Scoped, Sources};

/// Requests per minute and address from callers without a credential. They can only sign in.
const STRANGERS_PER_MINUTE: u32 = 100;

/// The parts of the services.
pub struct ServiceParts {
    /// The parts of the service for clients; the other services share them.
    pub fleet: FleetServiceParts,
    /// The key of the site's authority.
    pub trust: TrustKeeper,
    /// The data about this site for other sites.
    pub home: Arc<dyn Home>,
    /// The catalog, with workflows and revocations.
    pub catalog: Catalog,
    /// The current gossip keys.
    pub gossip_keys: watch::Receiver<Keyring>,
    /// Publishes and reads events that are sent over HTTP.
    pub events: Arc<dyn EventDoor>,
    /// Verifies the API keys of callers.
    pub keys: KeyVerifier,
    /// Requests to the HTTP API per minute for each caller with a credential. A reload may change it.
    pub request_rate: Arc<dyn Fn() -> u32 + Send + Sync>,
    /// Whether clients of other sites may make changes here without an API key.
    pub trusts_sites: bool,
    /// The other sites that this one trusts and admits.
    pub site_rules: SiteRules,
    /// Services of other crates. They get the same checks, and calls from other sites.
    pub further: Routes,
    /// Creates the routes of the web UI.
    pub pages: Box<dyn FnOnce(Caller) -> axum::Router + Send>,
}

/// The services by protocol.
pub struct ServiceRoutes {
    /// For clients.
    pub client: Routes,
    /// For operators' programs that use HTTP.
    pub http: axum::Router,
    /// The HTTP API alone. Requests have the identity of their sender as an extension.
    pub api: axum::Router,
    /// For nodes.
    pub peer: Routes,
    /// Receives notes about changes by clients.
    pub audit: Arc<dyn AuditLog>,
    /// For the jobs on this node.
    pub functions: BuiltInFunctions,
}

impl ServiceParts {
    /// Creates the services, and serves clients' calls that arrive over the links to other sites.
    ///
    /// # Errors
    /// If the catalog's service cannot be created.
    pub fn routes(self) -> Result<ServiceRoutes, Error> {
        let Self { fleet: parts, trust, home, catalog, gossip_keys, events, keys, further, pages, .. } = self;
        let audit: Arc<dyn AuditLog> = Arc::new(Auditor::start(parts.site.clone()));
        let (site, node, own_site) = (parts.site.clone(), parts.node.clone(), parts.identity.site.clone());
        let links = parts.other_sites.clone();
        let sites: Arc<dyn Sites> = Arc::new(links.clone());

        let (identity, membership) = (parts.identity.clone(), parts.membership.clone());
        let output = ProcessOutput::new(site.clone(), membership.clone(), parts.logs.clone());
        let files = LocalFiles::new(parts.files.clone());
        let admission = AdmissionService::new(site.clone(), identity, trust.clone(), membership.clone(), parts.root);
        let admission = AdmissionServer::new(admission);
        let outbox = OutboxService::new(site.clone(), node.clone(), parts.interpreter.clone(), Arc::clone(&sites));
        let outbox = OutboxServer::new(outbox).max_encoding_message_size(GRPC_MESSAGE_BYTES_MAX);
        let outbox = ToMeantSite::new(own_site.clone(), Arc::clone(&sites), outbox);
        let (interpreter, reserve_bytes) = (parts.interpreter.clone(), parts.reserve_bytes);
        let service = FleetService::new(parts, trust.clone());
        let feed = feed::start(&site, service.clone(), membership.view());
        let catalog =
            CatalogService::new(catalog, site.clone(), membership, interpreter, reserve_bytes, service.clone())?;
        let catalog_sync = CatalogSyncServer::new(catalog.clone()).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let catalog = CatalogServer::new(catalog).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let hooks = Arc::new(Hooks::new(site.clone(), node.clone(), reserve_bytes));
        let peer = PeerServer::new(PeerService::new(site.clone(), node, gossip_keys, trust, output, files))
            .messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let fleet = FleetServer::new(service.clone()).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let verifier = keys.clone();
        let verify = Box::new(move |key: Option<&str>| verifier.client(key));
        let further = ToMeantSite::new(own_site.clone(), Arc::clone(&sites), further.prepare());
        let fleet = ToMeantSite::new(own_site.clone(), sites, fleet);
        let sources = Arc::new(Sources { site: own_site, service, fleet: Transport::new(fleet.clone()) });
        let (fleet, outbox) = (Scoped(Arc::clone(&sources), fleet), Scoped(Arc::clone(&sources), outbox));
        let common = with_fallback(Routes::new(fleet), Scoped(Arc::clone(&sources), further));
        let remote =
            ClientCalls::new(common.clone(), verify, Arc::clone(&audit)).trusting(self.trusts_sites, self.site_rules);
        links.serve(SiteTopic::Client, Arc::new(remote));
        let common = common.add_service(outbox).add_service(admission);
        let client = common.clone().add_service(Scoped(sources, catalog)).prepare();
        let caller: Caller = Arc::new(calls(client.clone(), keys.clone(), Arc::clone(&audit)));
        let functions = BuiltInFunctions { site, keys, caller: Arc::clone(&caller) };
        let api = limited(fleet_rest::routes(Arc::clone(&caller), feed, pages(caller)), self.request_rate);
        // To add an HTTP route for operators that is no part of the API, add its router to this list.
        let events = counted(named(fleet_http_server::events::routes(events)), Method::FleetPublishEvent, &audit);
        let hooks = counted(fleet_http_server::hooks::routes(hooks), Method::FleetFireTrigger, &audit);
        let http = fleet_http_server::service([api.clone(), events, hooks]);
        let sites = SitesService::new(links, home).server();
        let peer = common.add_service(peer).add_service(catalog_sync).add_service(sites);
        Ok(ServiceRoutes { client, http, api, peer, audit, functions })
    }
}

/// `routes` that pass calls of all other services to `fallback`.
fn with_fallback(routes: Routes, fallback: Scoped<ToMeantSite<Routes>>) -> Routes {
    let fallback = fallback.map_request(|request: axum::extract::Request| request.map(Body::new));
    Routes::from(routes.into_axum_router().fallback_service(fallback))
}

/// `routes` whose requests have the name of their sender.
fn named(routes: axum::Router) -> axum::Router {
    routes.layer(middleware::from_fn(|mut request: axum::extract::Request, next: Next| {
        let sender = Publisher(PeerIdentity::of_request(request.extensions()).to_string());
        request.extensions_mut().insert(sender);
        next.run(request)
    }))
}

/// `routes` whose requests are noted like calls of `method`, if they change something.
fn counted(routes: axum::Router, method: Method, audit: &Arc<dyn AuditLog>) -> axum::Router {
    let audit = Arc::clone(audit);
    routes.layer(middleware::from_fn(move |request: axum::extract::Request, next: Next| {
        let caller = PeerIdentity::of_request(request.extensions());
        let origin = Origin::of_request(request.extensions());
        let is_noted = method == Method::FleetFireTrigger || !request.method().is_safe();
        let call = is_noted.then(|| audit::Call::new(Arc::clone(&audit), method, &caller, &origin));
        async move {
            let response = next.run(request).await;
            if let Some(call) = call {
                let status = response.status();
                call.end(if status.is_success() { audit::OK } else { status.as_str() }).await;
            }
            response
        }
    }))
}

/// `routes` with a limit of requests for each caller: `per_minute` with a credential.
fn limited(routes: axum::Router, per_minute: Arc<dyn Fn() -> u32 + Send + Sync>) -> axum::Router {
    let rates = Arc::new(Rates::default());
    routes.layer(middleware::from_fn(move |request: axum::extract::Request, next: Next| {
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

/// Creates the calls of the sender of an HTTP request to `routes`. They pass the same access check as gRPC calls.
fn calls(
    routes: Routes,
    keys: KeyVerifier,
    audit: Arc<dyn AuditLog>,
) -> impl Fn(&Extensions) -> Calls + Send + Sync + 'static {
    let services = AccessLayer::new(Protocol::Client, None).with_audit(Some(Arc::clone(&audit))).layer(routes);
    let keys = Arc::new(keys);
    move |extensions| {
        let identity = PeerIdentity::of_request(extensions);
        let origin = Origin::of_request(extensions);
        let (caller, keys, scope) =
            (identity.clone(), Arc::downgrade(&keys), identity.scope().cloned().unwrap_or_default());
        let (audit, refused, source) = (Arc::clone(&audit), identity.clone(), origin.clone());
        let note = move |method: Method, refusal: &Error| audit::refused(&audit, method, &refused, &source, refusal);
        let with_identity = move |mut request: Request<Body>| {
            request.extensions_mut().insert(identity.clone());
            request.extensions_mut().insert(origin.clone());
            request
        };
        let check = move |method: Method| {
            // A stream must not keep the store open.
            let keys = keys.upgrade().ok_or_else(|| Error::new(ErrorKind::Unavailable, "this node is stopping"))?;
            if let PeerIdentity::Key(holder) = &caller {
                keys.confirm(holder)?;
            }
            let checked = access::check(Protocol::Client, method.path(), &caller);
            checked.map_err(|error| match error.kind {
                ErrorKind::Unauthenticated => Error::new(error.kind, "a valid API key is required").with_next_step(
                    "Send it as `Authorization: Bearer KEY` or `X-API-Key: KEY`, or sign in at `/auth/login`.",
                ),
                _ => error,
            })
        };
        Calls::new(Transport::new(services.clone().map_request(with_identity)), check)
            .with_scope(scope)
            .with_refusals(note)
    }
}
