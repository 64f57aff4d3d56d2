//! The timing between leader and nodes, on which exclusive replicas rely.
//!
//! A node reports every second. The leader confirms with a quorum that it still leads, and replies with the current revision.
//! An exclusive replica that the node must still run at that revision may run until [`LEASE`] after the report was *sent*.
//!
//! So once the end of a replica is committed, no later report extends its lease. [`SETTLED_AFTER`] later it has ended, whatever
//! its node does. Both times are measured on monotonic clocks, and a new leader starts counting afresh.
//!
//! A patient site multiplies these times. The factor is part of the state ([`Leases`]), so every leader knows the longest lease that
//! an earlier one may have granted.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use fleet_core::{BootInstant, NodeId};
use serde::{Deserialize, Serialize};

/// The time for which an exclusive replica runs without the leader.
pub const LEASE: Duration = Duration::from_secs(10);
/// The silence after which the replicas of a node are replaced.
pub const LOST_AFTER: Duration = Duration::from_secs(15);
/// The lease, and time to kill a container.
pub const SETTLED_AFTER: Duration = Duration::from_secs(14);

/// The factors of the times above.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Leases {
    /// The factor for new leases.
    pub factor: u32,
    /// The largest factor of a lease that may still run.
    pub longest: u32,
    /// The revision that set `factor`.
    pub since: u64,
}

impl Default for Leases {
    fn default() -> Self {
        Self { factor: 1, longest: 1, since: 0 }
    }
}

impl Leases {
    /// Whether the site has never been patient.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The length of a new lease.
    pub fn length(&self) -> Duration {
        LEASE * self.factor
    }

    /// Takes over the site's `patience` in `revision`, and forgets the longer leases that have ended by the `settled` revision.
    pub(crate) fn follow(&mut self, patience: u32, revision: u64, settled: u64) {
        let factor = patience.max(1);
        if factor != self.factor {
            *self = Self { factor, longest: self.longest.max(factor), since: revision };
        } else if settled >= self.since {
            self.longest = factor;
        }
    }
}

/// The leader's memory of reports and commits. It belongs to one term.
#[derive(Clone, Debug)]
pub struct Contacts {
    began: BootInstant,
    reports: BTreeMap<NodeId, BootInstant>,
    /// Revisions that are not settled yet, with the time at which each will be.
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

    /// The time since the last report of `node`, or since this leader began to expect one.
    pub fn silence(&self, node: NodeId, now: BootInstant) -> Duration {
        now.saturating_since(self.reports.get(&node).copied().unwrap_or(self.began))
    }

    /// Notes that `revision` with its `leases` is committed, and returns the value for [`World::settled`](crate::World::settled).
    pub fn settled(&mut self, revision: u64, leases: Leases, now: BootInstant) -> u64 {
        if revision > self.recent.back().map_or(self.settled, |(latest, _)| *latest) {
            self.recent.push_back((revision, now.saturating_add(SETTLED_AFTER * leases.longest)));
        }
        while let Some(&(old, _)) = self.recent.front().filter(|(_, at)| now >= *at) {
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
    /// Notes the leader's reply with `revision` and the lease's `length` to a report that was sent at `sent_at`.
    pub fn granted(&mut self, revision: u64, length: Duration, sent_at: BootInstant) {
        self.offered = (revision, sent_at.saturating_add(length));
    }

    /// Its end, for orders that follow from `revision`.
    pub fn end(&mut self, revision: u64) -> BootInstant {
        if revision >= self.offered.0 {
            self.end = self.end.max(self.offered.1);
        }
        self.end
    }
}
