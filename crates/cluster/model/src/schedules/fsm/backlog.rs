//! Starts that wait: the events that a schedule has selected, and whose jobs it cannot create yet.
//!
//! The entry that moves a read position either creates the job, or stores its whole input here. So a waiting start depends
//! neither on the retention of events nor on the schedule's later settings. Commands that fire timers create the jobs, oldest first.
//!
//! Invariants: a start leaves only with its job, by `Discard`, or by the overlap `drop`. A backlog has a time unless it waits for a change
//! of its schedule or for the end of a job, and both call [`plan_next`].

use std::time::Duration;

use fleet_core::limits::{PURGED_ROWS_PER_ENTRY_MAX, SCHEDULES_MAX};
use fleet_core::{JobId, Timestamp};
use fleet_store::numbered::Numbered;
use fleet_store::{Content, Error, StateRead};

use super::starting::{Cause, Start, accept_or_note, note};
use super::{cancel_earlier, earlier_jobs, load, save};
use crate::command::{Outcome, Refusal};
use crate::events::EVERY_TYPE;
use crate::events::reach::Reach;
use crate::events::record::{EventOrigin, EventPlace};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::queue;
use crate::jobs::record::{JobState, Reason};
use crate::schedules::record::backlog::{Backlog, FILE_LOST, Obstacle, WaitingStart};
use crate::schedules::record::{OccurrenceResult, Overlap, Schedule};
use crate::schedules::tables::{BACKLOG_TIMES, BACKLOGS, DISCARDED_STARTS, WAITING_STARTS};
use crate::{jobs, schedules};

/// Most schedules whose starts get jobs in one entry.
const SCHEDULES_PER_ENTRY_MAX: usize = 10;
/// Most jobs of each of them.
const STARTS_PER_ENTRY_MAX: usize = 100;
/// The pause after the site has refused a job.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// Moves the read position to `upto`. Each of the `starts` gets its job or waits, unless it is outside the schedule's life.
pub(super) fn accept(
    scope: &mut Scope<'_, '_>,
    name: &str,
    known: &Schedule,
    upto: EventPlace,
    starts: &[(EventPlace, Content)],
    job_of: impl Fn(EventPlace) -> JobId,
) -> Result<Outcome, Halt> {
    let mut schedule = Schedule { read: upto, ..known.clone() };
    let mut replaced = Vec::new();
    for (place, input) in starts {
        if !schedule.has_runs_left() || !schedule.plan.is_open(scope.now) {
            break;
        }
        let start = WaitingStart { job: job_of(*place), input: input.clone(), has_lost_file: false };
        let backlog = schedules::backlog(scope.transaction, name)?;
        if backlog.is_some() || !try_start(scope, name, &mut schedule, place.0, &start, &mut replaced)? {
            let mut backlog = backlog.unwrap_or(Backlog { after: place.0.saturating_sub(1), ..Backlog::default() });
            backlog.count += 1;
            backlog.bytes += input.length();
            scope.count_blob(input)?;
            scope.transaction.put(&WAITING_STARTS, &(known.id, place.0), &start)?;
            write(scope, name, backlog)?;
        }
    }

    save(scope, name, Some(known), schedule)?;
    cancel_earlier(scope, known.plan.overlap, replaced)?;
    Ok(Outcome::Done)
}

/// Creates the job of `start` if nothing prevents it, and adds the earlier jobs to `replaced`. Returns false if it must wait.
fn try_start(
    scope: &mut Scope<'_, '_>,
    name: &str,
    schedule: &mut Schedule,
    place: u64,
    start: &WaitingStart,
    replaced: &mut Vec<JobId>,
) -> Result<bool, Error> {
    if schedules::obstacle(scope.transaction, name, schedule, scope.now)?.is_some() {
        return Ok(false);
    }
    let earlier = earlier_jobs(scope, name)?;
    if schedule.plan.overlap == Overlap::Drop && !earlier.is_empty() {
        note(schedule, place, scope.now, OccurrenceResult::Overlapped);
        return Ok(true);
    }

    let wanted = Start { job: start.job, tick: place, input: &start.input, cause: Cause::Event };
    let result = accept_or_note(scope, name, &schedule.plan, &wanted)?;
    if result != OccurrenceResult::Started(start.job) {
        return Ok(false);
    }

    note(schedule, place, scope.now, result);
    replaced.extend(earlier);
    Ok(true)
}

