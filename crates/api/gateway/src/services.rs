//! Turns the registered features into the services of a node: for clients, for nodes, for other sites and for jobs.

use std::sync::Arc;

use fleet_core::Error;
use fleet_node::decisions::site_rules::SiteRules;
use fleet_node::ports::{SiteServer, Sites};
use fleet_operations::{Caller, Transport};
use fleet_trust::api_key::KeyVerifier;
use fleet_trust::audit::AuditLog;
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::service::Routes;
use tower::ServiceExt;

use crate::functions::BuiltInFunctions;
use crate::remote_site::{ClientCalls, SiteRouting};
use crate::router::Router;
use crate::{Gateway, local_calls};

/// What the gateway needs to check callers and to reach other sites.
pub struct Access {
    /// Verifies the API keys of callers.
    pub keys: KeyVerifier,
    /// Receives notes about changes by clients.
    pub audit: Arc<dyn AuditLog>,
    /// The links to other sites.
    pub sites: Arc<dyn Sites>,
    /// The other sites that this one trusts and admits.
    pub site_rules: SiteRules,
    /// Whether clients of other sites may make changes here without an API key.
    pub trusts_sites: bool,
}

/// The services of a node, by the kind of their callers.
pub struct Services {
    /// For clients over gRPC.
    pub client: Routes,
    /// For the senders of HTTP requests.
    pub caller: Caller,
    /// For nodes.
    pub peer: Routes,
    /// For clients of other sites, whose calls arrive over the links.
    pub remote_clients: Arc<dyn SiteServer>,
    /// For the jobs on this node.
    pub functions: BuiltInFunctions,
    /// The tasks of the features. They end when this value is dropped.
    pub tasks: JoinSet<()>,
}

impl Gateway {
    /// Ends the registration, and creates the services.
    ///
    /// # Errors
    /// `Internal` if a method lacks its handler or its check of the scope, or has two handlers.
    pub fn into_services(self, access: Access) -> Result<Services, Error> {
        let Self { site, table, functions, tasks } = self;
        let Access { keys, audit, sites, site_rules, trusts_sites } = access;

        let router = Router::new(table, SiteRouting::new(&site_rules, sites))?;
        let caller = local_calls::caller(router.for_clients(), keys.clone(), Arc::clone(&audit));
        let functions = BuiltInFunctions::new(functions, site.clone(), Arc::clone(&caller));

        let verify = Box::new(move |key: Option<&str>| keys.client(key));
        let remote_clients = ClientCalls::new(router.for_clients(), verify, audit, Box::new(move || site.reader()));
        Ok(Services {
            client: routes(router.for_clients()),
            caller,
            peer: routes(router.for_nodes()),
            remote_clients: Arc::new(remote_clients.trusting(trusts_sites, site_rules)),
            functions,
            tasks,
        })
    }
}

/// `methods` in the form that the listener serves.
fn routes(methods: Transport) -> Routes {
    let methods = methods.map_request(|request: axum::extract::Request| request.map(Body::new));
    Routes::from(axum::Router::new().fallback_service(methods)).prepare()
}
