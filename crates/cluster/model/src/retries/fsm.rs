//! Failed jobs: another attempt of the same job, or its end.
//!
//! [`next_attempt`] decides, without access to the state. A job without terms has no further attempts.
//!
//! Invariants: a failed attempt is stored before the job runs again. An attempt never repeats a completed step, unless
//! the queue starts its jobs from the beginning.

pub(crate) mod continuation;
pub(crate) mod drafts;

use fleet_core::limits::CHILDREN_PER_ENTRY_MAX;
use fleet_core::{Digest, JobId, Timestamp};
use fleet_store::{Content, Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::holder::obey;
use crate::jobs::fsm::release::let_go;
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::cleanup::has_failed_after_cancellation;
use crate::jobs::record::run::RunStep;
use crate::jobs::record::{Ending, JobState, JournalMark, Reason, StopCause};
use crate::jobs::tables::CHILDREN;
use crate::jobs::{chains, children, deletions};
use crate::queues::record::{FailedAttempt, Retries, RetryStart, may_have_happened, retried, status_of, title_of};
use crate::queues::tables::TERMS_USES;
use crate::retries::attempts;
use crate::retries::tables::FAILED_ATTEMPTS;
use crate::{jobs, queues, since};

/// Why a job with attempts left gets none. Every member writes this text into its state, so it must never change.
const NEEDS_BEGINNING: &str = "the failed step cannot be repeated alone, as after a lost tool session or a cleanup, \
                               so only a start from the beginning can avoid it; \
                               if that is safe, run `fleetctl queue set NAME --retry-from beginning`";

/// The same if the job has read requests.
const LOSES_REQUESTS: &str =
    "an attempt from the beginning would lack the requests that the job has read; a retry continues it";

/// The next attempt of a failed job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Attempt {
    /// Position of the record with the failed effect, where it continues. `None`: it starts from the beginning.
    failed: Option<u32>,
    /// Time until its start, milliseconds.
    delay_ms: u64,
}

/// Decides whether a job runs again after its failure number `failures`. `random` selects the random part of the delay.
fn next_attempt(retries: &Retries, failures: u32, failed: Option<u32>, random: u64) -> Option<Attempt> {
    if failures > retries.max {
        return None;
    }
    let failed = match retries.from {
        RetryStart::Beginning => None,
        RetryStart::FailedTask => Some(failed?),
    };
    let longest_ms = retries.delay_max_ms.max(retries.delay_ms);
    let mut delay_ms = retries.delay_ms;
    for _ in 1..failures {
        delay_ms = (delay_ms.saturating_mul(u64::from(retries.backoff_percent.max(100))) / 100).min(longest_ms);
    }
    // In thousandths, so that short delays vary too.
    let random_max = u64::from(retries.jitter_percent.min(100)) * 10;
    let shorter_ms = delay_ms.saturating_mul(random % (random_max + 1)) / 1_000;
    Some(Attempt { failed, delay_ms: delay_ms - shorter_ms })
}

/// A number that all members derive from a job and its failure.
pub(crate) fn random_of(job: JobId, failures: u32) -> u64 {
    let digest = Digest::of(&[job.as_bytes().as_slice(), &failures.to_be_bytes()].concat());
    digest.0.iter().take(8).fold(0_u64, |number, byte| number << 8 | u64::from(*byte))
}