/// Sets when the waiting starts of a schedule are tried next, after a change that may have removed their obstacle.
pub(super) fn plan_next(scope: &mut Scope<'_, '_>, name: &str) -> Result<(), Error> {
    let Some(backlog) = schedules::backlog(scope.transaction, name)? else { return Ok(()) };
    let Some(schedule) = schedules::schedule(scope.transaction, name)? else { return Ok(()) };
    let due_ms = match schedules::obstacle(scope.transaction, name, &schedule, scope.now)? {
        None => Some(0),
        Some(Obstacle::NotBegun(start)) => Some(start.0),
        Some(Obstacle::Paused | Obstacle::Ended | Obstacle::EarlierJob) => None,
    };
    write(scope, name, Backlog { due_ms, ..backlog })
}

/// Does the same for all schedules, because the site's time was set back.
pub(crate) fn plan_all(scope: &mut Scope<'_, '_>) -> Result<(), Error> {
    all(scope)?.iter().try_for_each(|(name, _)| plan_next(scope, name))
}

/// Creates a limited number of jobs for due backlogs, and deletes discarded starts. Returns the number of jobs, and whether
/// there is more to do.
pub(crate) fn fire(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let mut started = 0;
    for (_, name) in queue::due(scope.transaction, &BACKLOG_TIMES, scope.due_until(), SCHEDULES_PER_ENTRY_MAX)? {
        started += release(scope, &name)?;
    }

    let has_discarded = delete_discarded(scope)?;
    let has_due = !queue::due(scope.transaction, &BACKLOG_TIMES, scope.due_until(), 1)?.is_empty();
    Ok((started, has_discarded || has_due))
}

/// Creates the jobs of a schedule's oldest starts, and returns their number.
fn release(scope: &mut Scope<'_, '_>, name: &str) -> Result<u32, Halt> {
    let Some(mut backlog) = schedules::backlog(scope.transaction, name)? else { return Ok(0) };
    let known = load(scope, name)?;
    let after = (known.id, backlog.after);
    let oldest = scope.transaction.scan(&WAITING_STARTS, &known.id, Some(&after), STARTS_PER_ENTRY_MAX)?;

    let mut schedule = known.clone();
    let mut replaced = Vec::new();
    let mut without_file = Vec::new();
    let mut started = 0;
    for (row @ (_, place), start) in oldest {
        if !try_start(scope, name, &mut schedule, place, &start, &mut replaced)? {
            break;
        }
        scope.transaction.remove(&WAITING_STARTS, &row)?;
        scope.release_blob(&start.input)?;
        backlog.after = place;
        backlog.count -= 1;
        backlog.bytes -= start.input.length();
        without_file.extend(start.has_lost_file.then_some(start.job));
        started += 1;
    }
    write(scope, name, backlog)?;
    save(scope, name, Some(&known), schedule)?;

    // Without an obstacle of the schedule, the site has refused the job. Nothing announces that it has room again.
    let is_refused = |backlog: &Backlog| started == 0 && backlog.due_ms == Some(0);
    if let Some(backlog) = schedules::backlog(scope.transaction, name)?.filter(is_refused) {
        let due_ms = Some(scope.now.saturating_add(RETRY_AFTER).0);
        write(scope, name, Backlog { due_ms, ..backlog })?;
    }

    cancel_earlier(scope, known.plan.overlap, replaced)?;
    without_file.into_iter().try_for_each(|job| stop_unstarted(scope, job))?;
    Ok(started)
}

/// The file of the event at `place` no longer has its content. Its job would read another one, so it becomes a dead letter,
/// unless it has begun.
pub(crate) fn lose_file(scope: &mut Scope<'_, '_>, name: &str, schedule: u128, place: EventPlace) -> Result<(), Halt> {
    let Some(start) = schedules::waiting_start(scope.transaction, name, schedule, place)? else {
        return stop_unstarted(scope, JobId::of_tick(schedule, place.0));
    };
    Ok(scope.transaction.put(&WAITING_STARTS, &(schedule, place.0), &WaitingStart { has_lost_file: true, ..start })?)
}

