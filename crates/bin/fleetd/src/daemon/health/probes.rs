//! What probes need besides the HTTP port: measurements of the machine, and the optional second port. Both also work while
//! the node is down.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use fleet_core::{Error, ErrorKind};
use fleet_http_server::{Bounds, Security, Server, ServerFiles, ServerParts};
use fleet_monitor::machine::Machine;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::process_status::ProcessStatus;
use crate::daemon::Process;

/// The time between the first two measurements. The use of processors is their difference.
const FIRST_PAUSE: Duration = Duration::from_millis(200);
const MEASURE_EVERY: Duration = Duration::from_secs(5);

/// The running parts.
pub(crate) struct Probes {
    server: Option<Server>,
    /// It ends when it is dropped.
    _measuring: JoinSet<()>,
}

impl Probes {
    /// # Errors
    /// `Conflict` if the second port is in use.
    pub(crate) async fn start(process: &Process, standing: &ProcessStatus) -> Result<Self, Error> {
        let settings = process.settings.borrow().clone();
        standing.machine().measure(&settings.data_dir, settings.health.thresholds);
        let mut measuring = JoinSet::new();
        measuring.spawn(measure(process.clone(), standing.machine().clone()));
        let Some(address) = settings.health.listen else { return Ok(Self { server: None, _measuring: measuring }) };
        let listener = TcpListener::bind(address).await.map_err(|source| {
            Error::new(ErrorKind::Conflict, format!("listen for health checks on {address}"))
                .with_next_step("Choose another address with --robot-http or `health.listen`.")
                .with_source(source)
        })?;
        let files = settings.http_tls.map(|(certificate, key)| ServerFiles::new(certificate, key));
        let server = Server::start(ServerParts {
            listener,
            facts: Arc::new(standing.clone()),
            metrics: process.metrics.clone(),
            routes: Vec::new(),
            bounds: Bounds::default(),
            security: Security { files, ..Security::default() },
            secure: Router::new(),
        });
        Ok(Self { server: Some(server), _measuring: measuring })
    }

    pub(crate) async fn stop(self) {
        if let Some(server) = self.server {
            server.stop().await;
        }
    }
}

/// Reloaded thresholds apply from the next measurement on.
async fn measure(process: Process, machine: Machine) {
    tokio::time::sleep(FIRST_PAUSE).await;
    loop {
        let (data_dir, thresholds) = {
            let settings = process.settings.borrow();
            (settings.data_dir.clone(), settings.health.thresholds)
        };
        machine.measure(&data_dir, thresholds);
        tokio::time::sleep(MEASURE_EVERY).await;
    }
}
