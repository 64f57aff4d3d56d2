//! Finds the other nodes of the site. Gossip remembers addresses; this search finds nodes whose addresses changed,
//! through seeds, host names and the site's log.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use fleet_core::NodeId;
use fleet_membership::Membership;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_site_access::Site;
use fleet_trust::identity::Identity;

use super::own_address::{of_machine, receives};
use crate::config::Settings;
use crate::daemon::identity::enrollment::Beginning;

/// Pause between two searches.
const SEARCH_EVERY: Duration = Duration::from_secs(5);
/// Timeout for resolving a name.
const NAME_TIMEOUT: Duration = Duration::from_secs(3);
/// Most addresses contacted per name.
const ADDRESSES_PER_NAME_MAX: usize = 4;

/// This node's gossip address for others: `advertise`, or the address of the machine while that name does not
/// resolve.
pub(crate) async fn own_address(advertise: &str, listen: SocketAddr) -> SocketAddr {
    if let Ok(address) = advertise.parse() {
        return address;
    }
    if let Some(address) = resolve(advertise).await.into_iter().find(|address| receives(listen, address.ip())) {
        return address;
    }
    let port = advertise.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).unwrap_or_default();
    let address = SocketAddr::new(of_machine(listen), port);
    tracing::warn!(advertise, %address, "this node's name does not resolve: using the address of the machine");
    address
}

/// The seeds of the command line and of the configuration file, `host:port`.
pub(crate) fn configured(settings: &Settings, beginning: &Beginning) -> Vec<String> {
    let mut seeds = beginning.seeds().to_vec();
    seeds.extend(settings.seeds.iter().filter(|seed| !beginning.seeds().contains(seed)).cloned());
    seeds
}

/// `host:port` of all nodes that this one was told of.
pub(crate) fn places(identity: &Identity, settings: &Settings, beginning: &Beginning) -> Vec<String> {
    identity.contacts.iter().cloned().chain(configured(settings, beginning)).collect()
}

/// Searches for other nodes: once at each of `contacts` (`host:port`), and at `places` and all recorded addresses while
/// this node sees no other one of its site. Names are resolved each time because their addresses may change.
pub(crate) async fn search(site: Site, membership: Membership, contacts: Vec<String>, places: Vec<String>) {
    let mut uncalled: BTreeSet<String> = contacts.into_iter().collect();
    loop {
        let is_alone = membership.current_view().active_peers().next().is_none();
        let mut targets = uncalled.clone();
        if is_alone {
            let recorded = known_places(site.group().node(), &site.nodes().unwrap_or_default());
            // Nodes of other sites cannot read this site's gossip, so a site of one node must not call seeds forever.
            if !recorded.is_empty() {
                targets.extend(places.iter().cloned().chain(recorded));
            }
        }
        for target in targets {
            let addresses = resolve(&target).await;
            if !addresses.is_empty() {
                uncalled.remove(&target);
            }
            for address in addresses.into_iter().take(ADDRESSES_PER_NAME_MAX) {
                // A full queue is equivalent to a lost packet: the next search sends again.
                let _called = membership.announce(address);
            }
        }
        tokio::time::sleep(SEARCH_EVERY).await;
    }
}

/// `host:port` of the site's other nodes from the log, and the same with the nodes' names, which are usually host
/// names.
fn known_places(own: NodeId, nodes: &[NodeRecord]) -> Vec<String> {
    let others = nodes.iter().filter(|node| node.id != own && node.standing != NodeStanding::Removed);
    others
        .flat_map(|node| {
            let address = &node.profile.address;
            let port = address.rsplit_once(':').map_or("7000", |(_, port)| port);
            [address.clone(), format!("{}:{port}", node.profile.name)]
        })
        .collect()
}

async fn resolve(place: &str) -> Vec<SocketAddr> {
    match tokio::time::timeout(NAME_TIMEOUT, tokio::net::lookup_host(place)).await {
        Ok(Ok(addresses)) => addresses.collect(),
        Ok(Err(error)) => {
            tracing::debug!(place, %error, "the name of a node does not resolve");
            Vec::new()
        }
        Err(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::Timestamp;
    use fleet_model::members::record::NodeProfile;

    use super::*;
    use crate::daemon::identity::trust_tests::profile;

    #[test]
    fn other_nodes_are_searched_by_address_and_name() {
        let node = |byte, standing| NodeRecord {
            id: NodeId::from_bytes([byte; 16]),
            profile: NodeProfile { address: format!("10.0.0.{byte}:7001"), ..profile(&format!("robot-{byte}")) },
            certificate: None,
            standing,
            joined_at: Timestamp(1),
        };
        let nodes = [
            node(1, NodeStanding::Active),
            node(2, NodeStanding::Draining { deadline: None }),
            node(3, NodeStanding::Removed),
        ];
        assert_eq!(known_places(nodes[0].id, &nodes), ["10.0.0.2:7001", "robot-2:7001"]);
    }

    #[tokio::test]
    async fn node_starts_with_an_unresolvable_name() {
        let listen = SocketAddr::from(([0, 0, 0, 0], 7000));
        assert_eq!(own_address("10.1.2.3:7000", listen).await, SocketAddr::from(([10, 1, 2, 3], 7000)));
        let fallback = own_address("no-such-host.invalid:7000", listen).await;
        assert_eq!((fallback.port(), fallback.ip().is_unspecified()), (7000, false));
    }

    #[tokio::test]
    async fn ipv6_address_of_a_name_is_used_only_if_the_node_listens_there() {
        // Unlike a literal, this form goes through the resolver, and every resolver returns `::1` for it.
        let name = "::1:7000";
        assert!(own_address(name, "[::]:7000".parse().unwrap()).await.is_ipv6());
        assert!(own_address(name, "0.0.0.0:7000".parse().unwrap()).await.is_ipv4());
    }
}
