//! Jobs at external workers count for the rules of queues and policies like those at robots.
//!
//! The leader reserves a job before it proposes a claim, so that simultaneous claims cannot exceed a limit.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::limits::WORKER_LEASE_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_model::jobs;
use fleet_model::jobs::tables::TIMERS;
use fleet_store::{StateRead, StateReader};

use super::{LOAD_PAGE, LeaderState};
use crate::Error;

/// How much the clock of an earlier leader may have been ahead.
const CLOCK_MARGIN: Duration = Duration::from_secs(15 * 60);

/// The jobs that workers have, or are about to get.
#[derive(Debug, Default)]
pub(super) struct Workers {
    reserved: BTreeSet<JobId>,
    leased: BTreeSet<JobId>,
    /// Whether `leased` includes the jobs whose claims this leader has not seen.
    pub(super) is_complete: bool,
}

impl Workers {
    pub(super) fn has(&self, job: JobId) -> bool {
        self.reserved.contains(&job) || self.leased.contains(&job)
    }

    pub(super) fn jobs(&self) -> impl Iterator<Item = JobId> {
        self.reserved.union(&self.leased).copied()
    }
}

impl LeaderState {
    /// Reserves the most urgent of `candidates` that all rules allow to start. Among equals, the first one counts.
    pub fn reserve(
        &mut self,
        reader: &StateReader,
        candidates: &[JobId],
        now: Timestamp,
    ) -> Result<Option<JobId>, Error> {
        self.find_leases(reader, now)?;
        // This actor may not have heard yet of a job that was just submitted, or just completed.
        for job in candidates {
            if self.queue.get(*job).is_none() {
                self.enqueue(reader, *job)?;
            }
        }
        let mut chosen = self.choose(candidates, now);
        if chosen.is_none() {
            self.workers.leased.clone().into_iter().try_for_each(|job| self.follow_lease(reader, job, now))?;
            chosen = self.choose(candidates, now);
        }

        let Some(job) = chosen else { return Ok(None) };
        self.workers.reserved.insert(job);
        self.count(reader, job)?;
        Ok(Some(job))
    }

    fn choose(&self, candidates: &[JobId], now: Timestamp) -> Option<JobId> {
        let queued = candidates.iter().filter(|job| !self.workers.has(**job)).filter_map(|job| self.queue.get(*job));
        let allowed = queued.filter(|(class, job)| self.quotas.rule_against(class, job, now).is_none());
        allowed.min_by_key(|(class, job)| Reverse(self.quotas.priority(class, job, now))).map(|(_, job)| job.job)
    }

    /// The claim of a reserved job has ended, with or without a lease.
    pub fn end_reservation(&mut self, reader: &StateReader, job: JobId, now: Timestamp) -> Result<(), Error> {
        self.workers.reserved.remove(&job);
        self.follow_lease(reader, job, now)
    }

    /// Counts `job` exactly while a worker has it.
    pub(super) fn follow_lease(&mut self, reader: &StateReader, job: JobId, now: Timestamp) -> Result<(), Error> {
        let row = jobs::job(reader, job).map_err(Error::store("read a job"))?;
        if row.as_ref().is_some_and(|row| row.worker_lease().is_some()) {
            self.workers.leased.insert(job);
            self.count(reader, job)?;
            self.quotas.end_rest(job);
            self.quotas.assigned(job, now);
            return Ok(());
        }

        self.workers.leased.remove(&job);
        if !self.workers.has(job) {
            self.quotas.end(job);
        }
        match row.is_some_and(|row| row.attempt > 0 && !row.state.is_ended()) {
            true => self.rest(reader, job)?,
            false => self.quotas.end_rest(job),
        }
        Ok(())
    }

    /// Counts the leases whose claims this leader has not seen, unless it has done so. Each has a timer for its end.
    pub fn find_leases(&mut self, reader: &StateReader, now: Timestamp) -> Result<(), Error> {
        if self.workers.is_complete || self.quotas.is_empty() {
            return Ok(());
        }
        let until = now.saturating_add(WORKER_LEASE_MAX + CLOCK_MARGIN);
        let mut leased = self.workers.leased.clone();
        let mut after = None;
        loop {
            let page = reader.scan(&TIMERS, &(), after.as_ref(), LOAD_PAGE).map_err(Error::store("read the timers"))?;
            for ((_, job), ()) in &page {
                let row = jobs::job(reader, *job).map_err(Error::store("read a job"))?;
                leased.extend(row.filter(|row| row.worker_lease().is_some()).map(|_| *job));
            }
            after = page.last().map(|(timer, ())| *timer).filter(|(due, _)| *due <= until);
            if after.is_none() {
                break;
            }
        }

        self.workers.is_complete = true;
        leased.into_iter().try_for_each(|job| self.follow_lease(reader, job, now))
    }
}
