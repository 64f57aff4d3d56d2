//! Jobs that clean up after a cancellation or a missed deadline.
//!
//! The job's robot writes the request into the journal. If no robot holds the job, or the robot leaves it first, the group does.
//!
//! Invariants: a job has a row in `CLEANUPS` from the request until its end, and one in `CLEANUP_TIMES` until the cleanup has a
//! result. Such a job is never paused or retried, and has no other time limit.

pub(crate) mod limit;

use fleet_core::{JobId, Timestamp};
use fleet_store::{Content, Error};

use super::transition::Transition;
use super::{children, control};
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::record::cleanup::{FORCED, TIMED_OUT, report_in, unfinished_error, unfinished_reason};
use crate::jobs::record::{Cleanup, Ending, Job, JobState, JournalRecord, Reason, StopCause};
use crate::jobs::tables::{CLEANUP_TIMES, CLEANUPS};
use crate::queues::fsm::terms;
use crate::{jobs, schedules, since};

/// The time limit of the job's cleanup. `None` if it has none, or no robot can have done anything for it.
pub(crate) fn limit_ms(scope: &Scope<'_, '_>, id: JobId, job: &Job) -> Result<Option<u64>, Error> {
    if scope.site.gate < since::CLEANUPS || job.state.is_ended() {
        return Ok(None);
    }
    let Some(spec) = jobs::spec(scope.transaction, id)? else { return Ok(None) };
    let Some(limit_ms) = spec.cleanup_ms() else { return Ok(None) };

    let has_begun = job.had_robot(&spec) || job.journal_length > 0;
    // The failed attempt has run its own handlers, and the next one has done nothing.
    let awaits_restart = job.assignment.is_none()
        && job.settled.is_some()
        && jobs::next_attempt_from(scope.transaction, id, job)? == Some(0);
    Ok((has_begun && !awaits_restart).then_some(limit_ms))
}

/// The job's robot leaves it. Without a last batch, it may have done more than the journal shows, so the job is not settled.
pub(crate) fn note_release(scope: &Scope<'_, '_>, transition: &mut Transition) -> Result<(), Error> {
    let job = &transition.job;
    let is_outdated = job.settled.zip(job.assignment).is_some_and(|(settled, held)| settled.fence != held.fence);
    if is_outdated && (scope.site.gate >= since::OPEN_STEPS || limit_ms(scope, transition.id, job)?.is_some()) {
        transition.job.settled = None;
    }
    Ok(())
}

/// Lets the job clean up before it reaches the state `end`. Returns false if it must stop at once instead.
pub(crate) fn begin(
    scope: &mut Scope<'_, '_>,
    transition: &mut Transition,
    end: JobState,
    cause: &Reason,
) -> Result<bool, Error> {
    let id = transition.id;
    let Some(limit_ms) = limit_ms(scope, id, &transition.job)? else { return Ok(false) };
    if transition.job.stop > Some(StopCause::CleanUp) {
        return Ok(false);
    }
    if jobs::cleanup(scope.transaction, id)?.is_some() {
        return Ok(true);
    }

    let due = Timestamp(scope.now.0.saturating_add(limit_ms));
    insert(scope, transition, &Cleanup::new(end, cause.clone(), due))?;

    if transition.job.state.has_holder() {
        transition.job.state = JobState::Stopping;
        transition.job.stop = Some(StopCause::CleanUp);
    } else {
        journal_request(scope, transition)?;
        transition.rest(JobState::Queued, None);
        limit::stall(scope, id)?;
    }
    Ok(true)
}

/// Writes the request into the journal, unless a robot has done so.
pub(crate) fn journal_request(scope: &mut Scope<'_, '_>, transition: &mut Transition) -> Result<(), Error> {
    let id = transition.id;
    if jobs::cleanup(scope.transaction, id)?.is_none_or(|cleanup| cleanup.is_journaled) {
        return Ok(());
    }

    if transition.job.journal_length == 0 || jobs::is_retried(scope.transaction, id, &transition.job)? {
        let started = JournalRecord::started(scope.now, schedules::time_of(scope.transaction, id)?)?;
        transition.append(scope, &started)?;
    }
    let cancelled = JournalRecord::cancelled(scope.now)?;
    transition.append(scope, &cancelled)
}

/// The job's workflow has begun to clean up. Without a request, its own timeout has expired.
pub(crate) fn note_journaled(scope: &mut Scope<'_, '_>, transition: &mut Transition) -> Result<(), Error> {
    let id = transition.id;
    if let Some(cleanup) = jobs::cleanup(scope.transaction, id)? {
        return scope.transaction.put(&CLEANUPS, &id, &Cleanup { is_journaled: true, ..cleanup });
    }
    let Some(limit_ms) = limit_ms(scope, id, &transition.job)? else { return Ok(()) };
    if transition.job.stop == Some(StopCause::Pause) {
        transition.job.stop = Some(StopCause::CleanUp);
    }

    let cause = Reason::Text(TIMED_OUT.to_owned());
    let due = Timestamp(scope.now.0.saturating_add(limit_ms));
    insert(scope, transition, &Cleanup { is_journaled: true, ..Cleanup::new(JobState::TimedOut, cause, due) })
}

