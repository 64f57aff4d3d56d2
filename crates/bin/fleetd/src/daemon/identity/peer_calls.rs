//! Calls other nodes one after another, for data that a node needs even without contact to a leader.

use std::collections::{BTreeSet, VecDeque};
use std::future::Future;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_membership::View;
use fleet_model::members::record::NodeRecord;

/// Timeout of a call to one node.
pub(crate) const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// Most nodes called in one round.
pub(crate) const ASKED_MAX: usize = 32;

/// The nodes to call, best first: the leader known to this node, leaders reported by others (latest term first), living
/// nodes, the rest.
pub(crate) fn candidates(own: NodeId, heard: Option<NodeId>, view: &View, nodes: &[NodeRecord]) -> Vec<NodeId> {
    let claims = view.members().filter_map(|member| member.metadata.as_ref()?.group.as_ref());
    let mut claimed: Vec<(u64, NodeId)> = claims.filter_map(|group| Some((group.term, group.leader?))).collect();
    claimed.sort_unstable_by(|left, right| right.cmp(left));
    let alive = view.active_peers().map(|member| member.node);
    let rest = view.members().map(|member| member.node).chain(nodes.iter().map(|node| node.id));
    let mut seen = BTreeSet::from([own]);
    let ordered = heard.into_iter().chain(claimed.into_iter().map(|(_, leader)| leader)).chain(alive).chain(rest);
    ordered.filter(|node| seen.insert(*node)).collect()
}

/// The first successful response of a node in `queue`. If a node names another one as leader, that one is called next;
/// `node_at` maps an address to its node.
///
/// # Errors
/// The last error, or `Unavailable` if no node is known.
pub(crate) async fn ask_in_turn<T, Answer>(
    queue: Vec<NodeId>,
    node_at: impl Fn(&str) -> Option<NodeId>,
    mut ask: impl FnMut(NodeId) -> Answer,
) -> Result<T, Error>
where
    Answer: Future<Output = Result<T, Error>>,
{
    let mut queue = VecDeque::from(queue);
    let mut asked = BTreeSet::new();
    let mut last = Error::new(ErrorKind::Unavailable, "call another node: none is known");
    while let Some(node) = queue.pop_front().filter(|_| asked.len() < ASKED_MAX) {
        if !asked.insert(node) {
            continue;
        }
        let answer = tokio::time::timeout(ANSWER_TIMEOUT, ask(node)).await;
        let silent = || Error::new(ErrorKind::DeadlineExceeded, format!("call node {node}: timed out"));
        match answer.unwrap_or_else(|_| Err(silent())) {
            Ok(answer) => return Ok(answer),
            Err(error) => {
                tracing::debug!(%node, %error, "call to another node failed");
                if let Some(leader) = error.leader_hint.as_deref().and_then(&node_at) {
                    queue.push_front(leader);
                }
                last = error;
            }
        }
    }
    Err(last)
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    fn node(byte: u8) -> NodeId {
        NodeId::from_bytes([byte; 16])
    }

    #[tokio::test(start_paused = true)]
    async fn silent_nodes_are_skipped_and_hints_followed() {
        let asked = RefCell::new(Vec::new());
        let answer = ask_in_turn(
            vec![node(1), node(2), node(3)],
            |address| (address == "c:7000").then_some(node(4)),
            |asked_now| {
                asked.borrow_mut().push(asked_now);
                async move {
                    match asked_now {
                        who if who == node(1) => std::future::pending().await,
                        who if who == node(2) => {
                            Err(Error::new(ErrorKind::NotLeader, "not here").with_leader_hint("c:7000"))
                        }
                        who if who == node(4) => Ok("certificate"),
                        _ => Err(Error::new(ErrorKind::Unavailable, "nobody")),
                    }
                }
            },
        );
        assert_eq!(answer.await.unwrap(), "certificate");
        assert_eq!(*asked.borrow(), [node(1), node(2), node(4)]);
    }

    #[tokio::test]
    async fn circular_leader_hints_end() {
        let circle = |address: &str| Some(if address == "a" { node(1) } else { node(2) });
        let answer: Result<(), Error> = ask_in_turn(vec![node(1), node(2)], circle, |asked| async move {
            let hint = if asked == node(1) { "b" } else { "a" };
            Err(Error::new(ErrorKind::NotLeader, "not here").with_leader_hint(hint))
        })
        .await;
        assert_eq!(answer.unwrap_err().kind, ErrorKind::NotLeader);
        let nobody: Result<(), Error> = ask_in_turn(Vec::new(), |_| None, |_| async { Ok(()) }).await;
        assert_eq!(nobody.unwrap_err().kind, ErrorKind::Unavailable);
    }
}
