//! Which ended jobs may be deleted. The leader searches for them, and the state machine checks them with the same rule.

use std::time::Duration;

use fleet_core::limits::DEAD_LETTERS_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use super::tables::JOBS;
use super::{chains, queue};
use crate::jobs::record::JobState;
use crate::queues::tables::RESOLUTIONS;
use crate::site::record::Site;
use crate::time::record::Timeline;
use crate::{moves, time};

/// Most ended jobs per state that are checked for their age.
pub const ENDED_LOOKED_AT_MAX: usize = 1_000;
/// The idempotency key of a request lasts at least this long after the end of the job that read it, with any settings.
const REQUEST_KEYS_KEPT_MIN: Duration = Duration::from_secs(24 * 60 * 60);

/// The rule for one deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// Jobs that ended before this time have expired.
    pub before: Timestamp,
    /// Whether a dead letter begins to age only when somebody decides about it.
    keeps_open_dead_letters: bool,
    timeline: Timeline,
    /// The site's time.
    latest: Timestamp,
}

/// Number of dead letters that wait for a decision.
pub fn open_dead_letters(site: &Site, timeline: Timeline) -> u64 {
    site.counters.jobs_in(JobState::DeadLettered).saturating_sub(timeline.decided_dead_letters)
}

impl Expiry {
    /// The rule of `site`. Without a timeline, it is that of earlier releases, which apply the same commands.
    pub fn at(site: &Site, timeline: Option<Timeline>, before: Timestamp) -> Self {
        let keeps_open_dead_letters =
            timeline.is_some_and(|timeline| open_dead_letters(site, timeline) <= DEAD_LETTERS_MAX);
        Self { before, keeps_open_dead_letters, timeline: timeline.unwrap_or_default(), latest: site.latest }
    }

    /// Whether `job` may be deleted.
    pub fn covers(self, state: &impl StateRead, job: JobId) -> Result<bool, Error> {
        Ok(self.expired_job_ages_since(state, job)?.is_some())
    }

    /// The time from which `job` ages, if it may be deleted. A job stays until its source site has acknowledged its end.
    pub fn expired_job_ages_since(self, state: &impl StateRead, job: JobId) -> Result<Option<Timestamp>, Error> {
        let if_expired = |at: Timestamp| Some(self.timeline.ages_since(at, self.latest)).filter(|at| *at < self.before);
        let Some(row) = state.get(&JOBS, &job)? else { return Ok(None) };
        let Some(mut since) = row.ended_at.and_then(if_expired) else { return Ok(None) };

        if self.is_needed_by_chain(state, job)? {
            return Ok(None);
        }
        if row.state == JobState::DeadLettered && self.keeps_open_dead_letters {
            let resolution = state.get(&RESOLUTIONS, &job)?;
            let Some(decided_at) = resolution.and_then(|resolution| if_expired(resolution.at)) else { return Ok(None) };
            since = since.max(decided_at);
        }
        Ok((row.generation == 0 || moves::origins(state, job)?.is_empty()).then_some(since))
    }

    /// Whether the ended `job` must stay for a later job of its chain.
    pub fn is_needed_by_chain(self, state: &impl StateRead, job: JobId) -> Result<bool, Error> {
        if chains::serves_later_job(state, job)? {
            return Ok(true);
        }
        if !chains::guards_request_keys(state, job)? {
            return Ok(false);
        }

        let expired_before = time::counted(state)?.older_than(REQUEST_KEYS_KEPT_MIN);
        let ended_at = state.get(&JOBS, &job)?.and_then(|row| row.ended_at);
        Ok(ended_at.is_some_and(|at| self.timeline.ages_since(at, self.latest) >= expired_before))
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
