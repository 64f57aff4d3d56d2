//! Keeps the connections open that the next leader of a large site will need.
//!
//! A new leader calls every node, and every robot then opens two streams to it, all before the leases end. Three TLS handshakes
//! for each of hundreds of nodes would take longer than that.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_membership::{Member, Membership, NodeState, View, is_small_site};
use fleet_protocol::pb::peer::FindFilesRequest;
use fleet_protocol::status::error_of;

use crate::{Purpose, Site, next_beat};

/// How often the node looks for new voters and restarted nodes.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// After this many looks, all connections are used again, which replaces lost ones.
const LOOKS_PER_RENEWAL: usize = 15;
/// The deadline for one connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs until it is dropped. It opens one connection at a time, so that no burst of handshakes delays the heartbeats.
pub async fn run(site: Site, membership: Membership) {
    loop {
        let mut tried = BTreeSet::new();
        for _ in 0..LOOKS_PER_RENEWAL {
            next_beat(LOOK_EVERY).await;
            open_new(&site, &membership.current_view(), &mut tried).await;
        }
    }
}

/// Opens the connections that were not `tried` with the current incarnation of their node.
async fn open_new(site: &Site, view: &View, tried: &mut BTreeSet<(NodeId, Purpose, Option<u64>)>) {
    let is_running = |member: &&Member| member.metadata.as_ref().is_some_and(|told| told.state == NodeState::Running);
    let others: Vec<NodeId> = view.active_peers().filter(is_running).map(|member| member.node).collect();
    let status = site.group().status().borrow().clone();
    // During an election, the nodes have more urgent calls.
    let Some(leader) = status.leader else { return };
    let successors = status.voters().into_iter().filter(|voter| *voter != leader).collect();

    for (node, purpose) in needed(site.group().node(), &others, &successors) {
        if !tried.insert((node, purpose, view.get(node).map(|member| member.metadata_version.incarnation))) {
            continue;
        }
        let opened = tokio::time::timeout(CONNECT_TIMEOUT, open(site, node, purpose)).await;
        if !matches!(opened, Ok(Ok(()))) {
            tracing::debug!(%node, ?purpose, ?opened, "no connection is ready for a change of the leader");
        }
    }
}

/// The connections that `own` needs if one of the `successors` becomes the leader.
fn needed(own: NodeId, others: &[NodeId], successors: &BTreeSet<NodeId>) -> Vec<(NodeId, Purpose)> {
    if is_small_site(others.len() + 1) {
        return Vec::new();
    }

    let leaders = others.iter().filter(|node| successors.contains(node));
    let mut needed: Vec<_> = leaders.flat_map(|node| [(*node, Purpose::Heartbeats), (*node, Purpose::Work)]).collect();
    if successors.contains(&own) {
        needed.extend(others.iter().map(|node| (*node, Purpose::Group)));
    }
    needed
}

/// A channel connects only for a call. This one asks for nothing.
async fn open(site: &Site, node: NodeId, purpose: Purpose) -> Result<(), Error> {
    let found = site.peers().client(node, purpose)?.find_files(FindFilesRequest::default()).await;
    found.map(drop).map_err(|status| error_of(&status))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_possible_leader_connects_to_all_nodes() {
        let nodes: Vec<NodeId> = (0..100).map(|byte| NodeId::from_bytes([byte; 16])).collect();
        let own = nodes[0];

        let of_robot = needed(own, &nodes[1..], &[nodes[5]].into());
        assert_eq!(of_robot, [(nodes[5], Purpose::Heartbeats), (nodes[5], Purpose::Work)]);
        assert_eq!(needed(own, &nodes[1..], &[own, nodes[5]].into()).len(), 2 + 99);
        assert_eq!(needed(own, &nodes[1..7], &[own, nodes[5]].into()), []);
    }
}