/// Handles an error that another attempt may avoid. `failed` is the position of the record with the failed effect.
pub(crate) fn fault(
    scope: &mut Scope<'_, '_>,
    transition: &mut Transition,
    error: &Content,
    failed: Option<u32>,
) -> Result<(), Halt> {
    let id = transition.id;
    let terms = queues::terms(scope.transaction, id)?.unwrap_or_default();
    let not_retried = queues::no_retry_statuses(scope.transaction, &terms.queue)?;
    if status_of(error).is_some_and(|status| not_retried.contains(&status)) {
        return fail(scope, transition, error, None);
    }

    let mut retries = terms.retries;
    let has_journal = transition.job.worker_lease().is_none();
    if !has_journal {
        retries.from = RetryStart::Beginning;
    }
    let failures = queues::terms_use(scope.transaction, id)?.failures + 1;
    let failed = failed.filter(|position| *position < transition.job.journal_length);
    let random = random_of(id, failures);
    let Some(attempt) = next_attempt(&retries, failures, failed, random) else {
        let is_explained = failures <= retries.max && scope.site.gate >= since::RETRY_RULES;
        return fail(scope, transition, error, is_explained.then(|| Reason::Text(NEEDS_BEGINNING.to_owned())));
    };
    if transition.job.stop >= Some(StopCause::TimeOut) {
        return let_go(scope, transition);
    }
    if scope.site.gate >= since::RETRY_RULES
        && let Some(reason) = decision_below(scope, id, attempt.failed.unwrap_or(0))?
    {
        return fail(scope, transition, error, Some(reason));
    }
    if attempt.failed.is_none()
        && let Some(reason) = reason_against_restart(scope, id)?
    {
        return fail(scope, transition, error, Some(Reason::Text(reason)));
    }
    if attempt.failed.is_none() && !leave_children(scope, transition)? {
        return fail(scope, transition, error, None);
    }
    if let Some(child) = child_with_work(scope, id, attempt.failed)? {
        let reason = format!("another attempt would repeat work of child job {child}; a retry continues it");
        return fail(scope, transition, error, Some(Reason::Text(reason)));
    }
    if attempt.failed.is_none() {
        crate::jobs::fsm::chains::remove_state(scope, id)?;
    }
    count_failure(scope, id)?;
    let failure = FailedAttempt { node: transition.job.node, at: scope.now, error: error.clone() };
    scope.count_blob(error)?;
    scope.transaction.put(&FAILED_ATTEMPTS, &(id, failures), &failure)?;
    scope.marks.push((id, RunStep::AttemptFailed(failures)));
    // The robot has stopped these effects.
    transition.job.in_flight.clear();
    if has_journal {
        transition.append(scope, &retried(attempt.failed, scope.now)?)?;
    }
    if transition.job.stop == Some(StopCause::Pause) {
        transition.rest(JobState::Suspended, Some(Reason::PausedByOperator));
        return Ok(());
    }
    let due = Timestamp(scope.now.0.saturating_add(attempt.delay_ms));
    let attempts_max = retries.max.saturating_add(1);
    let reason = Reason::RetryAwaited { error: title_of(error), attempt: failures + 1, attempts_max, due };
    transition.rest(JobState::Queued, Some(reason));
    transition.job.wake_at = Some(due).filter(|due| *due > scope.now);
    Ok(())
}

/// A child job of `id` that an attempt from the record `failed` would start again, although it may have had an effect.
fn child_with_work(scope: &Scope<'_, '_>, id: JobId, failed: Option<u32>) -> Result<Option<JobId>, Error> {
    let Some(failed) = failed.filter(|_| scope.site.gate >= since::DRAFTS) else { return Ok(None) };
    let from = if scope.site.gate >= since::RETRY_RULES {
        attempts::first_repeated(scope.transaction, id, failed)?
    } else {
        failed
    };

    // The robot writes few records after a failure: those of the tasks that it has stopped.
    for record in jobs::journal(scope.transaction, id, from, usize::MAX)? {
        if let JournalMark::ChildLeft(child) = record.mark
            && has_unfinished_work(scope, child)?
        {
            return Ok(Some(child));
        }
    }
    Ok(None)
}

/// Why the job `id` must not start from the beginning by itself, if that is so.
fn reason_against_restart(scope: &Scope<'_, '_>, id: JobId) -> Result<Option<String>, Error> {
    if chains::has_taken_requests(scope.transaction, id)? {
        return Ok(Some(LOSES_REQUESTS.to_owned()));
    }
    let child = unfinished_child_with_cleanup(scope, id)?;
    Ok(child.map(|child| format!("child job {child} may not have undone all its work; a retry checks that")))
}

/// An awaited job below `id` that has a cleanup and unfinished work. Only a replay could show whether its sagas are undone.
fn unfinished_child_with_cleanup(scope: &Scope<'_, '_>, id: JobId) -> Result<Option<JobId>, Error> {
    if scope.site.gate < since::RETRY_RULES {
        return Ok(None);
    }

    let mut open = children::begun_by(scope.transaction, id)?;
    while let Some(child) = open.pop() {
        let is_detached = children::parent(scope.transaction, child)?.is_some_and(|parent| !parent.awaits);
        if is_detached || !has_unfinished_work(scope, child)? {
            continue;
        }

        let current = chains::current(scope.transaction, child)?;
        if jobs::spec(scope.transaction, current)?.is_some_and(|spec| spec.cleanup_ms().is_some()) {
            return Ok(Some(current));
        }
        open.extend(children::begun_by(scope.transaction, current)?);
    }
    Ok(None)
}

