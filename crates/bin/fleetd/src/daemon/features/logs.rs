//! Connects `fleet-logs` to the node.

use fleet_gateway::Gateway;
use fleet_logs::export::Origin;

use super::{Parts, RunInputs};

pub(super) fn install(gateway: &mut Gateway, inputs: &RunInputs, parts: &Parts) {
    let logs = inputs.process.logs.clone();
    let node = parts.identity.name.clone();
    logs.identify(Origin {
        node: node.clone(),
        site: parts.site.name().to_owned(),
        service: inputs.settings.log.service.clone(),
    });
    fleet_logs::install(gateway, parts.site.clone(), node, logs);
}
