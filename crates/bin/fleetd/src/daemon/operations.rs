//! The services and tasks that operate a node. Each area has a crate, and a module here that connects it.

pub(crate) mod alerts;
mod backup;
mod credentials;
pub(super) mod diagnostics;
mod graphs;
mod logs;
mod maintenance;
mod monitor;
pub(super) mod secrets;
mod services;
mod state;

use fleet_core::Error;
use tokio::task::JoinSet;
use tonic::service::RoutesBuilder;

use super::Around;
use crate::daemon::start::parts::Parts;

/// The started areas.
#[derive(Default)]
pub(super) struct Operations {
    /// Their gRPC services.
    pub(super) services: RoutesBuilder,
    /// Their tasks. They run beside the requests of clients, and end when this value is dropped.
    pub(super) tasks: JoinSet<()>,
}

/// Starts all areas. A new site has no leader yet.
pub(super) fn start(around: &Around, parts: &Parts) -> Result<Operations, Error> {
    let mut operations = Operations::default();
    let alerting = alerts::start(around, parts, &mut operations);
    backup::start(around, parts, &mut operations)?;
    credentials::start(around, parts, &mut operations);
    diagnostics::start(around, parts, &mut operations)?;
    graphs::start(around, parts, &mut operations);
    logs::start(around, parts, &mut operations)?;
    maintenance::start(around, parts, &mut operations)?;
    monitor::start(around, parts, &mut operations)?;
    secrets::start(around, parts, &mut operations)?;
    services::start(around, parts, alerting, &mut operations)?;
    state::start(around, parts, &mut operations);
    Ok(operations)
}