/// Whether the job `id` did not complete, and has got further than to a first call that certainly failed.
fn has_unfinished_work(scope: &Scope<'_, '_>, id: JobId) -> Result<bool, Error> {
    let current = chains::current(scope.transaction, id)?;
    if current != id {
        return Ok(jobs::job(scope.transaction, current)?.is_none_or(|job| job.state != JobState::Completed));
    }

    // A job that was not accepted has left its draft, with the work of the job that it should have continued.
    let Some(job) = jobs::job(scope.transaction, id)? else { return Ok(jobs::draft(scope.transaction, id)?.is_some()) };
    if job.state == JobState::Completed || job.attempt == 0 && job.journal_length == 0 {
        return Ok(false);
    }
    let Some(Ending::Error(error)) = jobs::ending(scope.transaction, id)? else { return Ok(true) };
    let first = jobs::journal(scope.transaction, id, 0, 4)?;
    // Its start, and the end of that call.
    let records = first.iter().filter(|record| !matches!(record.mark, JournalMark::EffectStarted(_))).count();
    let is_unknown = deletions::is_deleted(scope.transaction, id)?;
    Ok(records > 2 || is_unknown || may_have_happened(&error) || has_failed_after_cancellation(&job))
}

/// Why the job `id` gets no attempt from the record `from`, if an operator has resolved or retried a job that it would repeat.
///
/// The state of that retry does not matter: it may have had an effect, even if it still runs or has failed.
fn decision_below(scope: &Scope<'_, '_>, id: JobId, from: u32) -> Result<Option<Reason>, Error> {
    let from = attempts::first_repeated(scope.transaction, id, from)?;
    let Some((child, retry)) = children::decided_below(scope.transaction, id, from)? else { return Ok(None) };
    let decision = match retry {
        Some(retry) => format!("retried as job {retry}; retry this job after that one has ended"),
        None => "resolved; a retry asks about it".to_owned(),
    };
    Ok(Some(Reason::Text(format!("another attempt would repeat child job {child}, which was {decision}"))))
}

/// An operator has resolved or retried the job `child`. A job above it that waits for its next attempt would run it again,
/// so that job ends.
pub(crate) fn stop_attempts_above(scope: &mut Scope<'_, '_>, child: JobId) -> Result<(), Halt> {
    if scope.site.gate < since::RETRY_RULES {
        return Ok(());
    }

    let mut below = child;
    while let Some(parent) = children::parent(scope.transaction, below)?.filter(|parent| parent.awaits) {
        below = parent.job;
        let Some(row) = jobs::job(scope.transaction, parent.job)? else { break };
        let is_resting = matches!(row.state, JobState::Queued | JobState::Suspended);
        let Some(from) = jobs::next_attempt_from(scope.transaction, parent.job, &row)?.filter(|_| is_resting) else {
            continue;
        };
        if let Some(reason) = decision_below(scope, parent.job, from)? {
            end_with_last_error(scope, parent.job, Some(reason))?;
        }
    }
    Ok(())
}

/// Ends a job that waits for its next attempt, unless it has run again since its assignment number `attempt`.
pub(crate) fn end_attempts(scope: &mut Scope<'_, '_>, job: JobId, attempt: u32) -> Result<Outcome, Halt> {
    let row = Transition::load(scope, job)?.job;
    match row.state {
        JobState::DeadLettered if row.attempt == attempt => Ok(Outcome::Unchanged),
        JobState::Queued if row.attempt == attempt => end_with_last_error(scope, job, None).map(|()| Outcome::Done),
        state => Err(Refusal::WrongState { job, state, wanted: JobState::DeadLettered }.into()),
    }
}

/// Makes a job that no robot holds a dead letter, with the error of its last attempt.
fn end_with_last_error(scope: &mut Scope<'_, '_>, job: JobId, reason: Option<Reason>) -> Result<(), Halt> {
    let mut transition = Transition::load(scope, job)?;
    let failures = queues::terms_use(scope.transaction, job)?.failures;
    if let Some(attempt) = scope.transaction.get(&FAILED_ATTEMPTS, &(job, failures))? {
        transition.leave(scope, &Ending::Error(attempt.error))?;
    }
    transition.end(scope, JobState::DeadLettered, reason);
    transition.save(scope)?;
    Ok(())
}

