//! The order in which jobs started and ended and their approvals changed. It is an index: the facts are in the other rows.

use fleet_core::{JobId, Timestamp};
use serde::{Deserialize, Serialize};

use crate::approvals::record::ApprovalStep;

/// One step of one job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunMark {
    /// The job.
    pub job: JobId,
    /// The time.
    pub at: Timestamp,
    /// What happened.
    pub step: RunStep,
}

/// What happened to a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStep {
    /// This mark and all earlier ones are deleted. The row remains, so that no position is used twice.
    Forgotten,
    /// Its first robot has started it.
    Started,
    /// It has ended.
    Ended,
    /// One of its approvals has changed.
    Approval {
        /// The approval.
        id: JobId,
        /// The change.
        step: ApprovalStep,
        /// The level of approvers after the change, from 0.
        level: u32,
    },
    /// Its attempt with this number has failed, and another one follows.
    AttemptFailed(u32),
}
