//! The timing between leader and nodes, on which exclusive replicas rely.
//!
//! A node reports every second. The leader confirms with a quorum that it still leads, and replies with the current revision.
//! An exclusive replica that the node must still run at that revision may run until [`LEASE`] after the report was *sent*.
//!
//! So once the end of a replica is committed, no later report extends its lease. [`SETTLED_AFTER`] later it has ended, whatever
//! its node does. Both times are measured on monotonic clocks, and a new leader starts counting afresh.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use fleet_core::{BootInstant, NodeId};

/// The time for which an exclusive replica runs without the leader.
pub const LEASE: Duration = Duration::from_secs(10);
/// The silence after which the replicas of a node are replaced.
pub const LOST_AFTER: Duration = Duration::from_secs(15);
/// The lease, and time to kill a container.
pub const SETTLED_AFTER: Duration = Duration::from_secs(14);

/// The leader's memory of reports and commits. It belongs to one term.
#[derive(Clone, Debug)]
pub struct Contacts {
    began: BootInstant,
    reports: BTreeMap<NodeId, BootInstant>,
    /// Revisions that are not settled yet, with the time at which each was first seen as committed.
    recent: VecDeque<(u64, BootInstant)>,
    settled: u64,
}

impl Contacts {
    /// The memory of a leader that expects reports from `now` on.
    pub fn new(now: BootInstant) -> Self {
        Self { began: now, reports: BTreeMap::new(), recent: VecDeque::new(), settled: 0 }
    }

    /// Notes a report of `node`.
    pub fn heard(&mut self, node: NodeId, now: BootInstant) {
        self.reports.insert(node, now);
    }

    /// The value for [`Node::silence`](crate::Node::silence).
    pub fn silence(&self, node: NodeId, now: BootInstant) -> Duration {
        now.saturating_since(self.reports.get(&node).copied().unwrap_or(self.began))
    }

    /// Notes that `revision` is committed, and returns the value for [`World::settled`](crate::World::settled).
    pub fn settled(&mut self, revision: u64, now: BootInstant) -> u64 {
        if revision > self.recent.back().map_or(self.settled, |(latest, _)| *latest) {
            self.recent.push_back((revision, now));
        }
        while let Some(&(old, _)) = self.recent.front().filter(|(_, at)| now.saturating_since(*at) >= SETTLED_AFTER) {
            self.settled = old;
            self.recent.pop_front();
        }
        self.settled
    }
}

/// A node's lease for its exclusive replicas.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lease {
    /// The end of the latest lease whose revision the node has.
    end: BootInstant,
    /// A later one: the revision that it needs, and its end.
    offered: (u64, BootInstant),
}

impl Lease {
    /// Notes the leader's reply with `revision` to a report that was sent at `sent_at`.
    pub fn granted(&mut self, revision: u64, sent_at: BootInstant) {
        self.offered = (revision, sent_at.saturating_add(LEASE));
    }

    /// Its end, for orders that follow from `revision`.
    pub fn end(&mut self, revision: u64) -> BootInstant {
        if revision >= self.offered.0 {
            self.end = self.end.max(self.offered.1);
        }
        self.end
    }
}
