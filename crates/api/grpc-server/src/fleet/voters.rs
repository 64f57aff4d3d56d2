//! The check of the site's voters in `status`. Pure.

use fleet_protocol::pb::v1;

/// Warns about voters that are down, as seen by the node `own`. A site continues with a majority of its voters, but loses
/// its reserve.
pub(super) fn check(nodes: &[v1::Node], own: &str) -> v1::Check {
    let voters: Vec<&v1::Node> = nodes.iter().filter(|node| node.voter).collect();
    let is_down = |node: &&v1::Node| node.name != own && matches!(node.state.as_str(), "down" | "left");
    let down: Vec<&str> = voters.iter().copied().filter(is_down).map(|node| node.name.as_str()).collect();
    let counted = format!("{} of {} voters up", voters.len() - down.len(), voters.len());
    let (result, detail, next_step) = match down.first() {
        None => ("ok", counted, String::new()),
        Some(first) => {
            let names = down.join(", ");
            let lost = match nodes.iter().any(|node| node.leader) {
                true => format!(" If it is lost permanently: `fleetctl node remove {first}`."),
                false => String::new(),
            };
            ("warn", format!("{counted}; down: {names}"), format!("Restart {first} or repair its network.{lost}"))
        }
    };
    v1::Check { name: "voters".to_owned(), node: own.to_owned(), result: result.to_owned(), detail, next_step }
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
        assert_eq!((all_up.result.as_str(), all_up.detail.as_str()), ("ok", "3 of 3 voters up"));
        nodes[2].state = "down".to_owned();
        let one_down = check(&nodes, "a");
        assert_eq!((one_down.result.as_str(), one_down.detail.as_str()), ("warn", "2 of 3 voters up; down: c"));
        assert!(one_down.next_step.contains("Restart c ") && one_down.next_step.contains("`fleetctl node remove c`"));
        nodes[0].leader = false;
        assert!(!check(&nodes, "a").next_step.contains("remove"), "a removal needs a leader");
    }

    #[test]
    fn responding_node_is_up() {
        assert_eq!(check(&[node("a", "down", true, true)], "a").result, "ok", "gossip may not list the node itself");
    }
}
