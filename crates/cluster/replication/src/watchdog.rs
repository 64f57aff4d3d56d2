//! Decides when a voter should start an election. Pure and level-triggered.
//!
//! Gossip only determines the order in which voters try. A voter tries if it does not lead and has had no contact with
//! a leader for longer than the group lease. Voters with a higher rank try first: a rendezvous hash ranks the voters
//! that gossip lists as alive, without the silent leader. Without usable gossip, the order of the voters counts. A
//! voter also needs a quorum of voters that would follow it. These rules affect only liveness, not safety.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Digest, GroupId, NodeId};

use crate::consensus::LogId;
use crate::contact::Contact;
use crate::wire::PollAnswer;

/// How often the time for the next election is doubled after failed ones. With five voters, the first one gets 1.6 s.
const DOUBLINGS_MAX: u32 = 3;

/// The terms seen by this process.
#[derive(Clone, Copy, Debug)]
pub struct Terms {
    /// The term at its start.
    pub first: u64,
    newest: u64,
    /// Time at which it first saw the newest term.
    pub since: BootInstant,
}

impl Terms {
    /// Starts at `now` with `term`.
    pub fn begin(term: u64, now: BootInstant) -> Self {
        Self { first: term, newest: term, since: now }
    }

    /// Records `term` at `now`.
    pub fn see(&mut self, term: u64, now: BootInstant) {
        if term > self.newest {
            (self.newest, self.since) = (term, now);
        }
    }
}

/// The input of a decision.
#[derive(Clone, Debug)]
pub struct Outlook {
    /// The group.
    pub group: GroupId,
    /// This voter.
    pub node: NodeId,
    /// Its term.
    pub term: u64,
    /// Whether this voter leads.
    pub leads: bool,
    /// The voters. During a joint configuration there are two sets.
    pub voters: Vec<BTreeSet<NodeId>>,
    /// The nodes that gossip lists as alive; `None` without data from gossip.
    pub alive: Option<BTreeSet<NodeId>>,
    /// The isolated nodes, and those that decline to vote. They try last.
    pub isolated: BTreeSet<NodeId>,
    /// The last leader, and the time of the last contact.
    pub heard: Option<(NodeId, BootInstant)>,
    /// Start of this process.
    pub started_at: BootInstant,
    /// Time at which this voter last started an election.
    pub tried_at: Option<BootInstant>,
    /// Time at which this voter first saw `term`.
    pub term_since: BootInstant,
    /// The term of the last leader, or of the start of this process. All elections since then failed.
    pub term_of_leader: u64,
    /// The time.
    pub now: BootInstant,
}

/// Whether this voter should poll the others now.
pub fn should_poll(outlook: &Outlook, timing: &Timing) -> bool {
    let all: BTreeSet<NodeId> = outlook.voters.iter().flatten().copied().collect();
    if outlook.leads || !all.contains(&outlook.node) {
        return false;
    }
    let rank_step = timing.rank_step(all.len());
    if is_candidate(outlook.tried_at, outlook.now, rank_step) {
        return false;
    }
    if all.len() == 1 {
        // No other node can lead, so there is no lease to wait for.
        return true;
    }
    let since = outlook.heard.map_or(outlook.started_at, |(_, at)| at.max(outlook.started_at));
    let silence = outlook.now.saturating_since(since);
    silence > timing.group_lease + rank_step * rank(outlook, &all) && is_round_over(outlook, rank_step, &all)
}

/// Whether this voter's own election is running. It gets the time of two ranks before another one may start.
fn is_candidate(tried_at: Option<BootInstant>, now: BootInstant, rank_step: Duration) -> bool {
    tried_at.is_some_and(|at| now.saturating_since(at) < rank_step * 2)
}

/// The silence that this voter reports to a poll, in milliseconds.
///
/// A candidate reports none, so it encourages no rival. It must store its vote before it asks for others, and on a busy
/// disk that takes until the next voter's turn. Two candidates would split the votes, and the robots would lose their leases.
pub fn reported_silence_ms(contact: &Contact, now: BootInstant, rank_step: Duration) -> u64 {
    if is_candidate(contact.tried_at(), now, rank_step) {
        return 0;
    }

    let since = contact.last_heard().map_or(contact.started_at(), |(_, at)| at.max(contact.started_at()));
    u64::try_from(now.saturating_since(since).as_millis()).unwrap_or(u64::MAX)
}

/// Whether another voter's election has had enough time. Each failed election doubles the time for the next one, up to
/// a limit. Otherwise voters would interrupt each other forever if a vote takes longer than a step.
fn is_round_over(outlook: &Outlook, rank_step: Duration, all: &BTreeSet<NodeId>) -> bool {
    let in_vain = outlook.term.saturating_sub(outlook.term_of_leader);
    if in_vain == 0 {
        return true;
    }
    let doublings = u32::try_from(in_vain - 1).unwrap_or(u32::MAX).min(DOUBLINGS_MAX);
    let round = rank_step * (2 + rank(outlook, all)) * (1 << doublings);
    outlook.now.saturating_since(outlook.term_since) >= round
}

/// Number of voters that should try before this one.
fn rank(outlook: &Outlook, all: &BTreeSet<NodeId>) -> u32 {
    let silent_leader = outlook.heard.map(|(leader, _)| leader);
    let place = |order: Vec<NodeId>| {
        let before = order.iter().take_while(|voter| **voter != outlook.node).count();
        u32::try_from(before).unwrap_or(u32::MAX)
    };
    let candidates: BTreeSet<NodeId> =
        all.iter().copied().filter(|voter| *voter == outlook.node || Some(*voter) != silent_leader).collect();
    let alive: BTreeSet<NodeId> = match &outlook.alive {
        Some(alive) => {
            candidates.iter().copied().filter(|voter| *voter == outlook.node || alive.contains(voter)).collect()
        }
        None => BTreeSet::new(),
    };
    // If fewer than a majority were alive, no election could succeed. So gossip is wrong, and is ignored.
    if outlook.voters.iter().any(|set| set.intersection(&alive).count() <= set.len() / 2) {
        return place(candidates.into_iter().collect());
    }
    let mut order: Vec<NodeId> = alive.into_iter().collect();
    order.sort_by_key(|voter| (outlook.isolated.contains(voter), weight(outlook.group, outlook.term, *voter)));
    place(order)
}

/// The position of `voter` in the order for `term`: equal on all nodes, different in each term.
fn weight(group: GroupId, term: u64, voter: NodeId) -> Digest {
    let mut content = Vec::with_capacity(40);
    content.extend_from_slice(group.as_bytes());
    content.extend_from_slice(&term.to_be_bytes());
    content.extend_from_slice(voter.as_bytes());
    Digest::of(&content)
}

/// Whether an election is worthwhile, according to the replies of the other voters. `own_last_log` belongs to this
/// voter.
pub fn should_elect(
    outlook: &Outlook,
    own_last_log: Option<LogId>,
    answers: &BTreeMap<NodeId, PollAnswer>,
    lease: Duration,
) -> bool {
    let lease_ms = u64::try_from(lease.as_millis()).unwrap_or(u64::MAX);
    let would_follow = |voter: &NodeId| {
        *voter == outlook.node
            || answers
                .get(voter)
                .is_some_and(|answer| !answer.leads && answer.silence_ms >= lease_ms && answer.last_log <= own_last_log)
    };
    let anyone_leads = answers.values().any(|answer| answer.leads);
    !anyone_leads
        && outlook.voters.iter().all(|set| set.iter().filter(|voter| would_follow(voter)).count() > set.len() / 2)
}

#[cfg(test)]
#[path = "watchdog_tests.rs"]
mod tests;
