//! All services of a node, for the listener.

use std::sync::Arc;

use fleet_accounts::Auditor;
use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use fleet_core::limits::PEER_MESSAGE_BYTES_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::feed::Feed;
use fleet_node::catalog::Catalog;
use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::{SiteTopic, Sites};
use fleet_operations::{Caller, Calls, Transport};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::peer::catalog_sync_server::CatalogSyncServer;
use fleet_protocol::pb::peer::peer_server::PeerServer;
use fleet_protocol::pb::v1::admission_server::AdmissionServer;
use fleet_protocol::pb::v1::catalog_server::CatalogServer;
use fleet_protocol::pb::v1::fleet_server::FleetServer;
use fleet_protocol::pb::v1::outbox_server::OutboxServer;
use fleet_site_access::keeper::TrustKeeper;
use fleet_sites::{Home, SitesService};
use fleet_store::record::Keyring;
use fleet_triggers::forms::Forms;
use fleet_triggers::{Hooks, Webhooks};
use fleet_trust::access::{self, AccessLayer, Protocol};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::{self, AuditLog};
use fleet_trust::caller::{Origin, PeerIdentity};
use tokio::sync::watch;
use tonic::body::Body;
use tonic::codegen::http::{Extensions, Request};
use tonic::service::Routes;
use tower::{Layer, ServiceExt};

use crate::admission::AdmissionService;
use crate::catalog::CatalogService;
use crate::elsewhere::{ClientCalls, ToMeantSite};
use crate::feed;
use crate::files::{Files, LocalFiles, ReplicatedUploads, VoterReplicas};
use crate::fleet::{FleetService, FleetServiceParts};
use crate::functions::BuiltInFunctions;
use crate::outbox::OutboxService;
use crate::output::ProcessOutput;
use crate::peer::PeerService;
use crate::scoped::{Scoped, Sources};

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
    /// Verifies the API keys of callers.
    pub keys: KeyVerifier,
    /// Whether clients of other sites may make changes here without an API key.
    pub trusts_sites: bool,
    /// The other sites that this one trusts and admits.
    pub site_rules: SiteRules,
    /// Services of other crates. They get the same checks, and calls from other sites.
    pub further: Routes,
    /// The address of the web UI, for links in messages.
    pub ui_address: Option<String>,
}

/// The services by protocol.
pub struct ServiceRoutes {
    /// For clients.
    pub client: Routes,
    /// The same services for the senders of HTTP requests.
    pub caller: Caller,
    /// The changes of the site, for live clients.
    pub feed: Feed,
    /// Handles calls of webhooks.
    pub webhooks: Arc<Webhooks>,
    /// Handles requests to public forms.
    pub forms: Arc<Forms>,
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
        let Self { fleet: parts, trust, home, catalog, gossip_keys, keys, further, .. } = self;
        let audit: Arc<dyn AuditLog> = Arc::new(Auditor::start(parts.site.clone()));
        let (site, node, own_site) = (parts.site.clone(), parts.node.clone(), parts.identity.site.clone());
        let links = parts.other_sites.clone();
        let sites: Arc<dyn Sites> = Arc::new(links.clone());

        let (identity, membership) = (parts.identity.clone(), parts.membership.clone());
        let output = ProcessOutput::new(site.clone(), membership.clone(), parts.logs.clone());
        let files = LocalFiles::new(parts.files.clone());
        let site_files = Files::new(site.clone(), membership.clone(), files.clone());
        let uploads = ReplicatedUploads { files: parts.files.clone(), voters: VoterReplicas(site.clone()) };
        let admission = AdmissionService::new(site.clone(), identity, trust.clone(), membership.clone(), parts.root);
        let admission = AdmissionServer::new(admission);
        let outbox = OutboxService::new(site.clone(), node.clone(), parts.interpreter.clone(), Arc::clone(&sites));
        let outbox = OutboxServer::new(outbox).max_encoding_message_size(GRPC_MESSAGE_BYTES_MAX);
        let outbox = ToMeantSite::new(&self.site_rules, Arc::clone(&sites), outbox);
        let reserve_bytes = parts.reserve_bytes;
        let service = FleetService::new(parts, trust.clone(), keys.clone());
        service.follow_releases();
        let feed = feed::start(&site, service.clone(), membership.view());
        let catalog = CatalogService::new(catalog, site.clone(), membership, reserve_bytes, service.clone());
        let catalog_sync = CatalogSyncServer::new(catalog.clone()).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let catalog = CatalogServer::new(catalog).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let webhooks = Arc::new(Webhooks::new(Hooks::new(site.clone(), node.clone(), reserve_bytes)));
        let forms = Arc::new(Forms::new(Arc::clone(&webhooks), Box::new(uploads)));
        let peer = PeerServer::new(PeerService::new(site.clone(), node, gossip_keys, trust, output, files))
            .messages_up_to(PEER_MESSAGE_BYTES_MAX);
        let fleet = FleetServer::new(service.clone()).messages_up_to(GRPC_MESSAGE_BYTES_MAX);
        let verifier = keys.clone();
        let verify = Box::new(move |key: Option<&str>| verifier.client(key));
        let further = ToMeantSite::new(&self.site_rules, Arc::clone(&sites), further.prepare());
        let fleet = ToMeantSite::new(&self.site_rules, sites, fleet);
        let sources = Arc::new(Sources { site: own_site, service, fleet: Transport::new(fleet.clone()) });
        let (fleet, outbox) = (Scoped(Arc::clone(&sources), fleet), Scoped(Arc::clone(&sources), outbox));
        let common = with_fallback(Routes::new(fleet), Scoped(Arc::clone(&sources), further));
        let state = site.clone();
        let remote = ClientCalls::new(common.clone(), verify, Arc::clone(&audit), Box::new(move || state.reader()))
            .trusting(self.trusts_sites, self.site_rules);
        links.serve(SiteTopic::Client, Arc::new(remote));
        let common = common.add_service(outbox).add_service(admission);
        let client = common.clone().add_service(Scoped(sources, catalog)).prepare();
        let caller: Caller = Arc::new(calls(client.clone(), keys.clone(), Arc::clone(&audit)));
        let functions = BuiltInFunctions {
            site,
            keys,
            caller: Arc::clone(&caller),
            files: site_files,
            ui_address: self.ui_address,
        };
        let sites = SitesService::new(links, home).server();
        let peer = common.add_service(peer).add_service(catalog_sync).add_service(sites);
        Ok(ServiceRoutes { client, caller, feed, webhooks, forms, peer, audit, functions })
    }
}

/// `routes` that pass calls of all other services to `fallback`.
fn with_fallback(routes: Routes, fallback: Scoped<ToMeantSite<Routes>>) -> Routes {
    let fallback = fallback.map_request(|request: axum::extract::Request| request.map(Body::new));
    Routes::from(routes.into_axum_router().fallback_service(fallback))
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
