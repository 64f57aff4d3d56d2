//! Connects `fleet-logs` to the node.

use fleet_core::Error;
use fleet_logs::export::Origin;
use fleet_logs::{LogsService, traces};

use super::{Around, Operations, Parts};

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) -> Result<(), Error> {
    let (logs, node) = (around.process.logs.clone(), parts.identity.name.clone());
    logs.identify(Origin {
        node: node.clone(),
        site: parts.site.name().to_owned(),
        service: around.settings.log.service.clone(),
    });
    operations.services.add_service(LogsService::server(parts.site.clone(), node, logs.clone()));
    operations.tasks.spawn(traces::run(parts.site.clone(), logs));
    Ok(())
}
