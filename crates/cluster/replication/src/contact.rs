//! Contacts with leaders, and acknowledgements of voters. This module only records times; it makes no decisions about
//! elections.
//!
//! A leader is identified by term, node and run of its process, because a restarted leader resumes its term. After this
//! node has told a new leader about its last contact with earlier ones, it never confirms an earlier one again. This
//! pledge lasts while the process runs. After that, the stored vote forbids earlier terms: the server replies to a
//! leader only when the stored vote does so.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{BootInstant, NodeId};

/// One leadership. A term has one leader. After a restart in the same term, its leadership has a higher run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reign {
    /// Its term.
    pub term: u64,
    /// Run of the leader's process.
    pub run: u64,
    /// The leader.
    pub node: NodeId,
}

/// This node's contacts with leaders.
#[derive(Debug)]
pub struct Contact {
    started_at: BootInstant,
    /// The last leader, and the time of the last contact.
    current: Option<(Reign, BootInstant)>,
    /// Time of the last contact with any earlier leader.
    earlier_at: Option<BootInstant>,
    /// Only this leader, or one of a later term, is confirmed.
    pledged: Option<Reign>,
    /// When this node stopped leading.
    stopped_leading_at: Option<BootInstant>,
    /// When this node last started an election.
    tried_at: Option<BootInstant>,
}

impl Contact {
    /// No contacts, for a process that started at `started_at`.
    pub fn new(started_at: BootInstant) -> Self {
        Self { started_at, current: None, earlier_at: None, pledged: None, stopped_leading_at: None, tried_at: None }
    }

    /// The term to which this node is pledged, if that forbids confirming `reign`.
    pub fn forbids(&self, reign: Reign) -> Option<u64> {
        let pledged = self.pledged?;
        (reign < pledged).then_some(pledged.term)
    }

    /// Records an accepted message of a leader.
    pub fn heard(&mut self, reign: Reign, now: BootInstant) {
        if let Some((current, at)) = self.current
            && current != reign
        {
            if reign < current {
                return;
            }
            self.earlier_at = Some(at);
        }
        self.current = Some((reign, now));
    }

    /// Records that this node stopped leading.
    pub fn stopped_leading(&mut self, now: BootInstant) {
        self.stopped_leading_at = Some(now);
    }

    /// Records that this node starts an election.
    pub fn tried(&mut self, now: BootInstant) {
        self.tried_at = Some(now);
    }

    /// When this node last started an election.
    pub fn tried_at(&self) -> Option<BootInstant> {
        self.tried_at
    }

    /// The last leader, and the time of the last contact.
    pub fn last_heard(&self) -> Option<(NodeId, BootInstant)> {
        self.current.map(|(reign, at)| (reign.node, at))
    }

    /// The term of the last leader.
    pub fn last_term(&self) -> Option<u64> {
        self.current.map(|(reign, _)| reign.term)
    }

    /// Start of this node's process.
    pub fn started_at(&self) -> BootInstant {
        self.started_at
    }

    /// The last time at which this node may have confirmed a leader before `reign`. Pledges the node to `reign`. `None`
    /// if it is pledged to a later leader.
    pub fn take_over(&mut self, reign: Reign) -> Option<BootInstant> {
        if self.forbids(reign).is_some() {
            return None;
        }
        self.pledged = Some(reign);
        let heard = match self.current {
            Some((current, _)) if current == reign => self.earlier_at,
            Some((_, at)) => Some(at),
            None => None,
        };
        let last = [heard, self.stopped_leading_at].into_iter().flatten().max();
        Some(last.map_or(self.started_at, |at| at.max(self.started_at)))
    }
}

/// For each voter, the time at which its last acknowledged message was *sent*, in a term that this node leads.
#[derive(Debug, Default)]
pub struct Acknowledgements {
    term: u64,
    sent_at: BTreeMap<NodeId, BootInstant>,
}

impl Acknowledgements {
    /// Records that `voter` acknowledged a message that was sent at `sent_at` in `term`.
    pub fn note(&mut self, voter: NodeId, term: u64, sent_at: BootInstant) {
        if term > self.term {
            self.term = term;
            self.sent_at.clear();
        }
        if term == self.term {
            let latest = self.sent_at.entry(voter).or_insert(sent_at);
            *latest = sent_at.max(*latest);
        }
    }

