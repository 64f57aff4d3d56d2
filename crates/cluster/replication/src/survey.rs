//! Polls the voters directly to find out whether the group can work, independently of gossip.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::NodeId;
use tokio::task::JoinSet;

use crate::member::Member;
use crate::network::exchange;
use crate::status::{Role, Status};
use crate::wire::{Request, Response};

/// Longest time for a voter's reply.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// The result of a poll.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Survey {
    /// Number of voters.
    pub voters: usize,
    /// The voters that replied in this epoch, including this node if it votes.
    pub answered: BTreeSet<NodeId>,
    /// Whether they are a majority, so that the group can work.
    pub is_majority: bool,
    /// The leader, as reported by itself or known to this node.
    pub leader: Option<NodeId>,
    /// A later epoch that a node reported.
    pub superseded_by: Option<u64>,
}

/// Polls all voters of `status` at the same time.
pub(crate) async fn ask(member: &Arc<Member>, status: &Status) -> Survey {
    let voters = status.voters();
    let mut answered: BTreeSet<NodeId> = voters.iter().copied().filter(|voter| *voter == member.node).collect();
    let leads = status.role == Role::Leader && status.leader == Some(member.node);
    let mut leader = status.leader.filter(|leader| *leader != member.node || leads);
    let mut calls = JoinSet::new();
    for voter in voters.iter().copied().filter(|voter| *voter != member.node) {
        let member = Arc::clone(member);
        calls.spawn(async move { (voter, exchange(&member, voter, Request::Poll, ANSWER_TIMEOUT).await) });
    }
    while let Some(call) = calls.join_next().await {
        if let Ok((voter, Ok(Response::Poll(answer)))) = call {
            answered.insert(voter);
            leader = leader.or(answer.leads.then_some(voter));
        }
    }
    let works = |set: &BTreeSet<NodeId>| set.intersection(&answered).count() > set.len() / 2;
    Survey {
        voters: voters.len(),
        is_majority: !status.voter_sets.is_empty() && status.voter_sets.iter().all(works),
        answered,
        leader,
        superseded_by: member.superseded_by(),
    }
}
