//! The due times of a schedule that catches up on all of them.
//!
//! They exist only as a next tick in the past, which a pause or other times replace. So they become a backfill then.

use fleet_core::limits::BACKFILL_TIMES_MAX;
use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_node::decisions::schedules::{past_ticks, waiting_ticks};
use fleet_replication::command::{Refusal, ScheduleCommand};
use fleet_site_access::read_failed;
use fleet_store::record::{CatchUp, Schedule, Timing};
use fleet_store::state::{jobs, schedules};
use fleet_store::{StateReader, since};
use uuid::Uuid;

use super::find;
use crate::fleet::FleetService;

impl FleetService {
    /// Gives a backfill to the times that waited `before` the schedule was paused or got other times.
    pub(super) async fn keep_waiting_times(&self, name: &str, before: Option<&Schedule>) -> Result<(), Error> {
        let Some(before) = before else { return Ok(()) };
        let mut times = self.dropped_times(name, before)?;
        let Some(first) = times.first().copied() else { return Ok(()) };
        let beyond = times.get(BACKFILL_TIMES_MAX).copied();
        times.truncate(BACKFILL_TIMES_MAX);

        let left_from = |time: Timestamp| {
            let message = format!("schedule `{name}` is changed, but its times that waited since {time} have no jobs");
            let next_step =
                format!("When its backfill has ended, run `fleetctl schedule backfill {name} --from {time}`.");
            Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step)
        };
        let command = ScheduleCommand::Backfill { name: name.to_owned(), id: Uuid::new_v4().as_u128(), times };
        self.propose_schedule(command, "keep the waiting times")
            .await
            .map_err(|error| left_from(first).with_source(error))?;
        beyond.map_or(Ok(()), |time| Err(left_from(time)))
    }

    fn dropped_times(&self, name: &str, before: &Schedule) -> Result<Vec<Timestamp>, Error> {
        let reader = self.site.reader()?;
        let after = find(&reader, name)?;
        let has_dropped = after.is_paused || after.plan.timing != before.plan.timing;
        let is_recorded = jobs::site(&reader).map_err(read_failed)?.gate >= since::WAITING_STARTS;
        if !(has_dropped && is_recorded && catches_up(before) && catches_up(&after)) {
            return Ok(Vec::new());
        }

        let mut times = due_times(before, site_clock().now())?;
        let had_jobs = schedules::job_times(&reader, name).map_err(read_failed)?;
        times.retain(|time| had_jobs.had_job(*time) != Some(true) && Some(time.0) != after.pending);
        if let Some(max) = after.plan.runs_max {
            times.truncate(usize::try_from(max.saturating_sub(after.counts.started)).unwrap_or(usize::MAX));
        }
        Ok(times)
    }
}

fn catches_up(schedule: &Schedule) -> bool {
    schedule.plan.catch_up == CatchUp::All && matches!(schedule.plan.timing, Timing::Every(_) | Timing::Cron { .. })
}

/// The times of `schedule` that wait at `now`, oldest first. There may be a few more than fit into a backfill.
fn due_times(schedule: &Schedule, now: Timestamp) -> Result<Vec<Timestamp>, Error> {
    let mut times = Vec::from_iter(schedule.pending.map(Timestamp));
    if let Some(next) = schedule.next.filter(|next| *next <= now) {
        let from = next.max(Timestamp(now.0.saturating_sub(schedule.plan.catch_up_within_ms)));
        let to = schedule.plan.ends_at.map_or(now, |end| end.min(now));
        // An interval counts from the start of the plan, else from its creation.
        let anchored = Schedule { next: None, created_at: next, ..schedule.clone() };
        times.extend(past_ticks(&anchored, from, to, 2 * BACKFILL_TIMES_MAX)?);
    }
    Ok(times)
}

/// Refuses to delete a schedule for which more times wait than the operator wants to `discard`.
pub(super) fn check_deletion(reader: &StateReader, name: &str, schedule: &Schedule, discard: u64) -> Result<(), Error> {
    if !catches_up(schedule) {
        return Ok(());
    }

    // A pause or other times have moved the waiting times into the backfill.
    let backfill = schedules::backfill(reader, name).map_err(read_failed)?;
    let moved = backfill.map_or(0, |backfill| backfill.waiting.len() as u64);
    let count = waiting_ticks(schedule, site_clock().now())? + moved;
    if count <= discard {
        return Ok(());
    }
    let refusal = Refusal::StartsWaiting { schedule: name.to_owned(), count };
    Err(Error::new(refusal.kind(), refusal.to_string()))
}