    /// The latest time at which a quorum of every set of `voters` followed `leader` in `term`. `now` if the leader
    /// alone is a quorum, `None` if there is no such time.
    pub fn quorum_at(
        &self,
        voters: &[BTreeSet<NodeId>],
        leader: NodeId,
        term: u64,
        now: BootInstant,
    ) -> Option<BootInstant> {
        voters
            .iter()
            .map(|set| {
                let mut instants: Vec<BootInstant> = set
                    .iter()
                    .filter_map(|voter| match *voter == leader {
                        true => Some(now),
                        false => self.sent_at.get(voter).copied().filter(|_| term == self.term),
                    })
                    .collect();
                instants.sort_unstable_by(|a, b| b.cmp(a));
                instants.get(set.len() / 2).copied()
            })
            .min()
            .flatten()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn node(byte: u8) -> NodeId {
        NodeId::from_bytes([byte; 16])
    }

    fn at(millis: u64) -> BootInstant {
        BootInstant(Duration::from_millis(millis))
    }

    fn reign(term: u64, leader: u8, run: u64) -> Reign {
        Reign { term, node: node(leader), run }
    }

    #[test]
    fn a_restarted_voter_counts_from_its_boot() {
        let mut contact = Contact::new(at(500));
        assert_eq!(contact.take_over(reign(2, 1, 1)), Some(at(500)));
    }

    #[test]
    fn messages_of_a_new_leader_do_not_count_as_earlier() {
        let mut contact = Contact::new(at(0));
        contact.heard(reign(1, 1, 1), at(100));
        contact.heard(reign(2, 2, 1), at(900));
        assert_eq!(contact.take_over(reign(2, 2, 1)), Some(at(100)));
    }

    #[test]
    fn restarted_leader_succeeds_its_own_earlier_run() {
        let mut contact = Contact::new(at(0));
        contact.heard(reign(1, 1, 1), at(100));
        assert_eq!(contact.take_over(reign(1, 1, 2)), Some(at(100)));
        assert_eq!(contact.forbids(reign(1, 1, 1)), Some(1), "a late message of the earlier run is not confirmed");
        assert_eq!(contact.forbids(reign(1, 1, 3)), None, "it may restart once more");
        assert_eq!(contact.forbids(reign(2, 2, 1)), None);
    }

    #[test]
    fn takeover_reply_excludes_earlier_leaders() {
        let mut contact = Contact::new(at(0));
        contact.heard(reign(1, 1, 1), at(100));
        contact.take_over(reign(3, 2, 1));
        assert_eq!(contact.forbids(reign(1, 1, 1)), Some(3));
        assert_eq!(contact.take_over(reign(2, 3, 1)), None);
    }

    #[test]
    fn a_deposed_leader_reports_when_it_stopped() {
        let mut contact = Contact::new(at(0));
        contact.stopped_leading(at(700));
        assert_eq!(contact.take_over(reign(2, 2, 1)), Some(at(700)));
    }

    #[test]
    fn a_quorum_is_needed_in_every_set() {
        let mut acknowledgements = Acknowledgements::default();
        let old: BTreeSet<NodeId> = [1, 2, 3].map(node).into();
        let new: BTreeSet<NodeId> = [1, 4, 5].map(node).into();
        acknowledgements.note(node(2), 7, at(10));
        let one = [old.clone()];
        assert_eq!(acknowledgements.quorum_at(&one, node(1), 7, at(50)), Some(at(10)));
        assert_eq!(
            acknowledgements.quorum_at(&one, node(1), 8, at(50)),
            None,
            "acknowledgements of another term do not count"
        );
        let joint = [old, new];
        assert_eq!(acknowledgements.quorum_at(&joint, node(1), 7, at(50)), None);
        acknowledgements.note(node(4), 7, at(5));
        assert_eq!(acknowledgements.quorum_at(&joint, node(1), 7, at(50)), Some(at(5)));
        assert_eq!(acknowledgements.quorum_at(&[[node(1)].into()], node(1), 7, at(50)), Some(at(50)));
    }
}
