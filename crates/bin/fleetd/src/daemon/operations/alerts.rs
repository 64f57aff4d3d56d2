//! Connects `fleet-alerts` to the node.

use std::sync::{Arc, OnceLock};

use fleet_alerts::delivery::{Network, TlsSettings};
use fleet_alerts::{Alerting, Host};
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_http_server::FactsSource;
use fleet_membership::Membership;

use super::{Around, Operations, Parts};
use crate::daemon::health::process_status::ProcessStatus;
use crate::daemon::start::process::Process;

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) -> Arc<Alerting> {
    let mut settings = around.process.settings.subscribe();
    let (process, standing) = (around.process.clone(), parts.standing.clone());
    let host = Box::new(ThisNode { process, standing, membership: parts.membership.clone(), tls: OnceLock::new() });
    let alerting =
        Alerting::new(parts.site.clone(), parts.node.clone(), host, settings.borrow_and_update().alerts.clone());
    operations.services.add_service(fleet_alerts::service(Arc::clone(&alerting)));
    operations.tasks.spawn(Arc::clone(&alerting).run());
    let configured = Arc::clone(&alerting);
    operations.tasks.spawn(async move {
        while settings.changed().await.is_ok() {
            configured.configure(&settings.borrow_and_update().alerts);
        }
    });
    alerting
}

struct ThisNode {
    process: Process,
    standing: ProcessStatus,
    membership: Membership,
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
