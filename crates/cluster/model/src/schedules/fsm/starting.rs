//! Starts the jobs of a schedule, and applies its overlap policy.

use std::time::Duration;

use fleet_core::limits::{OCCURRENCES_KEPT_MAX, SCHEDULED_JOBS_MAX};
use fleet_core::{JobId, Timestamp};
use fleet_store::{Content, Error};

use super::{backfills, backlog, earlier_jobs, job_times, save};
use crate::command::Refusal;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::cleanup;
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::{Job, JobState, Reason};
use crate::queues::record::{ScheduledBy, Terms};
use crate::schedules::record::{Occurrence, OccurrenceResult, Overlap, Schedule, SchedulePlan, Timing};
use crate::schedules::tables::{SCHEDULED_JOBS, SCHEDULED_TIMES};
use crate::{jobs, queues, schedules, since};

/// How often a job looks whether the job that it replaces has cleaned up.
const CLEANUP_CHECK_EVERY: Duration = Duration::from_secs(10);

/// A job to start.
pub(super) struct Start<'a> {
    pub(super) job: JobId,
    /// Time of the tick, milliseconds, or place of the event.
    pub(super) tick: u64,
    pub(super) input: &'a Content,
    pub(super) cause: Cause,
}

/// Why a job starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Tick,
    Event,
    Operator,
}

/// Starts a job while `earlier` ones of the schedule have not ended, or decides that it waits or is skipped. The caller
/// notes the result.
pub(super) fn begin(
    scope: &mut Scope<'_, '_>,
    name: &str,
    schedule: &mut Schedule,
    start: &Start<'_>,
    earlier: usize,
) -> Result<OccurrenceResult, Error> {
    // Only ticks are limited: they need no request, so they could create jobs without end. A lost event would be a lost
    // request.
    let is_full = start.cause == Cause::Tick && earlier as u64 >= SCHEDULED_JOBS_MAX;
    let overlap = match schedule.plan.overlap {
        // A tick waits for the job of a backfill. It is not skipped for it, and does not cancel it.
        Overlap::Skip | Overlap::Drop | Overlap::CancelPrevious if earlier > 0 && backfills::has_job(scope, name)? => {
            Overlap::Queue
        }
        overlap => overlap,
    };
    match overlap {
        _ if earlier == 0 => {}
        Overlap::Queue if start.cause == Cause::Event => {}
        Overlap::Queue if schedule.pending.is_none() => {
            schedule.pending = Some(start.tick);
            return Ok(OccurrenceResult::Pending);
        }
        Overlap::Queue | Overlap::Skip | Overlap::Drop => return Ok(OccurrenceResult::Overlapped),
        Overlap::Allow if is_full => return Ok(OccurrenceResult::LimitReached),
        Overlap::CancelPrevious if start.cause == Cause::Tick && longest_cleanup_ms(scope, name)?.is_some() => {
            if let Some(replaced) = schedule.pending.replace(start.tick) {
                note(schedule, replaced, scope.now, OccurrenceResult::Overlapped);
            }
            return Ok(OccurrenceResult::Pending);
        }
        Overlap::Allow | Overlap::CancelPrevious => {}
    }
    accept_or_note(scope, name, &schedule.plan, start)
}

/// How long the jobs of a schedule may clean up if they are cancelled now. That could undo the work of the next job.
fn longest_cleanup_ms(scope: &Scope<'_, '_>, name: &str) -> Result<Option<u64>, Error> {
    let mut longest = None;
    for job in earlier_jobs(scope, name)? {
        if let Some(row) = jobs::job(scope.transaction, job)? {
            longest = cleanup::limit_ms(scope, job, &row)?.max(longest);
        }
    }
    Ok(longest)
}

