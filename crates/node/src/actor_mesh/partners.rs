//! Decides to which nodes this one keeps a link. Pure.
//!
//! In a small site, each pair has one. In a large site, only the voters link to each other, because an open link wakes both ends
//! every few seconds.

use fleet_core::NodeId;
use fleet_membership::{Metadata, View, is_small_site};

/// The nodes of `site` that the owner of `view` links to, with the addresses of their listeners.
pub fn partners(view: &View, site: &str) -> Vec<(NodeId, String)> {
    let peers = view.active_peers().filter_map(|member| Some((member.node, member.metadata.as_deref()?)));
    let peers: Vec<_> = peers.filter(|(_, peer)| peer.site.as_str() == site && !peer.grpc_address.is_empty()).collect();

    let is_small = is_small_site(peers.len() + 1);
    let own_votes = view.get(view.own_node()).and_then(|own| own.metadata.as_deref()).is_some_and(votes);
    let partners = peers.into_iter().filter(|(_, peer)| is_small || own_votes && votes(peer));
    partners.map(|(node, peer)| (node, peer.grpc_address.clone())).collect()
}

fn votes(node: &Metadata) -> bool {
    node.group.is_some_and(|group| group.is_voter)
}
