//! Connects `fleet-alerts` to the node.

use std::sync::{Arc, OnceLock};

use fleet_alerts::delivery::{Network, TlsSettings};
use fleet_alerts::settings::{AlertSettings, Receiver};
use fleet_alerts::{Alerting, Host};
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_gateway::Gateway;
use fleet_http_server::FactsSource;
use fleet_membership::Membership;
use fleet_node::catalog::Catalog;
use serde_json::{Map, Value};

use super::{Parts, RunInputs};
use crate::config::{Settings, read_stored_receiver};
use crate::daemon::health::process_status::ProcessStatus;
use crate::daemon::start::process::Process;

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) -> Arc<Alerting> {
    let mut settings = inputs.process.settings.subscribe();
    let host = Box::new(ThisNode {
        process: inputs.process.clone(),
        standing: parts.standing.clone(),
        membership: parts.membership.clone(),
        catalog: parts.catalog.clone(),
        tls: OnceLock::new(),
    });
    let first = with_link(&settings.borrow_and_update());
    let alerting = Alerting::new(parts.site.clone(), parts.node.clone(), parts.trust.clone(), host, first);
    fleet_alerts::install(gateway, Arc::clone(&alerting));

    let configured = Arc::clone(&alerting);
    gateway.spawn(async move {
        while settings.changed().await.is_ok() {
            let current = with_link(&settings.borrow_and_update());
            configured.configure(&current);
        }
    });
    alerting
}

/// The section `alerts`. Without `alerts.link`, links use the public address. Only a development fleet is known to be
/// visited at the address on which it listens.
pub(crate) fn with_link(settings: &Settings) -> AlertSettings {
    let public = settings.public_url.as_ref().map(ToString::to_string);
    let own = (settings.dev && settings.http_tls.is_none()).then(|| format!("http://{}", settings.http));
    AlertSettings { link: settings.alerts.link.clone().or(public).or(own), ..settings.alerts.clone() }
}

struct ThisNode {
    process: Process,
    standing: ProcessStatus,
    membership: Membership,
    catalog: Catalog,
    /// They need the trust store, so they are created on first use.
    tls: OnceLock<Arc<TlsSettings>>,
}

impl Host for ThisNode {
    fn metrics(&self) -> String {
        fleet_http_server::metrics_text(&self.standing, &self.process.metrics)
    }

    fn is_healthy(&self) -> bool {
        // Memory, disk and processors have rules of their own.
        let facts = self.standing.facts();
        facts.store_open && facts.group_running
    }

    fn is_alive(&self, node: NodeId) -> bool {
        self.membership.current_view().is_active(node)
    }

    fn has_workflow(&self, namespace: &str, name: &str) -> bool {
        !self.catalog.versions(namespace, name).is_empty()
    }

    fn read_receiver(&self, entry: Map<String, Value>) -> Result<Receiver, Vec<String>> {
        read_stored_receiver(entry)
    }
}

impl Network for ThisNode {
    fn http_client(&self) -> Result<reqwest::Client, Error> {
        self.process.http_client()
    }

    fn tls_settings(&self) -> Result<Arc<TlsSettings>, Error> {
        if let Some(settings) = self.tls.get() {
            return Ok(Arc::clone(settings));
        }
        let files = self.process.settings.borrow().tls.clone();
        let settings = fleet_effects::node_tls_settings(files)
            .map_err(|source| Error::new(ErrorKind::InvalidInput, "set up TLS").with_source(source))?;
        Ok(Arc::clone(self.tls.get_or_init(|| Arc::new(settings))))
    }
}
