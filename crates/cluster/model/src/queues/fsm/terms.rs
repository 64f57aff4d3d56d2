//! The terms of jobs: their rows, their place in a queue, and their time limits.
//!
//! Invariants: a job with terms has exactly one row in `JOBS_BY_QUEUE`, and one in `TIME_LIMITS` exactly while a time
//! limit applies to it. The counters of its queue match the rows. Jobs without terms have no row in these tables.

use fleet_core::JobId;
use fleet_core::limits::{RETRIES_MAX, TIME_LIMITS_PER_ENTRY_MAX};
use fleet_store::{Error, StateRead};

use super::batches;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::cleanup;
use crate::jobs::fsm::transition::Transition;
use crate::jobs::index::time_limit;
use crate::jobs::record::{Job, JobState, Reason, StopCause};
use crate::queues::record::{DEFAULT_QUEUE, Terms};
use crate::queues::tables::{
    JOBS_BY_QUEUE, NAMESPACE_REFERENCES, QUEUE_COUNTERS, REFERENCES, RESOLUTIONS, TERMS, TERMS_USES, TIME_LIMITS,
};
use crate::retries::tables::FAILED_ATTEMPTS;
use crate::schedules::tables::{SCHEDULED_JOBS, SCHEDULED_TIMES};
use crate::{jobs, queues, schedules, since};

/// Writes the terms of a new job, before its first save.
pub(crate) fn begin(scope: &mut Scope<'_, '_>, id: JobId, job: &mut Job, terms: &Terms) -> Result<(), Error> {
    scope.transaction.put(&TERMS, &id, terms)?;
    if let Some(reference) = &terms.reference {
        take_reference(scope, id, &terms.queue, reference)?;
    }
    if let Some(by) = &terms.schedule {
        scope.transaction.put(&SCHEDULED_JOBS, &(by.schedule.clone(), id), &())?;
    }
    postpone(scope, id, job)
}

/// Gives a reference to the job `id`, whose specification is stored. A job that it retries loses the reference.
fn take_reference(scope: &mut Scope<'_, '_>, id: JobId, queue: &str, reference: &str) -> Result<(), Error> {
    if scope.site.gate < since::TEAMS {
        return scope.transaction.put(&REFERENCES, &(queue.to_owned(), reference.to_owned()), &id);
    }
    let namespace = scope.namespace_of(id)?;
    if let Some(earlier) = queues::holder(scope.transaction, queue, &namespace, reference)? {
        free_reference(scope, earlier, queue, reference)?;
    }
    scope.transaction.put(&NAMESPACE_REFERENCES, &(reference.to_owned(), queue.to_owned(), namespace), &id)
}

/// Frees the reference of the job `id`, unless another job has it now. Returns whether the job had it.
pub(crate) fn free_reference(
    scope: &mut Scope<'_, '_>,
    id: JobId,
    queue: &str,
    reference: &str,
) -> Result<bool, Error> {
    let shared = (queue.to_owned(), reference.to_owned());
    if scope.transaction.get(&REFERENCES, &shared)? == Some(id) {
        return scope.transaction.remove(&REFERENCES, &shared).map(|_| true);
    }
    let key = (reference.to_owned(), queue.to_owned(), scope.namespace_of(id)?);
    let is_holder = scope.transaction.get(&NAMESPACE_REFERENCES, &key)? == Some(id);
    if is_holder {
        scope.transaction.remove(&NAMESPACE_REFERENCES, &key)?;
    }
    Ok(is_holder)
}

/// Postpones the start of a queued job to the time in its terms.
pub(crate) fn postpone(scope: &Scope<'_, '_>, id: JobId, job: &mut Job) -> Result<(), Error> {
    let not_before = queues::terms(scope.transaction, id)?.and_then(|terms| terms.not_before);
    if let Some(due) = not_before.filter(|due| *due > scope.now) {
        job.wake_at = Some(due);
        job.reason = Some(Reason::TimerRuns { due });
    }
    Ok(())
}

/// The job was created or changed. `before` is its earlier state.
pub(crate) fn job_changed(
    scope: &mut Scope<'_, '_>,
    id: JobId,
    job: &Job,
    before: Option<JobState>,
) -> Result<(), Error> {
    // Places and time limits depend on the state, and on the reason to stop.
    if before == Some(job.state) && job.state != JobState::Stopping {
        return Ok(());
    }
    let Some(terms) = queues::terms(scope.transaction, id)? else { return Ok(()) };
    if before != Some(job.state) {
        change_place(scope, &terms.queue, (id, job.number), before, Some(job.state))?;
    }
    change_limit(scope, id, job, &terms)?;
    if job.state.is_ended() {
        batches::job_changed(scope, id)?;
    }
    if let Some(by) = terms.schedule.filter(|_| job.state.is_ended()) {
        schedules::fsm::job_ended(scope, id, &by)?;
    }
    Ok(())
}

