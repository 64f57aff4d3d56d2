//! Moves of jobs between sites: records of the source, of the target, and about the other site.
//!
//! The source group and a [`Serial`] identify a move permanently. The generation of a job counts its moves. The source
//! numbers moves, and the target numbers reports. Both number per pair of groups and never use a serial twice.

use std::fmt;

use fleet_core::{GroupId, JobId, SiteName, Timestamp};
use fleet_store::Content;
use serde::{Deserialize, Serialize};

use crate::jobs::record::JobState;

/// A position in the sequence of messages from one group to another. The epoch comes first, so that a recovered group,
/// which may have lost its last numbers, does not reuse one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Serial {
    /// Epoch of the group that assigned it.
    pub epoch: u64,
    /// Number for this receiver, from 1. It continues in a new epoch.
    pub number: u64,
}

impl Serial {
    /// The next serial of a group in `epoch`.
    #[must_use]
    pub fn next(self, epoch: u64) -> Self {
        Self { epoch: epoch.max(self.epoch), number: self.number + 1 }
    }
}

impl fmt::Display for Serial {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch, self.number)
    }
}

/// Another site, identified by its group; the name is for display.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PeerSite {
    /// The group.
    pub group: GroupId,
    /// The site's name.
    pub site: SiteName,
}

/// The state of the exchange with another group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer {
    /// The other site's name.
    pub site: SiteName,
    /// Serial of the last move to it.
    pub moved: Serial,
    /// Serial of the last report to it.
    pub reported: Serial,
    /// Its watermark: it has settled all earlier moves to this group and will not ask for them again.
    pub passed: Serial,
    /// Number of its reports that were refused because the job had moved on.
    pub reports_refused: u64,
}

impl Peer {
    /// The initial state, for a site without any exchange.
    pub fn new(site: SiteName) -> Self {
        let serial = Serial::default();
        Self { site, moved: serial, reported: serial, passed: serial, reports_refused: 0 }
    }
}

/// A request of an operator about a job at another site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum MoveWish {
    /// Return the job, if the other site has not accepted it yet.
    Recall,
    /// Cancel the job, wherever it is.
    Cancel,
}

/// A job that is being sent or was sent to another site. The row exists until the job is deleted or returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The target.
    pub to: PeerSite,
    /// Serial of the move.
    pub number: Serial,
    /// Generation of the job, starting with this move.
    pub generation: u32,
    /// Time at which the move started.
    pub since: Timestamp,
    /// The operator's request, if there is one.
    pub wish: Option<MoveWish>,
    /// The job's state at the target; `None` until the target has accepted it.
    pub mirror: Option<Mirror>,
}

/// Data of a job at another site, for `job get` and `job list`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mirror {
    /// Position in the order of submission at this group.
    pub number: u64,
    /// Its priority.
    pub priority: u8,
    /// Time of the submission.
    pub created_at: Timestamp,
    /// Its last reported state.
    pub standing: ReportedState,
    /// Serial of the last report.
    pub heard: Option<Serial>,
    /// Time at which this group learned of its end, by its own clock.
    pub ended_here: Option<Timestamp>,
}

/// The state of a job, as reported to another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedState {
    /// Its state.
    pub state: JobState,
    /// Reason for its state, as text; may be empty.
    pub reason: String,
    /// Name of the current or last node; empty if no robot had it yet.
    pub node: String,
    /// Number of assignments.
    pub attempt: u32,
    /// Time at which it first ran.
    pub started_at: Option<Timestamp>,
    /// Time of its end.
    pub ended_at: Option<Timestamp>,
}

impl ReportedState {
    /// The state of a job that was accepted and not reported yet.
    pub fn queued() -> Self {
        let (reason, node) = (String::new(), String::new());
        Self { state: JobState::Queued, reason, node, attempt: 0, started_at: None, ended_at: None }
    }
}

/// The target's decision about a move. It is final.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The target has the job.
    Accepted,
    /// The target can never run the job, for this reason.
    Declined(String),
    /// The source recalled the job before it was accepted.
    Recalled,
    /// The target has another job with this id.
    Conflict,
}

/// A decided move at its target, which identifies repeats. It is deleted when the source's watermark has passed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrival {
    /// The decision.
    pub verdict: Verdict,
    /// Time of the decision.
    pub at: Timestamp,
}

/// The source of a job; one row for each group that receives reports about it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The move by which it came.
    pub number: Serial,
    /// Its generation by this move.
    pub generation: u32,
    /// The report that the source has not acknowledged yet.
    pub pending: Option<Serial>,
}

/// The job of a row in the outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outgoing {
    /// The job.
    pub job: JobId,
}

/// The error of a job whose id is used by another job at `site`.
pub fn conflict(site: &SiteName) -> Result<Content, fleet_store::Error> {
    crate::jobs::record::journal::standard_error("Job exists", format!("site {site} has another job of this id"))
}

/// The error of a job that named `site`, which declined it for the reason `why`.
pub fn declined(site: &SiteName, why: &str) -> Result<Content, fleet_store::Error> {
    crate::jobs::record::journal::standard_error("Job declined", format!("site {site} cannot run the job: {why}"))
}
