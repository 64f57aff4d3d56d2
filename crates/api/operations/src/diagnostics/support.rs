//! Checklists and support bundles. Both combine other operations, so each part has the caller's own permissions, and a part
//! that fails does not prevent the others.

mod bundle;
mod checklists;
mod items;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::diagnostics_client::DiagnosticsClient;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use futures_util::{FutureExt, StreamExt, stream};
use serde_json::Value;

pub use self::bundle::{bundle_archive, support_bundle};
pub use self::checklists::checklist;
pub use self::items::CHECKLISTS;
use crate::AnyOperation;
use crate::calls::Calls;
use crate::declaration::Declaration;

/// Nodes that are asked concurrently.
const ASKED_AT_ONCE_MAX: usize = 8;

/// A node of the site, and its diagnostics or the reason why they are missing.
type Diagnosed = (v1::Node, Result<v1::NodeDiagnostics, Error>);

/// All nodes of the site.
async fn diagnose_nodes(calls: &Calls) -> Result<Vec<Diagnosed>, Error> {
    let nodes = calls.fleet(FleetClient::list_nodes, v1::ListNodesRequest {}).await?.nodes;
    let diagnose = |node: v1::Node| async move {
        let id = NodeId::from_slice(&node.node_id).map_or_else(|| node.name.clone(), |id| id.to_string());
        let request = v1::GetNodeDiagnosticsRequest { node: id };
        (node, calls.fleet_once(DiagnosticsClient::get_node_diagnostics, request).await)
    };
    let asked: Vec<_> = nodes.into_iter().map(|node| diagnose(node).boxed()).collect();
    Ok(stream::iter(asked).buffered(ASKED_AT_ONCE_MAX).collect().await)
}

/// `calls` for a part that runs `operation`. A refusal here is not in the audit log, because the caller did not name the part.
fn for_part(calls: &Calls, operation: &Declaration) -> Result<Calls, Error> {
    operation.check(calls)?;
    if calls.site().is_some() && !operation.is_for_sites() {
        let name = operation.name;
        return Err(Error::new(ErrorKind::Unsupported, format!("`{name}` works only at a node of that site")));
    }
    Ok(calls.clone())
}

/// The output of the operation `name`.
async fn read(calls: &Calls, name: &str, input: Value) -> Result<Value, Error> {
    let operation = AnyOperation::named(name)?;
    let Value::Object(input) = input else { return Err(Error::new(ErrorKind::Internal, "input is no object")) };
    operation.call(for_part(calls, operation)?, input).await
}
