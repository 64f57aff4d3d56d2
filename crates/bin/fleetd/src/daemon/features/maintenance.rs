//! Connects `fleet-maintenance` to the node.

use std::sync::Arc;

use fleet_core::{Error, NodeId};
use fleet_gateway::Gateway;
use fleet_maintenance::{MaintenanceService, Replicas, restart_on_request};

use super::{Parts, RunInputs};

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    let site = &parts.site;
    let program = &inputs.process.program;
    let health = Arc::new(parts.standing.clone());
    let replicas = Arc::new(LocalReplicas(Arc::clone(&parts.local_services)));
    let service = MaintenanceService::new(site.clone(), parts.node.clone(), health, program.clone(), replicas);
    fleet_maintenance::install(gateway, service);
    gateway.spawn(restart_on_request(site.clone(), program.clone(), parts.restart.clone()));
}

struct LocalReplicas(Arc<fleet_services::Local>);

impl Replicas for LocalReplicas {
    fn leaving(&self, node: NodeId) -> Result<(u32, Vec<String>), Error> {
        self.0.departure(node).map(|replicas| (replicas.leaving, replicas.staying))
    }

    fn replace_host(&self) {
        self.0.replace_host();
    }

    fn is_replacing_host(&self) -> bool {
        self.0.is_replacing_host()
    }
}
