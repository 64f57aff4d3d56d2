//! Commands about jobs that move between sites. Add new variants at the end.
//!
//! The source checks them against its outbox, the target against the moves that it has decided. So each command may
//! arrive late, several times and in any order.

use fleet_core::{GroupId, JobId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::command::Action;
use crate::jobs::command::Submission;
use crate::jobs::record::Ending;
use crate::moves::record::{PeerSite, ReportedState, Serial, Verdict};

/// A change of a move.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Moving {
    /// Accepts a job for another site, and starts to send it.
    SubmitTo {
        /// The job.
        submission: Box<Submission>,
        /// The target.
        to: PeerSite,
        /// Why this site was chosen; empty if the sender chose it.
        because: String,
    },
    /// Sends a queued job that no robot has held to another site.
    Begin {
        /// The job.
        job: JobId,
        /// Its generation before the move, so that a late repeat has no effect.
        generation: u32,
        /// The target.
        to: PeerSite,
        /// Why this site was chosen.
        because: String,
    },
    /// At the source: the target's decision about a move.
    Settle {
        /// The target.
        target: GroupId,
        /// The move.
        number: Serial,
        /// The decision.
        verdict: Verdict,
    },
    /// At the source: recalls a job that is being sent.
    Recall {
        /// The job.
        job: JobId,
        /// The generation of the move.
        generation: u32,
    },
    /// At the source: abandons the move of a job, and queues the job here. It may run at the target too.
    Abandon {
        /// The job.
        job: JobId,
        /// The generation of the move.
        generation: u32,
    },
    /// At the source: a report about a job at another site.
    Report(Box<Report>),
    /// At the target: accepts a job.
    Accept(Box<Arriving>),
    /// At the target: declines or recalls a move that is not decided yet.
    Decide {
        /// The source.
        source: PeerSite,
        /// The move.
        number: Serial,
        /// The decision. Never `Accepted`.
        verdict: Verdict,
    },
    /// At the target: deletes a limited number of decisions that the source has settled.
    Pass {
        /// The source.
        source: PeerSite,
        /// Its watermark.
        watermark: Serial,
    },
    /// At the target: cancels a job, on request of an operator at the source.
    StopArrived {
        /// The source.
        source: GroupId,
        /// The move.
        number: Serial,
        /// The job.
        job: JobId,
    },
    /// At the source: the target has committed the cancellation of these jobs.
    Obeyed {
        /// The target.
        target: GroupId,
        /// The moves of the jobs.
        numbers: Vec<Serial>,
    },
    /// At the target: the source has committed these reports.
    Acknowledge {
        /// The source.
        source: GroupId,
        /// The reports.
        reports: Vec<Serial>,
    },
}

impl Moving {
    /// The other site that sent the message behind this command; `None` for requests of this site.
    pub fn said_by(&self) -> Option<GroupId> {
        match self {
            Self::SubmitTo { .. } | Self::Begin { .. } | Self::Recall { .. } | Self::Abandon { .. } => None,
            Self::Settle { target, .. } | Self::Obeyed { target, .. } => Some(*target),
            Self::Report(report) => Some(report.from),
            Self::Accept(arriving) => Some(arriving.source.group),
            Self::Decide { source, .. } | Self::Pass { source, .. } => Some(source.group),
            Self::StopArrived { source, .. } | Self::Acknowledge { source, .. } => Some(*source),
        }
    }
}

impl From<Moving> for Action {
    fn from(moving: Moving) -> Self {
        Self::Moving(moving)
    }
}

/// A job from another site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arriving {
    /// Its source.
    pub source: PeerSite,
    /// The move.
    pub number: Serial,
    /// The generation of this move.
    pub generation: u32,
    /// Time of its submission.
    pub created_at: Timestamp,
    /// The job.
    pub submission: Submission,
}

/// A report about a job from another site, for that site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// The reporting group.
    pub from: GroupId,
    /// Serial of the report.
    pub serial: Serial,
    /// The job.
    pub job: JobId,
    /// The move by which the job came.
    pub number: Serial,
    /// Its generation at the reporting site.
    pub generation: u32,
    /// Its state.
    pub standing: ReportedState,
    /// Its result, if it ended with output or an error.
    pub ending: Option<Ending>,
}
