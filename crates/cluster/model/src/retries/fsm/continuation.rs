//! Jobs that continue an ended one: their journal begins with the records of the completed steps.
//!
//! Invariants: the copied records have no effect on other jobs and are not published again. The ended job stays unchanged.

use fleet_core::JobId;
use fleet_core::limits::CONTINUED_RECORDS_MAX;
use fleet_store::{Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs;
use crate::jobs::command::Submission;
use crate::jobs::fsm::submit::{is_known, submit};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::{JobState, JournalMark, JournalRecord};
use crate::jobs::tables::{CONTINUING_JOBS, FIRST_JOBS};

/// Accepts `submission`, whose journal begins with the first `length` records of the ended job that it retries. A repeat
/// has the same outcome.
pub(crate) fn continue_ended(scope: &mut Scope<'_, '_>, submission: &Submission, length: u32) -> Result<Outcome, Halt> {
    if is_known(scope, submission.job)? {
        return submit(scope, submission);
    }
    check(scope, submission, length)?;
    let submitted = submit(scope, submission)?;
    copy_records(scope, submission, length)?;
    Ok(submitted)
}

/// Copies the records into the journal of the new job.
pub(crate) fn copy_records(scope: &mut Scope<'_, '_>, submission: &Submission, length: u32) -> Result<(), Halt> {
    let ended = ended_job(submission);
    let mut transition = Transition::load(scope, submission.job)?;
    let created_at = transition.job.created_at;
    let records = jobs::journal(scope.transaction, ended, 0, length as usize)?;
    // The first one names the origin, before the job starts. Its time must not change the time of the start.
    transition.append(scope, &JournalRecord::continued(ended, fleet_core::Timestamp(0))?)?;
    for record in records {
        transition.append(scope, &JournalRecord { mark: JournalMark::Plain, ..record })?;
    }
    transition.append(scope, &JournalRecord::continued(ended, created_at)?)?;
    transition.save(scope)?;

    // Before the timeline has begun, some nodes may lack these tables.
    if scope.timeline.is_some() {
        let first = first_job(scope, ended)?;
        scope.transaction.put(&FIRST_JOBS, &submission.job, &first)?;
        scope.transaction.put(&CONTINUING_JOBS, &(first, submission.job), &())?;
    }
    Ok(())
}

/// The job that `job` continues, directly or through others; otherwise `job` itself.
pub(crate) fn first_job(scope: &Scope<'_, '_>, job: JobId) -> Result<JobId, Error> {
    Ok(scope.transaction.get(&FIRST_JOBS, &job)?.unwrap_or(job))
}

/// Whether a step of `first` can still run again with the same idempotency key, in that job or in one that continues it.
pub(crate) fn can_repeat_steps(scope: &Scope<'_, '_>, first: JobId) -> Result<bool, Error> {
    let mut current = first;
    let mut after = None;
    loop {
        if jobs::job(scope.transaction, current)?.is_some_and(|job| job.state != JobState::Completed) {
            return Ok(true);
        }
        let Some((pair, ())) = scope.transaction.scan(&CONTINUING_JOBS, &first, after.as_ref(), 1)?.pop() else {
            return Ok(false);
        };
        current = pair.1;
        after = Some(pair);
    }
}

/// Removes the deleted `job` from its chain.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    if let Some(first) = scope.transaction.take(&FIRST_JOBS, &job)? {
        scope.transaction.remove(&CONTINUING_JOBS, &(first, job))?;
    }
    Ok(())
}

fn ended_job(submission: &Submission) -> JobId {
    submission.spec.retry_of.unwrap_or(submission.job)
}

/// Refuses to continue a job that has not ended, or whose records were deleted.
pub(crate) fn check(scope: &Scope<'_, '_>, submission: &Submission, length: u32) -> Result<(), Halt> {
    let ended = ended_job(submission);
    let job = jobs::job(scope.transaction, ended)?.ok_or(Refusal::JobUnknown(ended))?;
    if !job.state.is_ended() {
        return Err(Refusal::WrongState { job: ended, state: job.state, wanted: JobState::Failed }.into());
    }
    if length > job.journal_length || length as usize > CONTINUED_RECORDS_MAX {
        return Err(Refusal::JournalGap { job: ended, length: job.journal_length }.into());
    }
    Ok(())
}
