//! Backfills: jobs for past times of a schedule.
//!
//! One command stores all times, and the end of each job starts the next one. So no leader takes part, and an election
//! loses and repeats no time.
//!
//! Invariant: at most one job of a schedule's backfills has not ended.

use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use super::starting::{Cause, Start, accept_or_note, note};
use super::{check_room, job_times, load, save};
use crate::command::{ManagedObject, Outcome};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::schedules::record::{Backfill, DroppedTimes, OccurrenceResult, Overlap};
use crate::schedules::tables::{BACKFILLS, DROPPED_TIMES, SCHEDULED_JOBS};
use crate::{schedules, since};

/// Stores the backfill `id` of a schedule, and starts its first job if it can.
pub(super) fn begin(scope: &mut Scope<'_, '_>, name: &str, id: u128, times: &[Timestamp]) -> Result<Outcome, Halt> {
    load(scope, name)?;
    let job = match schedules::backfill(scope.transaction, name)? {
        Some(known) if known.id == id => return Ok(Outcome::Unchanged),
        Some(known) if !known.waiting.is_empty() => return Err(ManagedObject::Schedule.changed(name).into()),
        known => known.and_then(|known| known.job),
    };
    check_room(scope, 1)?;
    scope.transaction.remove(&DROPPED_TIMES, &name.to_owned())?;
    scope.transaction.put(&BACKFILLS, &name.to_owned(), &Backfill { id, waiting: times.to_vec(), started: 0, job })?;
    advance(scope, name)?;
    Ok(Outcome::Done)
}

/// Adds the due times that a pause or a change has dropped to the schedule's backfill.
pub(super) fn take_over(scope: &mut Scope<'_, '_>, name: &str, mut times: Vec<Timestamp>) -> Result<(), Halt> {
    let pending = load(scope, name)?.pending;
    let mut backfill = match schedules::backfill(scope.transaction, name)? {
        Some(known) if !known.waiting.is_empty() => known,
        known => {
            Backfill { id: scope.now.0.into(), waiting: Vec::new(), started: 0, job: known.and_then(|one| one.job) }
        }
    };

    times.retain(|time| Some(time.0) != pending && !backfill.waiting.contains(time));
    if times.is_empty() {
        return Ok(());
    }

    let last_earlier = backfill.waiting.last().map(|time| time.0);
    job_times::change(scope, name, |times| times.before_gaps_ms.extend(last_earlier))?;
    backfill.waiting.extend(times);
    scope.transaction.remove(&DROPPED_TIMES, &name.to_owned())?;
    scope.transaction.put(&BACKFILLS, &name.to_owned(), &backfill)?;
    Ok(advance(scope, name)?)
}

/// Drops the times that have no job yet.
pub(super) fn cancel(scope: &mut Scope<'_, '_>, name: &str) -> Result<Outcome, Halt> {
    load(scope, name)?;
    let Some(known) = unfinished(scope, name)? else { return Ok(Outcome::Unchanged) };
    if scope.site.gate >= since::TIME {
        let dropped = DroppedTimes(u32::try_from(known.waiting.len()).unwrap_or(u32::MAX));
        scope.transaction.put(&DROPPED_TIMES, &name.to_owned(), &dropped)?;
    }
    scope.transaction.put(&BACKFILLS, &name.to_owned(), &Backfill { waiting: Vec::new(), ..known })?;
    Ok(Outcome::Done)
}

/// Starts the job of the next time, unless the schedule is paused or the job must wait for another one. If the site
/// refuses the job, the time stays for the next call.
pub(super) fn advance(scope: &mut Scope<'_, '_>, name: &str) -> Result<(), Error> {
    let Some(mut backfill) = unfinished(scope, name)? else { return Ok(()) };
    let Some(known) = schedules::schedule(scope.transaction, name)?.filter(|known| !known.is_paused) else {
        return Ok(());
    };
    let must_wait = match known.plan.overlap {
        Overlap::Allow => has_job(scope, name)?,
        _ => !schedules::running(scope.transaction, name, 1)?.is_empty(),
    };
    if must_wait {
        return Ok(());
    }
    let tick = backfill.waiting.remove(0).0;
    let job = JobId::of_tick(known.id ^ backfill.id, tick);
    let start = Start { job, tick, input: &known.plan.input, cause: Cause::Operator };
    let result = accept_or_note(scope, name, &known.plan, &start)?;
    if result != OccurrenceResult::Started(job) {
        return Ok(());
    }
    let next = backfill.waiting.first().copied();
    job_times::change(scope, name, |times| times.add_backfilled(Timestamp(tick), next))?;
    let backfill = Backfill { started: backfill.started + 1, job: Some(job), ..backfill };
    scope.transaction.put(&BACKFILLS, &name.to_owned(), &backfill)?;
    let mut schedule = known.clone();
    note(&mut schedule, tick, scope.now, result);
    save(scope, name, Some(&known), schedule)
}

/// Whether a backfill of the schedule has a job that has not ended.
pub(super) fn has_job(scope: &Scope<'_, '_>, name: &str) -> Result<bool, Error> {
    let Some(job) = schedules::backfill(scope.transaction, name)?.and_then(|known| known.job) else { return Ok(false) };
    let job = chains::current(scope.transaction, job)?;
    Ok(scope.transaction.get(&SCHEDULED_JOBS, &(name.to_owned(), job))?.is_some())
}

fn unfinished(scope: &Scope<'_, '_>, name: &str) -> Result<Option<Backfill>, Error> {
    Ok(schedules::backfill(scope.transaction, name)?.filter(|known| !known.waiting.is_empty()))
}
