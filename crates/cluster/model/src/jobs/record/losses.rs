//! The robots that a job has lost since it last made progress.

use fleet_core::SessionId;
use serde::{Deserialize, Serialize};

use crate::jobs::record::Job;

/// The row of a job that has lost a robot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Losses {
    /// Length of the job's journal after the last loss.
    pub journal_length: u32,
    /// Number of losses in a row.
    pub count: u32,
    /// The lost sessions whose process was not heard of again. The job may have ended these processes.
    pub ended: Vec<SessionId>,
}

impl Losses {
    /// Whether `job` has made no progress since the last of them. The start of an effect is no progress.
    pub fn are_current(&self, job: &Job) -> bool {
        let open_effects = u32::try_from(job.in_flight.len()).unwrap_or(u32::MAX);
        job.journal_length.saturating_sub(open_effects) <= self.journal_length
    }
}
