//! The content of a log, and its records on a disk.

use std::collections::BTreeSet;
use std::sync::Arc;

use fleet_core::NodeId;
use fleet_model::command::Command;
use fleet_store::StateChunk;

use crate::own_journal::OwnRecord;

/// The position of an entry: term and index; the first entry has index 1.
pub(crate) type Place = (u64, u64);

/// The content of an entry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Payload {
    Blank,
    Commands(Arc<Vec<Command>>),
    Members(Members),
}

/// The members of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Members {
    /// The voters; two sets in a joint configuration.
    pub(crate) voters: Vec<BTreeSet<NodeId>>,
    pub(crate) learners: BTreeSet<NodeId>,
}

impl Members {
    pub(crate) fn all(&self) -> BTreeSet<NodeId> {
        self.voters.iter().flatten().chain(&self.learners).copied().collect()
    }

    pub(crate) fn votes(&self, node: NodeId) -> bool {
        self.voters.iter().any(|set| set.contains(&node))
    }

    /// Whether the nodes that `agrees` accepts are a majority of every set of voters.
    pub(crate) fn is_quorum(&self, agrees: impl Fn(NodeId) -> bool) -> bool {
        self.voters.iter().all(|set| set.iter().filter(|voter| agrees(**voter)).count() > set.len() / 2)
    }
}

/// One entry.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Entry {
    pub(crate) place: Place,
    pub(crate) payload: Payload,
}

/// The vote of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Vote {
    pub(crate) term: u64,
    pub(crate) node: Option<NodeId>,
    /// Whether a quorum elected that node.
    pub(crate) is_committed: bool,
}

/// A copy of a group's state after the entry at `place`, as it is sent to other nodes.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Snapshot {
    pub(crate) place: Place,
    pub(crate) members: Members,
    pub(crate) chunks: Vec<StateChunk>,
}

/// The start of a log after a purge.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Base {
    /// The last purged entry.
    pub(crate) purged: Place,
    /// The members at that entry.
    pub(crate) members: Members,
    /// The state on disk, which contains at least all purged entries.
    pub(crate) state: Arc<Snapshot>,
}

/// A record on the disk.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum DiskRecord {
    Boot(u64),
    Vote(Vote),
    Entries(Vec<Entry>),
    /// Entries from this index on are invalid.
    Truncate(u64),
    /// A record of the robot.
    Own(OwnRecord),
    /// The log begins here; earlier entries are purged.
    Base(Base),
}

/// The group's data on a disk.
#[derive(Clone, Debug, Default)]
pub(crate) struct Remains {
    pub(crate) vote: Vote,
    pub(crate) base: Base,
    pub(crate) log: Vec<Entry>,
}

impl Remains {
    /// Combines `records` to their final result.
    pub(crate) fn of(records: &[DiskRecord]) -> Self {
        let mut remains = Self::default();
        for record in records {
            match record {
                DiskRecord::Boot(_) | DiskRecord::Own(_) => {}
                DiskRecord::Vote(later) => remains.vote = *later,
                DiskRecord::Entries(entries) => remains.log.extend(entries.iter().cloned()),
                DiskRecord::Truncate(from) => remains.log.retain(|entry| entry.place.1 < *from),
                DiskRecord::Base(base) => {
                    remains.log.retain(|entry| entry.place.1 > base.purged.1);
                    remains.base = base.clone();
                }
            }
        }
        remains
    }

    /// The position of the last entry.
    pub(crate) fn last(&self) -> Place {
        self.log.last().map_or(self.base.purged, |entry| entry.place)
    }
}