/// Stops all children for which the job waits, because it starts from the beginning. Returns whether that is possible:
/// an entry can stop only a limited number.
fn leave_children(scope: &mut Scope<'_, '_>, transition: &Transition) -> Result<bool, Halt> {
    let children = scope.transaction.scan(&CHILDREN, &transition.id, None, CHILDREN_PER_ENTRY_MAX + 1)?;
    if children.len() > CHILDREN_PER_ENTRY_MAX {
        return Ok(false);
    }
    for ((_, _, child), ()) in children {
        obey(scope, transition, &JournalMark::ChildLeft(child))?;
    }
    Ok(true)
}

/// Counts a failed attempt of a job with terms. Returns its number, from 1.
fn count_failure(scope: &mut Scope<'_, '_>, id: JobId) -> Result<u32, Error> {
    let mut used = queues::terms_use(scope.transaction, id)?;
    used.failures += 1;
    scope.transaction.put(&TERMS_USES, &id, &used)?;
    Ok(used.failures)
}

/// Ends the job with `error`. If its queue has retries, the job is dead-lettered. `reason` explains the error, if the
/// group caused it.
pub(crate) fn fail(
    scope: &mut Scope<'_, '_>,
    transition: &mut Transition,
    error: &Content,
    reason: Option<Reason>,
) -> Result<(), Halt> {
    transition.leave(scope, &Ending::Error(error.clone()))?;
    let terms = queues::terms(scope.transaction, transition.id)?;
    let attempt = match &terms {
        Some(_) => count_failure(scope, transition.id)?,
        None => 1,
    };
    let attempts_max = terms.map_or(0, |terms| terms.retries.max).saturating_add(1);
    if attempts_max == 1 {
        transition.end(scope, JobState::Failed, reason);
        return Ok(());
    }
    let explained = match attempt < attempts_max {
        true => Reason::ErrorRepeats { attempt, attempts_max },
        false => Reason::AttemptsFailed { attempts: attempt },
    };
    transition.end(scope, JobState::DeadLettered, Some(reason.unwrap_or(explained)));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const RETRIES: Retries = Retries {
        max: 3,
        delay_ms: 1_000,
        backoff_percent: 200,
        delay_max_ms: 3_000,
        jitter_percent: 0,
        from: RetryStart::FailedTask,
    };

    #[test]
    fn delays_grow_up_to_the_longest() {
        let at = |failures, delay_ms| (failures, Some(Attempt { failed: Some(7), delay_ms }));
        for (failures, expected) in [at(1, 1_000), at(2, 2_000), at(3, 3_000), (4, None)] {
            assert_eq!(next_attempt(&RETRIES, failures, Some(7), 5), expected, "failure {failures}");
        }
        let constant = Retries { max: 100, backoff_percent: 0, delay_max_ms: 0, ..RETRIES };
        assert_eq!(next_attempt(&constant, 100, Some(7), 0), at(100, 1_000).1);
        let huge = Retries { max: 100, delay_max_ms: u64::MAX, ..RETRIES };
        assert!(next_attempt(&huge, 100, Some(7), 0).unwrap().delay_ms > u64::MAX / 200, "without an overflow");
    }

    #[test]
    fn attempt_starts_where_the_queue_says() {
        let beginning = Retries { from: RetryStart::Beginning, ..RETRIES };
        let first = Attempt { failed: None, delay_ms: 1_000 };
        for (retries, failed, expected) in [
            (RETRIES, None, None),
            (RETRIES, Some(7), Some(Attempt { failed: Some(7), ..first })),
            (beginning, None, Some(first)),
            (beginning, Some(7), Some(first)),
            (Retries::default(), Some(7), None),
        ] {
            assert_eq!(next_attempt(&retries, 1, failed, 0), expected, "{retries:?} {failed:?}");
        }
    }

    #[test]
    fn random_part_shortens_the_delay() {
        let retries = Retries { jitter_percent: 20, ..RETRIES };
        let delays = (0..1_000).map(|number| {
            let random = random_of(JobId::from_bytes([1; 16]), number);
            next_attempt(&retries, 1, Some(7), random).unwrap().delay_ms
        });
        let delays: std::collections::BTreeSet<u64> = delays.collect();
        assert!(delays.len() > 100, "they differ");
        assert!(delays.iter().all(|delay_ms| (800..=1_000).contains(delay_ms)));
        let job = JobId::from_bytes([1; 16]);
        assert_eq!(random_of(job, 1), random_of(job, 1));
        assert_ne!(random_of(job, 1), random_of(job, 2));
    }
}
