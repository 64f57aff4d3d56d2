//! Queries about schedules: their rows, their due ticks, the events for which they wait, and their jobs.

pub mod command;
pub(crate) mod fsm;
pub mod record;
pub mod tables;

use std::collections::BTreeSet;

use fleet_core::limits::SCHEDULES_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::numbered::Numbered;
use fleet_store::{Error, StateRead, StateTransaction};

use super::jobs;
use crate::events::record::EventPlace;
use crate::jobs::queue;
use crate::schedules::record::backlog::{Backlog, Obstacle, WaitingStart};
use crate::schedules::record::job_times::JobTimes;
use crate::schedules::record::{Backfill, Overlap, Schedule, StartedTicks};
use crate::schedules::tables::{
    BACKFILLS, BACKLOGS, DROPPED_TIMES, EVENT_SCHEDULES, FOLLOWING_SCHEDULES, JOB_TIMES, SCHEDULED_JOBS,
    SCHEDULED_TIMES, SCHEDULES, STARTED_TICKS, TICKS, WAITING_STARTS,
};
use crate::since;

/// The schedule with this name.
pub fn schedule(state: &impl StateRead, name: &str) -> Result<Option<Schedule>, Error> {
    state.get(&SCHEDULES, &name.to_owned())
}

/// At most `limit` schedules by name, after the name `after` if given.
pub fn list(state: &impl StateRead, after: Option<&str>, limit: usize) -> Result<Vec<(String, Schedule)>, Error> {
    let after = after.map(str::to_owned);
    state.scan(&SCHEDULES, &(), after.as_ref(), limit)
}

/// At most `limit` jobs of a schedule that have not ended.
pub fn running(state: &impl StateRead, name: &str, limit: usize) -> Result<Vec<JobId>, Error> {
    let rows = state.scan(&SCHEDULED_JOBS, &name.to_owned(), None, limit)?;
    Ok(rows.into_iter().map(|((_, job), ())| job).collect())
}

/// The ticks of a schedule that had their turn.
pub fn started_ticks(state: &impl StateRead, name: &str) -> Result<StartedTicks, Error> {
    Ok(state.get(&STARTED_TICKS, &name.to_owned())?.unwrap_or_default())
}

/// The times for which a schedule has had jobs.
pub fn job_times(state: &impl StateRead, name: &str) -> Result<JobTimes, Error> {
    Ok(state.get(&JOB_TIMES, &name.to_owned())?.unwrap_or_default().0)
}

/// Notes that any time before `restored_at` may have had a job, because a backup lacks the jobs that came after it.
pub fn doubt_job_times(state: &mut StateTransaction<'_>, restored_at: Timestamp) -> Result<(), Error> {
    // The upgrade of an older state does the same.
    if jobs::site(state)?.gate < since::WAITING_STARTS {
        return Ok(());
    }

    for (name, _) in list(state, None, usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX))? {
        let mut times = job_times(state, &name)?;
        times.known_from_ms = times.known_from_ms.max(restored_at.0);
        state.put(&JOB_TIMES, &name, &Numbered(times))?;
    }
    Ok(())
}

/// The totals of a schedule's waiting starts, if it has any.
pub fn backlog(state: &impl StateRead, name: &str) -> Result<Option<Backlog>, Error> {
    Ok(state.get(&BACKLOGS, &name.to_owned())?.map(|row| row.0))
}

/// Those of `jobs` for which a start waits. This reads all waiting starts.
pub fn waiting_among(state: &impl StateRead, jobs: &BTreeSet<JobId>) -> Result<BTreeSet<JobId>, Error> {
    const STARTS_PER_READ: usize = 1_000;

    let mut waiting = BTreeSet::new();
    let mut after = None;
    loop {
        let starts = state.scan(&WAITING_STARTS, &(), after.as_ref(), STARTS_PER_READ)?;
        let Some((last, _)) = starts.last() else { return Ok(waiting) };
        after = Some(*last);
        waiting.extend(starts.iter().map(|(_, start)| start.job).filter(|job| jobs.contains(job)));
    }
}

