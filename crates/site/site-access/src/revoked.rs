//! The revoked certificates in the site's state, by holder and by serial number.

use fleet_core::Error;
use fleet_model::members::record::{NodeRecord, NodeStanding, TrustKind};
use fleet_protocol::Subject;
use fleet_protocol::revocation::Revocation;
use fleet_store::StateReader;

use crate::keeper::rows_of;

/// All revocations. `nodes` are those of the same state.
///
/// # Errors
/// If the store failed.
pub fn read(state: &StateReader, nodes: &[NodeRecord]) -> Result<Vec<Revocation>, Error> {
    let removed = nodes.iter().filter(|node| node.standing == NodeStanding::Removed);
    let holders = removed.map(|node| Revocation::Subject(Subject::Node(node.id)));
    let serials = rows_of(state, TrustKind::Revoked)?.into_iter().map(|(serial, _)| Revocation::Serial(serial));
    Ok(holders.chain(serials).collect())
}
