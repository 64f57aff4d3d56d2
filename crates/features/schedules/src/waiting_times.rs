//! The due times of a schedule that catches up on all of them.
//!
//! They exist only as a next tick in the past, which a pause or other times replace. So the command for such a change carries them,
//! and they join the schedule's backfill in the same log entry.

use fleet_core::limits::BACKFILL_TIMES_MAX;
use fleet_core::{Clock, Error, ErrorKind, Timestamp, site_clock};
use fleet_model::command::Refusal;
use fleet_model::schedules::record::{CatchUp, Schedule, SchedulePlan, Timing};
use fleet_model::{jobs, schedules, since};
use fleet_node::decisions::schedules::{past_ticks, waiting_ticks};
use fleet_site_access::read_failed;
use fleet_store::StateReader;

/// The times that a change of a schedule would drop.
#[derive(Default)]
pub(super) struct WaitingTimes {
    /// Those that fit into its backfill, oldest first.
    pub(super) kept_ms: Vec<u64>,
    /// The first one that does not fit.
    beyond: Option<Timestamp>,
}

impl WaitingTimes {
    /// The times of `schedule` if it gets the settings `plan`.
    pub(super) fn of_change(
        reader: &StateReader,
        name: &str,
        schedule: Option<&Schedule>,
        plan: &SchedulePlan,
    ) -> Result<Self, Error> {
        let Some(schedule) = schedule.filter(|known| known.plan.timing != plan.timing && catches_up(plan)) else {
            return Ok(Self::default());
        };

        // The time that waits for an earlier job stays.
        let changed = SchedulePlan { runs_max: plan.runs_max, ..schedule.plan.clone() };
        Self::of_pause(reader, name, &Schedule { pending: None, plan: changed, ..schedule.clone() })
    }

    /// The times of `schedule` if it is paused.
    pub(super) fn of_pause(reader: &StateReader, name: &str, schedule: &Schedule) -> Result<Self, Error> {
        if !catches_up(&schedule.plan) || jobs::site(reader).map_err(read_failed)?.gate < since::WAITING_STARTS {
            return Ok(Self::default());
        }

        let mut times = due_times(schedule, site_clock().now())?;
        if let Some(max) = schedule.plan.runs_max {
            times.truncate(usize::try_from(max.saturating_sub(schedule.counts.started)).unwrap_or(usize::MAX));
        }

        let backfill = schedules::backfill(reader, name).map_err(read_failed)?;
        let room = BACKFILL_TIMES_MAX.saturating_sub(backfill.map_or(0, |backfill| backfill.waiting.len()));
        Ok(Self { kept_ms: times.iter().take(room).map(|time| time.0).collect(), beyond: times.get(room).copied() })
    }

    /// After the change of the schedule `name`, fails if some of its times have no jobs.
    pub(super) fn check_all_kept(&self, name: &str) -> Result<(), Error> {
        let Some(time) = self.beyond else { return Ok(()) };
        let message = format!("schedule `{name}` is changed, but its times that waited since {time} have no jobs");
        let next_step = format!("When its backfill has ended, run `fleetctl schedule backfill {name} --from {time}`.");
        Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step))
    }
}

fn catches_up(plan: &SchedulePlan) -> bool {
    plan.catch_up == CatchUp::All && matches!(plan.timing, Timing::Every(_) | Timing::Cron { .. })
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
    if !catches_up(&schedule.plan) {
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
