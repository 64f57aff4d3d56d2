//! The parts of the process, which outlive a restart of the node.

use std::sync::{Arc, OnceLock};

use fleet_core::{Error, ErrorKind};
use fleet_logs::Logs;
use fleet_maintenance::Program;
use metrics_exporter_prometheus::PrometheusHandle;
use tokio::sync::watch;

use super::signals::StopRequests;
use crate::config::{Configuration, Settings};

/// The parts. Cheap to clone.
#[derive(Clone)]
pub struct Process {
    /// The settings as they were last loaded. Parts that support a reload read them here.
    pub(crate) settings: watch::Sender<Settings>,
    /// The files and flags from which the settings come.
    pub(crate) configuration: Arc<Configuration>,
    /// The metrics of this node.
    pub(crate) metrics: PrometheusHandle,
    /// The outputs of the log.
    pub(crate) logs: Logs,
    /// The program file, which a requested restart executes again.
    pub(crate) program: Program,
    /// The signals to stop.
    pub(crate) stop_requests: StopRequests,
    client: Arc<OnceLock<reqwest::Client>>,
}

impl Process {
    /// A process that has started with `settings`.
    pub fn new(
        settings: Settings,
        configuration: Configuration,
        metrics: PrometheusHandle,
        logs: Logs,
        stop_requests: StopRequests,
    ) -> Self {
        Self {
            settings: watch::Sender::new(settings),
            configuration: Arc::new(configuration),
            metrics,
            logs,
            program: Program::current(),
            stop_requests,
            client: Arc::default(),
        }
    }

    /// The client for the node's own HTTP requests. It reads the trust store, so it is created on first use.
    pub(crate) fn http_client(&self) -> Result<reqwest::Client, Error> {
        if let Some(client) = self.client.get() {
            return Ok(client.clone());
        }
        let settings = self.settings.borrow().clone();
        let client = fleet_effects::node_client(settings.tls.clone(), crate::daemon::start::parts::proxies(&settings))
            .map_err(|source| Error::new(ErrorKind::InvalidInput, "set up the HTTP client").with_source(source))?;
        Ok(self.client.get_or_init(|| client).clone())
    }
}