/// The start for the event at `place`, if it waits for the schedule with this `name` and `id`.
pub fn waiting_start(
    state: &impl StateRead,
    name: &str,
    id: u128,
    place: EventPlace,
) -> Result<Option<WaitingStart>, Error> {
    if backlog(state, name)?.is_none_or(|backlog| place.0 <= backlog.after) {
        return Ok(None);
    }
    state.get(&WAITING_STARTS, &(id, place.0))
}

/// Why `schedule` starts no job for an event at `now`; `None` if it tries one.
pub fn obstacle(
    state: &impl StateRead,
    name: &str,
    schedule: &Schedule,
    now: Timestamp,
) -> Result<Option<Obstacle>, Error> {
    let plan = &schedule.plan;
    Ok(match plan.starts_at.filter(|start| now < *start) {
        Some(start) => Some(Obstacle::NotBegun(start)),
        None if !plan.is_open(now) || !schedule.has_runs_left() => Some(Obstacle::Ended),
        None if schedule.is_paused => Some(Obstacle::Paused),
        None if plan.overlap == Overlap::Skip && !running(state, name, 1)?.is_empty() => Some(Obstacle::EarlierJob),
        None => None,
    })
}

/// The latest backfill of the schedule with this name.
pub fn backfill(state: &impl StateRead, name: &str) -> Result<Option<Backfill>, Error> {
    state.get(&BACKFILLS, &name.to_owned())
}

/// The number of times that the cancellation of that backfill has dropped.
pub fn dropped_times(state: &impl StateRead, name: &str) -> Result<u32, Error> {
    Ok(state.get(&DROPPED_TIMES, &name.to_owned())?.unwrap_or_default().0)
}

/// Whether the schedule with this name follows the latest release of its workflow.
pub fn follows(state: &impl StateRead, name: &str) -> Result<bool, Error> {
    Ok(state.get(&FOLLOWING_SCHEDULES, &name.to_owned())?.is_some())
}

/// The names of at most `limit` such schedules.
pub fn following(state: &impl StateRead, limit: usize) -> Result<Vec<String>, Error> {
    let rows = state.scan(&FOLLOWING_SCHEDULES, &(), None, limit)?;
    Ok(rows.into_iter().map(|(name, ())| name).collect())
}

/// The time for which a schedule has started `job`, or the job that it retries.
pub fn time_of(state: &impl StateRead, job: JobId) -> Result<Option<Timestamp>, Error> {
    state.get(&SCHEDULED_TIMES, &job)
}

/// At most `limit` ticks that are due at `now`, earliest first, with the names of their schedules.
pub fn due(state: &impl StateRead, now: Timestamp, limit: usize) -> Result<Vec<(Timestamp, String)>, Error> {
    queue::due(state, &TICKS, now, limit)
}

/// The time of the next tick of any schedule.
pub fn next_due(state: &impl StateRead) -> Result<Option<Timestamp>, Error> {
    queue::first_due(state, &TICKS)
}

/// At most `limit` schedules that wait for events of a type. The empty type finds those that wait for all types.
pub fn waiting_for(state: &impl StateRead, type_name: &str, limit: usize) -> Result<Vec<String>, Error> {
    let rows = state.scan(&EVENT_SCHEDULES, &type_name.to_owned(), None, limit)?;
    Ok(rows.into_iter().map(|((_, name), ())| name).collect())
}

/// Whether a schedule waits for events of one of these types.
pub(crate) fn wait_for_any(state: &impl StateRead, types: &[String]) -> Result<bool, Error> {
    // Without any such schedule, one read is sufficient.
    if state.scan(&EVENT_SCHEDULES, &(), None, 1)?.is_empty() {
        return Ok(false);
    }
    for type_name in types {
        if !waiting_for(state, type_name, 1)?.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The schedules that wait for events, from at most `limit` rows. A schedule has one row for each type.
pub fn waiting_for_events(state: &impl StateRead, limit: usize) -> Result<Vec<String>, Error> {
    let rows = state.scan(&EVENT_SCHEDULES, &(), None, limit)?;
    let mut names: Vec<String> = rows.into_iter().map(|((_, name), ())| name).collect();
    names.sort_unstable();
    names.dedup();
    Ok(names)
}