/// Moves a job within its queue, and counts it there. The default queue has the jobs that no other queue counts.
fn change_place(
    scope: &mut Scope<'_, '_>,
    queue: &str,
    (id, number): (JobId, u64),
    before: Option<JobState>,
    after: Option<JobState>,
) -> Result<(), Error> {
    let place = |state: JobState| (queue.to_owned(), state.number(), number);
    if let Some(before) = before {
        scope.transaction.remove(&JOBS_BY_QUEUE, &place(before))?;
    }
    if let Some(after) = after {
        scope.transaction.put(&JOBS_BY_QUEUE, &place(after), &id)?;
    }
    if queue == DEFAULT_QUEUE {
        return Ok(());
    }
    let mut counters = queues::counters(scope.transaction, queue)?;
    if let Some(before) = before {
        counters.jobs[usize::from(before.number())] -= 1;
    }
    if let Some(after) = after {
        counters.jobs[usize::from(after.number())] += 1;
    }
    match counters.jobs.iter().all(|count| *count == 0) {
        true => scope.transaction.remove(&QUEUE_COUNTERS, &queue.to_owned()).map(drop),
        false => scope.transaction.put(&QUEUE_COUNTERS, &queue.to_owned(), &counters),
    }
}

/// Sets the time limit of a job anew, although its state may be the same.
pub(crate) fn review_limit(scope: &mut Scope<'_, '_>, id: JobId, job: &Job) -> Result<(), Error> {
    let Some(terms) = queues::terms(scope.transaction, id)? else { return Ok(()) };
    change_limit(scope, id, job, &terms)
}

/// Counts the time for which a robot or worker held the job, and sets its next time limit.
fn change_limit(scope: &mut Scope<'_, '_>, id: JobId, job: &Job, terms: &Terms) -> Result<(), Error> {
    let known = queues::terms_use(scope.transaction, id)?;
    let mut used = known;
    // Members of an earlier release count only the time at robots.
    let is_at_worker = scope.site.gate >= since::RETRY_RULES && job.worker_lease().is_some();
    used.held_since = job.assignment.map(|assignment| assignment.at).or(is_at_worker.then_some(scope.now));
    if let Some(since) = known.held_since.filter(|_| used.held_since != known.held_since) {
        used.ran_ms = used.ran_ms.saturating_add(scope.due_until().0.saturating_sub(since.0));
    }
    used.due = time_limit(job, terms, &used).map(|(due, _)| due);
    if used.due.is_some() && jobs::cleanup(scope.transaction, id)?.is_some() {
        used.due = None;
    }
    scope.change_due(&TIME_LIMITS, &id, known.due, used.due)?;
    scope.transaction.put(&TERMS_USES, &id, &used)
}

/// Ends or stops the jobs whose time limits have passed, earliest first. Returns their number, and whether there are
/// more.
pub(crate) fn enforce_time_limits(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let (due, has_more) = scope.due(&TIME_LIMITS, TIME_LIMITS_PER_ENTRY_MAX)?;
    let mut count = 0;
    for id in due {
        let mut transition = Transition::load(scope, id)?;
        let terms = queues::terms(scope.transaction, id)?.unwrap_or_default();
        let used = queues::terms_use(scope.transaction, id)?;
        // The end of an earlier job may have changed this one.
        let limit = time_limit(&transition.job, &terms, &used).filter(|(due, _)| *due <= scope.due_until());
        let Some((_, reason)) = limit else { continue };
        if matches!(reason, Reason::NotStarted { .. }) {
            transition.end(scope, JobState::DeadLettered, Some(reason));
        } else if cleanup::begin(scope, &mut transition, JobState::TimedOut, &reason)? {
            // The job ends after its cleanup.
        } else if transition.job.state.has_holder() {
            transition.job.state = JobState::Stopping;
            transition.job.stop = Some(StopCause::TimeOut);
            transition.job.reason = Some(reason);
        } else {
            transition.end(scope, JobState::TimedOut, Some(reason));
        }
        transition.save(scope)?;
        count += 1;
    }
    Ok((count, has_more))
}

/// Deletes the rows of an ended job. Returns the number of its failed attempts.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, id: JobId, job: &Job) -> Result<usize, Error> {
    let was_decided = scope.transaction.take(&RESOLUTIONS, &id)?.is_some();
    if let Some(timeline) = scope.timeline.as_mut().filter(|_| was_decided && job.state == JobState::DeadLettered) {
        timeline.decided_dead_letters = timeline.decided_dead_letters.saturating_sub(1);
    }

    let Some(terms) = scope.transaction.take(&TERMS, &id)? else { return Ok(0) };
    change_place(scope, &terms.queue, (id, job.number), Some(job.state), None)?;
    scope.transaction.remove(&TERMS_USES, &id)?;
    scope.transaction.remove(&SCHEDULED_TIMES, &id)?;
    batches::forget_job(scope, id)?;
    let attempts = scope.transaction.scan(&FAILED_ATTEMPTS, &id, None, RETRIES_MAX as usize)?;
    let count = attempts.len();
    for (key, attempt) in attempts {
        scope.transaction.remove(&FAILED_ATTEMPTS, &key)?;
        scope.release_blob(&attempt.error)?;
    }
    if let Some(reference) = &terms.reference {
        free_reference(scope, id, &terms.queue, reference)?;
    }
    Ok(count)
}
