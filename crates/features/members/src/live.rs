//! The busy slots of the nodes, more recent than in gossip. The nodes of a small site report them over actor links. In a large
//! site, the leader counts its assignments.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_model::members::record::NodeRecord;
use fleet_node::Node;
use fleet_node::actor_mesh::{LinkResponse, Links, Request};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_site_access::{Site, nodes};
use futures_util::{StreamExt, stream};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The deadline for a node. After it, the value from gossip is shown.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(300);
/// The deadline for the leader of a large site, where the value from gossip is much older.
const LEADER_TIMEOUT: Duration = Duration::from_millis(800);
/// How long live clients get the same count.
const COUNT_KEPT: Duration = Duration::from_secs(1);
/// Nodes that are called concurrently.
const ASKED_AT_ONCE_MAX: usize = 64;

/// By node.
pub(super) type BusySlots = BTreeMap<NodeId, u32>;

/// The leader's last count, because hundreds of nodes may change at once.
#[derive(Default)]
pub struct RecentCount(Mutex<Option<(Instant, BusySlots)>>);

impl RecentCount {
    /// The busy slots of `node`. It awaits `count` only if the last one is old.
    pub(super) async fn get(
        &self,
        node: NodeId,
        count: impl Future<Output = Result<BusySlots, Error>>,
    ) -> Result<Option<u32>, Error> {
        let is_old = self.0.lock().as_ref().is_none_or(|(at, _)| at.elapsed() >= COUNT_KEPT);
        if is_old {
            let busy = count.await?;
            *self.0.lock() = Some((Instant::now(), busy));
        }
        Ok(self.0.lock().as_ref().and_then(|(_, busy)| busy.get(&node).copied()))
    }
}

/// Busy slots of `own` and of each linked node that responds.
pub(super) async fn reported_by_nodes(links: &Links, own: NodeId) -> BusySlots {
    let nodes: Vec<NodeId> = links.linked().into_iter().chain([own]).collect();
    let asked = nodes.into_iter().map(|node| async move {
        match links.ask(node, Request::Status, RESPONSE_TIMEOUT).await {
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

/// Busy slots of the `listed` nodes, if `own` leads.
pub(super) async fn counted_here(own: &Node, listed: &[NodeRecord]) -> BusySlots {
    let Some(scheduler) = own.observe_scheduler().await.filter(|scheduler| scheduler.term.is_some()) else {
        return BTreeMap::new();
    };
    let mut busy: BusySlots = listed.iter().map(|node| (node.id, 0)).collect();
    busy.extend(scheduler.held_by_node.into_iter().map(|(node, jobs)| (node, u32::try_from(jobs).unwrap_or(u32::MAX))));
    busy
}

/// Busy slots of all nodes, if `leader` responds.
pub(super) async fn counted_by(site: &Site, leader: NodeId) -> BusySlots {
    match nodes::ask(site, leader, LEADER_TIMEOUT, FleetClient::list_nodes, v1::ListNodesRequest {}).await {
        Ok(listed) => {
            let current = listed.nodes.iter().filter(|node| !node.load_is_old);
            current.filter_map(|node| Some((NodeId::from_slice(&node.node_id)?, node.slots_busy))).collect()
        }
        Err(error) => {
            tracing::debug!(%leader, %error, "cannot read the busy slots from the leader");
            BTreeMap::new()
        }
    }
}

/// Gives `node` its `busy` slots. Without them, it keeps the figure from gossip, which is old in a large site.
pub(super) fn show(node: &mut v1::Node, busy: Option<u32>, is_large_site: bool) {
    node.slots_busy = busy.unwrap_or(node.slots_busy);
    node.load_is_old = is_large_site && busy.is_none();
}
