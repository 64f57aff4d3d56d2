//! Which ended jobs may be deleted. The leader searches for them, and the state machine checks them with the same rule.

use fleet_core::limits::DEAD_LETTERS_MAX;
use fleet_core::{JobId, Timestamp};

use super::tables::{JOBS, RESOLUTIONS};
use super::{moves, queue};
use crate::record::{JobState, Site};
use crate::{Error, StateRead};

/// Most ended jobs per state that are checked for their age.
pub const ENDED_LOOKED_AT_MAX: usize = 1_000;

/// The rule for one deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// Jobs that ended before this time have expired.
    pub before: Timestamp,
    /// Whether a dead letter begins to age only when somebody decides about it.
    pub keeps_open_dead_letters: bool,
}

impl Expiry {
    /// The rule of a site with a timeline.
    pub fn at(site: &Site, before: Timestamp) -> Self {
        Self { before, keeps_open_dead_letters: site.counters.jobs_in(JobState::DeadLettered) <= DEAD_LETTERS_MAX }
    }

    /// Whether `job` may be deleted. A job stays until its source site has acknowledged its end.
    pub fn covers(self, state: &impl StateRead, job: JobId) -> Result<bool, Error> {
        let Some(row) = state.get(&JOBS, &job)? else { return Ok(false) };
        if row.ended_at.is_none_or(|at| at >= self.before) {
            return Ok(false);
        }

        if row.state == JobState::DeadLettered && self.keeps_open_dead_letters {
            let resolution = state.get(&RESOLUTIONS, &job)?;
            if resolution.is_none_or(|resolution| resolution.at >= self.before) {
                return Ok(false);
            }
        }
        Ok(row.generation == 0 || moves::origins(state, job)?.is_empty())
    }

    /// At most `limit` jobs that may be deleted, among the [`ENDED_LOOKED_AT_MAX`] first submitted jobs of each final state.
    pub fn first_jobs(self, state: &impl StateRead, limit: usize) -> Result<Vec<JobId>, Error> {
        let mut expired = Vec::new();
        for wanted in JobState::ALL.into_iter().filter(|state| state.is_ended()) {
            for (_, job) in queue::jobs_in(state, wanted, None, ENDED_LOOKED_AT_MAX)? {
                if expired.len() == limit {
                    return Ok(expired);
                }
                if self.covers(state, job)? {
                    expired.push(job);
                }
            }
        }
        Ok(expired)
    }
}
