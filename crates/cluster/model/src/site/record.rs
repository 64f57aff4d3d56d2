//! The row about the site itself: its identity, its leader, the hold, and counters.

use fleet_core::{FleetId, GroupId, NodeId, SiteName, Timestamp};
use serde::{Deserialize, Serialize};

use crate::jobs::record::JobState;

/// The identity of a site, set once by the first command of its log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// The fleet it belongs to.
    pub fleet: FleetId,
    /// The site's name.
    pub site: SiteName,
    /// The group that commits its log.
    pub group: GroupId,
    /// The node that founded it. Only this node may repeat the founding.
    pub founder: NodeId,
    /// Whether it is a development fleet, which admits nodes without a token.
    pub dev: bool,
}

/// The leader, as recorded by its own first entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Leadership {
    /// The leader.
    pub node: NodeId,
    /// The group's epoch at that time.
    pub epoch: u64,
    /// The leader's term.
    pub term: u64,
    /// Time of that entry.
    pub since: Timestamp,
}

/// No jobs are assigned until all listed nodes have reconciled, or an operator ends the hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// Nodes whose robots have not connected yet, sorted.
    pub awaited: Vec<NodeId>,
    /// Start of the hold.
    pub since: Timestamp,
}

/// Counters, updated with each command, so that rows never have to be counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counters {
    /// Number of stored jobs by state, at the state's number.
    pub jobs: [u64; JobState::ALL.len()],
    /// Number of jobs ever accepted.
    pub submitted: u64,
    /// Number of assignments ever made.
    pub assigned: u64,
    /// Number of robots ever lost while they held a job.
    pub lost: u64,
    /// Number of journal records ever written.
    pub journaled: u64,
}

impl Counters {
    /// Number of stored jobs in `state`.
    pub fn jobs_in(&self, state: JobState) -> u64 {
        self.jobs[usize::from(state.number())]
    }

    /// Number of jobs that have not ended.
    pub fn unfinished(&self) -> u64 {
        JobState::ALL.into_iter().filter(|state| !state.is_ended()).map(|state| self.jobs_in(state)).sum()
    }
}

/// The row about the site itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// Its identity; `None` before the founding.
    pub founding: Option<Founding>,
    /// Its leader; `None` before the first one.
    pub leadership: Option<Leadership>,
    /// Present while assignments are held after a recovery.
    pub hold: Option<Hold>,
    /// The newest version of commands that every member knows.
    pub gate: u32,
    /// The latest time in any command. The site's time is not earlier.
    pub latest: Timestamp,
    /// The counters.
    pub counters: Counters,
}

impl Site {
    /// Whether it was restored from a backup and waits for its release. Only the hold of a restore awaits no node.
    pub fn is_restored(&self) -> bool {
        self.hold.as_ref().is_some_and(|hold| hold.awaited.is_empty())
    }
}