fn insert(scope: &mut Scope<'_, '_>, transition: &Transition, cleanup: &Cleanup) -> Result<(), Error> {
    scope.transaction.put(&CLEANUPS, &transition.id, cleanup)?;
    scope.transaction.put(&CLEANUP_TIMES, &(cleanup.due, transition.id), &())?;
    terms::review_limit(scope, transition.id, &transition.job)
}

/// Ends a job whose workflow has ended with `error`, if a cleanup was requested. Returns whether that is so.
pub(crate) fn finish(scope: &mut Scope<'_, '_>, transition: &mut Transition, error: &Content) -> Result<bool, Error> {
    let Some(cleanup) = jobs::cleanup(scope.transaction, transition.id)? else { return Ok(false) };
    let report = report_in(error);
    if report.as_ref().is_none_or(|report| report.starts_with(TIMED_OUT)) {
        transition.leave(scope, &Ending::Error(error.clone()))?;
    }

    transition.end(scope, cleanup.end, None);
    let result = report.unwrap_or_else(|| cleanup.failure(error));
    set_result(scope, transition.id, cleanup, result)?;
    Ok(true)
}

/// The reason of a job whose workflow has ended with the `error` of its own timeout.
pub(crate) fn timeout_reason(scope: &Scope<'_, '_>, transition: &Transition, error: &Content) -> Result<Reason, Error> {
    let report = limit_ms(scope, transition.id, &transition.job)?.and_then(|_| report_in(error));
    Ok(report.map_or(Reason::TimeOver, Reason::Text))
}

/// Cancels `job` without waiting for a cleanup.
pub(crate) fn force(scope: &mut Scope<'_, '_>, job: JobId) -> Result<Outcome, Halt> {
    let job = chains::current(scope.transaction, job)?;
    let row = jobs::job(scope.transaction, job)?;
    // The other site may have started the job, and only a plain cancellation can follow it there.
    if row.as_ref().is_some_and(|row| row.state == JobState::Transferring)
        && jobs::spec(scope.transaction, job)?.is_some_and(|spec| spec.cleanup_ms().is_some())
    {
        return Err(Refusal::WrongState { job, state: JobState::Transferring, wanted: JobState::Queued }.into());
    }
    if row.map(|row| limit_ms(scope, job, &row)).transpose()?.flatten().is_none() {
        return control::stop(scope, job, StopCause::Cancel);
    }

    let cause = children::cancelled(scope, job)?;
    let skipped = Cleanup::new(JobState::Cancelled, cause, scope.now);
    let cleanup = jobs::cleanup(scope.transaction, job)?.unwrap_or(skipped);
    Ok(Outcome::Changed { state: cut_short(scope, job, cleanup, FORCED)? })
}

fn cut_short(scope: &mut Scope<'_, '_>, job: JobId, cleanup: Cleanup, result: &str) -> Result<JobState, Halt> {
    let mut transition = Transition::load(scope, job)?;
    if transition.job.state.has_holder() {
        transition.job.state = JobState::Stopping;
        transition.job.stop = Some(StopCause::Cancel);
    } else {
        transition.end(scope, cleanup.end, None);
    }

    if cleanup.result.is_none() {
        set_result(scope, job, cleanup, result.to_owned())?;
    }
    Ok(transition.save(scope)?)
}

fn set_result(scope: &mut Scope<'_, '_>, id: JobId, cleanup: Cleanup, result: String) -> Result<(), Error> {
    scope.transaction.remove(&CLEANUP_TIMES, &(cleanup.due, id))?;
    scope.transaction.put(&CLEANUPS, &id, &Cleanup { result: Some(result), ..cleanup })
}

/// Gives a `job` that ends in any way the state and reason of its cleanup. A workflow that has done all its work stays completed.
pub(crate) fn conclude(scope: &mut Scope<'_, '_>, id: JobId, job: &mut Job) -> Result<(), Error> {
    let Some(cleanup) = jobs::cleanup(scope.transaction, id)? else { return Ok(()) };
    scope.transaction.remove(&CLEANUPS, &id)?;
    scope.transaction.remove(&CLEANUP_TIMES, &(cleanup.due, id))?;

    if job.state == JobState::Completed {
        return Ok(());
    }

    job.state = if cleanup.fails_job() { JobState::Failed } else { cleanup.end };
    let reason = cleanup.reason(job.state, job.reason.as_ref());
    if job.state == JobState::Failed && jobs::ending(scope.transaction, id)?.is_none() {
        scope.put_ending(id, &Ending::Error(unfinished_error(&reason)?))?;
    }
    job.reason = Some(if job.state == JobState::Failed { unfinished_reason(&reason) } else { Reason::Text(reason) });
    Ok(())
}
