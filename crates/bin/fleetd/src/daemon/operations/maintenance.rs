//! Connects `fleet-maintenance` to the node.

use std::sync::Arc;

use fleet_core::Error;
use fleet_maintenance::{MaintenanceService, restart_on_request, watch_pause};
use fleet_protocol::pb::v1::maintenance_server::MaintenanceServer;

use super::{Around, Operations, Parts};

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) -> Result<(), Error> {
    let (site, program) = (&parts.site, &around.process.program);
    let health = Arc::new(parts.standing.clone());
    let services = Arc::clone(&parts.local_services);
    let leaving = Arc::new(move |node| services.departure(node).map(|replicas| (replicas.leaving, replicas.staying)));
    let service = MaintenanceService::new(site.clone(), parts.node.clone(), health, program.clone(), leaving);
    operations.services.add_service(MaintenanceServer::new(service));
    operations.tasks.spawn(watch_pause(site.clone()));
    operations.tasks.spawn(restart_on_request(site.clone(), program.clone(), parts.restart.clone()));
    Ok(())
}
