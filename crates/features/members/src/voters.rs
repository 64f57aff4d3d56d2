//! The checks of the site's voters and other members in `status`. Pure.

use std::collections::BTreeSet;

use fleet_core::NodeId;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_replication::timekeeper::SILENT_AFTER;

/// Warns about voters that are down, as seen by the node `own`. A site continues with a majority of its voters, but loses
/// its reserve.
pub(super) fn check(nodes: &[v1::Node], own: &str) -> Check {
    let voters: Vec<&v1::Node> = nodes.iter().filter(|node| node.voter).collect();
    let is_down = |node: &&v1::Node| node.name != own && matches!(node.state.as_str(), "down" | "left");
    let down: Vec<&str> = voters.iter().copied().filter(is_down).map(|node| node.name.as_str()).collect();
    let counted = format!("{} of {} voters up", voters.len() - down.len(), voters.len());
    let Some(first) = down.first() else { return Check::ok("voters", counted).at(own) };

    let lacking = down.len().saturating_sub((voters.len() - 1) / 2);
    let mut next_step = match lacking {
        0 | 1 => format!("Restart {first} or repair its network."),
        _ => {
            format!("Restart at least {lacking} of them, or repair their network. Until then, the site starts no jobs.")
        }
    };
    if lacking < 2 && nodes.iter().any(|node| node.leader) {
        next_step = format!("{next_step} If it is lost permanently: `fleetctl node remove {first}`.");
    }
    Check::warn("voters", format!("{counted}; down: {}", down.join(", ")), &next_step).at(own)
}

/// Warns about nodes that are alive by gossip, but `silent` towards the leader.
pub(super) fn cut_off(nodes: &[v1::Node], silent: &BTreeSet<NodeId>, own: &str) -> Option<Check> {
    let is_silent = |node: &v1::Node| NodeId::from_slice(&node.node_id).is_some_and(|id| silent.contains(&id));
    let cut_off = nodes.iter().filter(|node| node.state == "alive" && is_silent(node));
    let names: Vec<&str> = cut_off.map(|node| node.name.as_str()).collect();

    let detail = format!("alive, but without a reply to the leader for {SILENT_AFTER:?}: {}", names.join(", "));
    let next_step = "Run `fleetctl doctor`. Such a node often has a wrong clock, or a closed TCP port.";
    (!names.is_empty()).then(|| Check::warn("cut off", detail, next_step).at(own))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(name: &str, state: &str, voter: bool, leader: bool) -> v1::Node {
        v1::Node { name: name.to_owned(), state: state.to_owned(), voter, leader, ..v1::Node::default() }
    }

    #[test]
    fn dead_voter_is_named_with_the_next_step() {
        let mut nodes = vec![
            node("a", "alive", true, true),
            node("b", "suspect", true, false),
            node("c", "alive", true, false),
            node("d", "down", false, false),
        ];
        let all_up = check(&nodes, "a");
        assert_eq!((all_up.verdict.as_str(), all_up.detail.as_str()), ("ok", "3 of 3 voters up"));
        nodes[2].state = "down".to_owned();
        let one_down = check(&nodes, "a");
        assert_eq!((one_down.verdict.as_str(), one_down.detail.as_str()), ("warn", "2 of 3 voters up; down: c"));
        assert!(one_down.next_step.contains("Restart c ") && one_down.next_step.contains("`fleetctl node remove c`"));
        nodes[0].leader = false;
        assert!(!check(&nodes, "a").next_step.contains("remove"), "a removal needs a leader");

        nodes.iter_mut().for_each(|node| node.state = "down".to_owned());
        assert!(check(&nodes, "d").next_step.starts_with("Restart at least 2 of them"));
    }

    #[test]
    fn living_node_that_the_leader_cannot_reach_is_named() {
        let id = NodeId::from_bytes([1; 16]);
        let check_of = |state: &str| {
            let silent = v1::Node { node_id: id.as_bytes().to_vec(), ..node("b", state, true, false) };
            cut_off(&[node("a", "alive", true, true), silent], &[id].into(), "a")
        };
        assert_eq!(check_of("alive").unwrap().detail, "alive, but without a reply to the leader for 30s: b");
        assert!(check_of("down").is_none(), "the check of the voters reports it");
    }

    #[test]
    fn responding_node_is_up() {
        assert_eq!(
            check(&[node("a", "down", true, true)], "a").verdict.as_str(),
            "ok",
            "gossip may not list the node itself"
        );
    }
}