fn stop_unstarted(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Halt> {
    let row = jobs::job(scope.transaction, job)?;
    if !row.is_some_and(|row| row.attempt == 0 && matches!(row.state, JobState::Queued | JobState::Suspended)) {
        return Ok(());
    }
    let mut transition = Transition::load(scope, job)?;
    transition.end(scope, JobState::DeadLettered, Some(Reason::Text(FILE_LOST.to_owned())));
    transition.save(scope)?;
    Ok(())
}

/// Drops the waiting starts of a schedule, unless there are more than `count`.
pub(super) fn discard(scope: &mut Scope<'_, '_>, name: &str, count: u64) -> Result<Outcome, Halt> {
    let known = load(scope, name)?;
    check_at_most(scope, name, count)?;
    if schedules::backlog(scope.transaction, name)?.is_none() {
        return Ok(Outcome::Unchanged);
    }

    scope.transaction.put(&DISCARDED_STARTS, &(known.id, known.read.0), &())?;
    write(scope, name, Backlog::default())?;
    Ok(Outcome::Done)
}

/// Refuses a command if more than `count` starts wait for the schedule `name`.
pub(super) fn check_at_most(scope: &Scope<'_, '_>, name: &str, count: u64) -> Result<(), Halt> {
    match schedules::backlog(scope.transaction, name)?.filter(|backlog| backlog.count > count) {
        Some(backlog) => Err(Refusal::StartsWaiting { schedule: name.to_owned(), count: backlog.count }.into()),
        None => Ok(()),
    }
}

/// Refuses an event of this type if a schedule that may receive it is full.
pub(crate) fn check_readers(scope: &Scope<'_, '_>, type_name: &str, origin: &EventOrigin) -> Result<(), Halt> {
    for (name, Numbered(backlog)) in all(scope)? {
        if !backlog.is_full() {
            continue;
        }
        let schedule = load(scope, &name)?;
        let types = schedule.awaited_types(scope.site.gate);
        let is_awaited = types.iter().any(|awaited| awaited == type_name || awaited == EVERY_TYPE);
        if !is_awaited || !schedule.plan.is_open(scope.now) {
            continue;
        }

        let is_own = origin.name == name;
        if is_own || Reach::of(&schedule.plan.spec).receives(scope.transaction, type_name, Some(origin))? {
            return Err(Refusal::BacklogFull(backlog.count).into());
        }
    }
    Ok(())
}

/// Deletes a limited number of discarded starts. Returns whether there are more.
fn delete_discarded(scope: &mut Scope<'_, '_>) -> Result<bool, Error> {
    let Some((last, ())) = scope.transaction.scan(&DISCARDED_STARTS, &(), None, 1)?.pop() else { return Ok(false) };
    let mut rows = scope.transaction.scan(&WAITING_STARTS, &last.0, None, PURGED_ROWS_PER_ENTRY_MAX)?;
    rows.retain(|(row, _)| *row <= last);
    if rows.len() < PURGED_ROWS_PER_ENTRY_MAX {
        scope.transaction.remove(&DISCARDED_STARTS, &last)?;
    }

    for (row, start) in rows {
        scope.transaction.remove(&WAITING_STARTS, &row)?;
        scope.release_blob(&start.input)?;
    }
    Ok(!scope.transaction.scan(&DISCARDED_STARTS, &(), None, 1)?.is_empty())
}

fn all(scope: &Scope<'_, '_>) -> Result<Vec<(String, Numbered<Backlog>)>, Error> {
    scope.transaction.scan(&BACKLOGS, &(), None, usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX))
}

/// Writes a backlog with its time, or removes it if it is empty.
fn write(scope: &mut Scope<'_, '_>, name: &str, backlog: Backlog) -> Result<(), Error> {
    let name = name.to_owned();
    let before = scope.transaction.take(&BACKLOGS, &name)?.and_then(|row| row.0.due_ms);
    let after = backlog.due_ms.filter(|_| backlog.count > 0);
    scope.change_due(&BACKLOG_TIMES, &name, before.map(Timestamp), after.map(Timestamp))?;
    if backlog.count > 0 {
        scope.transaction.put(&BACKLOGS, &name, &Numbered(backlog))?;
    }
    if before != after || backlog.count == 0 {
        scope.emit(Event::SchedulesChanged);
    }
    Ok(())
}
