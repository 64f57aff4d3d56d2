//! The clocks that a leader has compared in one round, and the time on which most of them agree.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::site_clock::Reading;
use fleet_core::{NodeId, Timestamp};
use fleet_model::time::record::Gap;

use super::{TOLERANCE, is_possible, lead_ms};

/// The wall clocks of a site's nodes, each tied to the leader's monotonic clock.
#[derive(Clone, Debug)]
pub struct Witnesses {
    /// The leader.
    pub leader: NodeId,
    /// Its own clocks.
    pub own: Reading,
    /// The voters.
    pub voters: BTreeSet<NodeId>,
    /// The members without a vote.
    pub learners: BTreeSet<NodeId>,
    /// The clocks of the other members that have replied.
    pub others: BTreeMap<NodeId, Reading>,
}

impl Witnesses {
    /// The time on which a majority of the voters agrees. One clock confirms nothing, so if there is only one voter,
    /// all members count.
    pub fn majority(&self) -> Option<Reading> {
        let counts = |node: &NodeId| self.voters.contains(node) || self.voters.len() == 1;
        let electorate = self.voters.iter().chain(&self.learners).filter(|node| counts(node)).count();
        let possible = self.clocks().filter(|(node, reading)| counts(node) && is_possible(*reading));
        let readings: Vec<Reading> = possible.map(|(_, reading)| reading).collect();

        // The leader's clock comes first, so it stays the site's clock while it belongs to the majority.
        readings.iter().copied().find(|candidate| {
            let agreeing = readings.iter().filter(|other| other.distance_to(*candidate) <= TOLERANCE).count();
            agreeing >= 2 && agreeing > electorate / 2
        })
    }

    /// Whether the leader's clock is known to be wrong, and another voter has a better one.
    pub(super) fn has_better_leader(&self) -> bool {
        let mut voters = self.others.iter().filter(|(node, _)| self.voters.contains(node));
        match self.majority() {
            Some(agreed) => self.own.distance_to(agreed) > TOLERANCE && voters.next().is_some(),
            None => !is_possible(self.own) && voters.any(|(_, reading)| is_possible(*reading)),
        }
    }

    /// Whether another voter contradicts the gap that begins at `from`: its clock agrees with `from` or is later, but
    /// is more than [`Gap::MIN`] behind `site`.
    pub(super) fn contradict(&self, from: Timestamp, site: Reading) -> bool {
        let mut voters = self.others.iter().filter(|(node, _)| self.voters.contains(node));
        voters.any(|(_, clock)| {
            let fits_log = from.saturating_since(clock.time) <= TOLERANCE;
            let is_far_behind = Gap::between(clock.time, site.time_at(clock.at)).is_some();
            fits_log && is_far_behind
        })
    }

    /// The members that have not replied.
    pub(super) fn unheard(&self) -> impl Iterator<Item = NodeId> + '_ {
        let members = self.voters.iter().chain(&self.learners).copied();
        members.filter(|node| *node != self.leader && !self.others.contains_key(node))
    }

    /// The clocks that disagree with `site`, each with its lead in milliseconds.
    pub(super) fn others_than(&self, site: Reading) -> impl Iterator<Item = (NodeId, i64)> + '_ {
        let wrong = self.clocks().filter(move |(_, reading)| reading.distance_to(site) > TOLERANCE);
        wrong.map(move |(node, reading)| (node, lead_ms(reading, site)))
    }

    fn clocks(&self) -> impl Iterator<Item = (NodeId, Reading)> + '_ {
        [(self.leader, self.own)].into_iter().chain(self.others.iter().map(|(node, reading)| (*node, *reading)))
    }
}
