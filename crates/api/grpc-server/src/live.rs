//! Live status of other nodes, over actor links. It is only more recent than gossip, and no feature depends on it.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::NodeId;
use fleet_node::actor_mesh::{LinkResponse, Links, Request};
use futures_util::{StreamExt, stream};

/// The deadline for a node. After it, the value from gossip is shown.
const PATIENCE: Duration = Duration::from_millis(300);
/// Nodes that are called concurrently.
const ASKED_AT_ONCE_MAX: usize = 64;

/// Busy slots of `own` and of each linked node that responds.
pub(super) async fn slots_busy(links: &Links, own: NodeId) -> BTreeMap<NodeId, u32> {
    let nodes: Vec<NodeId> = links.linked().into_iter().chain([own]).collect();
    let asked = nodes.into_iter().map(|node| async move {
        match links.ask(node, Request::Status, PATIENCE).await {
            Ok(LinkResponse::Status(status)) => Some((node, status.slots_busy)),
            Ok(LinkResponse::Services(_)) => None,
            Err(error) => {
                tracing::debug!(%node, %error, "cannot read a node's live status");
                None
            }
        }
    });
    stream::iter(asked).buffer_unordered(ASKED_AT_ONCE_MAX).filter_map(std::future::ready).collect().await
}