/// Postpones the first start of the queued `job` while a job that it replaces cleans up, which may exceed the time limit.
pub(crate) fn await_cleanups(scope: &Scope<'_, '_>, id: JobId, job: &mut Job) -> Result<(), Error> {
    if scope.site.gate < since::TIME || job.attempt > 0 || job.wake_at.is_some() {
        return Ok(());
    }
    let Some(by) = queues::terms(scope.transaction, id)?.and_then(|terms| terms.schedule) else { return Ok(()) };
    let schedule = schedules::schedule(scope.transaction, &by.schedule)?;
    if schedule.is_some_and(|schedule| schedule.plan.overlap != Overlap::CancelPrevious) {
        return Ok(());
    }

    for earlier in earlier_jobs(scope, &by.schedule)? {
        if earlier != id && jobs::cleanup(scope.transaction, earlier)?.is_some() {
            job.wake_at = Some(scope.now.saturating_add(CLEANUP_CHECK_EVERY));
            job.reason = Some(Reason::Text(format!("it waits for the cleanup of job {earlier}")));
            break;
        }
    }
    Ok(())
}

/// Does the same for the job `id`, which an operator has just started. It replaces no job, so only begun cleanups count.
pub(super) fn postpone_for_cleanups(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Halt> {
    let Some(mut job) = jobs::job(scope.transaction, id)?.filter(|job| job.state == JobState::Queued) else {
        return Ok(());
    };
    let wake_at = job.wake_at;
    await_cleanups(scope, id, &mut job)?;

    if job.wake_at != wake_at {
        let mut transition = Transition::load(scope, id)?;
        transition.job = job;
        transition.save(scope)?;
    }
    Ok(())
}

/// Accepts a job. A refusal is a result, so that the schedule continues with its next tick.
pub(super) fn accept_or_note(
    scope: &mut Scope<'_, '_>,
    name: &str,
    plan: &SchedulePlan,
    start: &Start<'_>,
) -> Result<OccurrenceResult, Error> {
    match accept(scope, name, plan, start) {
        Ok(()) => Ok(OccurrenceResult::Started(start.job)),
        Err(Halt::Refused(Refusal::QueueFull(_))) => Ok(OccurrenceResult::LimitReached),
        Err(Halt::Refused(_)) => Ok(OccurrenceResult::Refused),
        Err(Halt::Store(error)) => Err(error),
    }
}

/// Accepts a job of a schedule with the rules of its queue.
pub(super) fn accept(
    scope: &mut Scope<'_, '_>,
    name: &str,
    plan: &SchedulePlan,
    start: &Start<'_>,
) -> Result<(), Halt> {
    let rules = queues::queue(scope.transaction, &plan.queue)?.map(|queue| queue.rules).unwrap_or_default();
    // Only a job can store an event, so it is created now, and waits for the limit of the cleanups.
    let replaces = start.cause == Cause::Event && plan.overlap == Overlap::CancelPrevious;
    let cleanup_ms = if replaces { longest_cleanup_ms(scope, name)? } else { None };
    let cleaned_at = cleanup_ms.map(|limit_ms| scope.now.saturating_add(Duration::from_millis(limit_ms)));
    let not_before = not_before(plan, start, scope.now).max(cleaned_at);
    let starts_at = not_before.unwrap_or(scope.now);
    let terms = Terms {
        queue: plan.queue.clone(),
        retries: rules.retries,
        not_before,
        start_by: rules.start_within_ms.map(|within| starts_at.saturating_add(Duration::from_millis(within))),
        run_max_ms: rules.run_max_ms,
        schedule: Some(ScheduledBy { schedule: name.to_owned(), tick: start.tick }),
        ..Terms::default()
    };
    let submission = Submission {
        job: start.job,
        spec: plan.spec.clone(),
        priority: plan.priority,
        input: start.input.clone(),
        definition: None,
    };
    queues::fsm::accept(scope, &submission, &terms, None)?;
    if start.cause != Cause::Event && scope.site.gate >= since::BACKFILLS {
        scope.transaction.put(&SCHEDULED_TIMES, &start.job, &Timestamp(start.tick))?;
    }
    Ok(())
}

/// Gives a retry the time for which the job that it retries was scheduled.
pub(crate) fn inherit_time(scope: &mut Scope<'_, '_>, submission: &Submission) -> Result<(), Error> {
    let Some(ended) = submission.spec.retry_of else { return Ok(()) };
    match schedules::time_of(scope.transaction, ended)? {
        Some(time) => scope.transaction.put(&SCHEDULED_TIMES, &submission.job, &time),
        None => Ok(()),
    }
}

/// The random delay of a job, derived from its id.
fn not_before(plan: &SchedulePlan, start: &Start<'_>, now: Timestamp) -> Option<Timestamp> {
    let from = match start.cause {
        // The clock of an earlier leader may have been ahead of this one.
        Cause::Tick => now.min(Timestamp(start.tick)),
        Cause::Event => now,
        Cause::Operator => return None,
    };
    let delay = start.job.0.as_u128() % (u128::from(plan.jitter_ms) + 1);
    let at = from.saturating_add(Duration::from_millis(u64::try_from(delay).unwrap_or_default()));
    Some(at).filter(|at| *at > now)
}

/// Records the result of a tick or event. It replaces an earlier `Pending` of the tick.
pub(super) fn note(schedule: &mut Schedule, tick: u64, at: Timestamp, result: OccurrenceResult) {
    let counts = &mut schedule.counts;
    match &result {
        OccurrenceResult::Started(_) => counts.started += 1,
        OccurrenceResult::Pending => {}
        OccurrenceResult::Missed { count } => counts.missed += count,
        OccurrenceResult::Overlapped
        | OccurrenceResult::LimitReached
        | OccurrenceResult::Refused
        | OccurrenceResult::FiredEarly => {
            counts.skipped += 1;
        }
    }
    schedule.recent.retain(|earlier| (earlier.tick, &earlier.result) != (tick, &OccurrenceResult::Pending));
    if schedule.recent.len() >= OCCURRENCES_KEPT_MAX {
        schedule.recent.remove(0);
    }
    schedule.recent.push(Occurrence { tick, at, result });
}

/// A job of a schedule has ended. A tick that waits for it comes before the next time of a backfill.
pub(crate) fn job_ended(scope: &mut Scope<'_, '_>, job: JobId, by: &ScheduledBy) -> Result<(), Error> {
    let name = &by.schedule;
    scope.transaction.remove(&SCHEDULED_JOBS, &(name.clone(), job))?;
    continue_ticks(scope, name)?;
    backlog::plan_next(scope, name)?;
    backfills::advance(scope, name)
}

/// After the last job of a schedule: starts the tick that waits for it, or sets the next tick of `after`.
fn continue_ticks(scope: &mut Scope<'_, '_>, name: &str) -> Result<(), Error> {
    let Some(known) = schedules::schedule(scope.transaction, name)?.filter(|known| !known.is_paused) else {
        return Ok(());
    };
    if !schedules::running(scope.transaction, name, 1)?.is_empty() {
        return Ok(());
    }
    let mut schedule = known.clone();
    let mut has_started = false;
    if let Some(tick) = schedule.pending.take() {
        let job = JobId::of_tick(known.id, tick);
        let start = Start { job, tick, input: &known.plan.input, cause: Cause::Tick };
        let result = match known.is_active() {
            true => accept_or_note(scope, name, &known.plan, &start)?,
            // Operators have started the last jobs.
            false => OccurrenceResult::Overlapped,
        };
        has_started = result == OccurrenceResult::Started(job);
        if has_started {
            job_times::note_pending(scope, name, Timestamp(tick))?;
        }
        note(&mut schedule, tick, scope.now, result);
    }
    if !has_started {
        schedule.next = next_after_end(&known.plan, scope.now).or(schedule.next);
    }
    if schedule == known {
        return Ok(());
    }
    save(scope, name, Some(&known), schedule)
}

/// The next tick of an `after` schedule whose last job ended at `now`; `None` for other schedules.
pub(super) fn next_after_end(plan: &SchedulePlan, now: Timestamp) -> Option<Timestamp> {
    let Timing::After(delay_ms) = plan.timing else { return None };
    let next = now.saturating_add(Duration::from_millis(delay_ms));
    Some(next.max(plan.starts_at.unwrap_or_default()))
}

/// Whether a schedule cancels `job` because it has started the next one.
pub(crate) fn is_replaced(scope: &Scope<'_, '_>, job: JobId) -> Result<bool, Error> {
    let terms = queues::terms(scope.transaction, job)?;
    let Some(by) = terms.and_then(|terms| terms.schedule) else { return Ok(false) };
    let schedule = schedules::schedule(scope.transaction, &by.schedule)?;
    Ok(schedule.is_some_and(|schedule| {
        schedule.plan.overlap == Overlap::CancelPrevious
            && schedule.recent.last().is_some_and(|last| last.tick > by.tick)
    }))
}
