//! The addresses that a new credential names, so that its client needs no `--endpoint`.

use fleet_core::NodeId;
use fleet_model::members::record::{NodeRecord, NodeStanding};

/// Most addresses in a credential.
const ENDPOINTS_MAX: usize = 5;

/// The addresses of some of `nodes`. That of the node `own`, which issues the credential, is the first.
pub fn for_credential(mut nodes: Vec<NodeRecord>, own: NodeId) -> Vec<String> {
    nodes.retain(|node| node.standing != NodeStanding::Removed);
    nodes.sort_by_key(|node| node.id != own);
    nodes.into_iter().take(ENDPOINTS_MAX).map(|node| node.profile.address).collect()
}
