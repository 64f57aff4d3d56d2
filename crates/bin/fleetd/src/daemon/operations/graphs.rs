//! Connects `fleet-graphs` and `fleet-schemas` to the node.

use fleet_graphs::Graphs;
use fleet_protocol::pb::v1::graphs_server::GraphsServer;
use fleet_protocol::pb::v1::schemas_server::SchemasServer;
use fleet_schemas::Schemas;

use super::{Around, Operations, Parts};

pub(super) fn start(around: &Around, parts: &Parts, operations: &mut Operations) {
    let graphs = Graphs::new(parts.site.clone(), around.settings.reserve_bytes);
    operations.services.add_service(GraphsServer::new(graphs.clone()));
    operations.services.add_service(SchemasServer::new(Schemas::new(parts.site.clone())));
    operations.tasks.spawn(graphs.run());
}
