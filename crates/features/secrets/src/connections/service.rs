//! The methods for connections and connectors. The leader handles all of them.

use std::sync::Arc;

use fleet_gateway::Gateway;
use fleet_gateway::route::at_leader;
use fleet_protocol::pb::v1::connections_rpc;

use super::ConnectionKeeper;

#[rustfmt::skip]
pub(crate) fn install(gateway: &mut Gateway, connections: ConnectionKeeper) {
    gateway
        .feature(Arc::new(connections))
        .add(at_leader(connections_rpc::PUT_CONNECTION, ConnectionKeeper::put)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::LIST_CONNECTIONS, ConnectionKeeper::list)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::DELETE_CONNECTION, ConnectionKeeper::delete)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::BEGIN_SIGN_IN, ConnectionKeeper::begin)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::FINISH_SIGN_IN, ConnectionKeeper::finish)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::DEPLOY_CONNECTOR, ConnectionKeeper::deploy)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::LIST_CONNECTORS, ConnectionKeeper::deployed)
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(connections_rpc::DELETE_CONNECTOR, ConnectionKeeper::withdraw)
            .within_namespaces(|request| &mut request.within));
}
