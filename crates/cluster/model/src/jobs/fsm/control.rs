//! Requests of operators and outside senders: stop, resume and deliver. Each command id has an effect at most once.

use fleet_core::JobId;
use fleet_store::Content;

use super::transition::Transition;
use super::{children, cleanup};
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::record::{JobState, Reason, StopCause};
use crate::jobs::tables::INBOX;
use crate::queues::fsm::terms;
use crate::{jobs, moves, schedules, since};

/// Stops `job`: immediately if no robot holds it, otherwise after its robot has stopped it. A cleanup comes first.
pub(crate) fn stop(scope: &mut Scope<'_, '_>, job: JobId, cause: StopCause) -> Result<Outcome, Halt> {
    let job = chains::current(scope.transaction, job)?;
    if cause == StopCause::Cancel
        && let Some(outcome) = moves::fsm::cancel(scope, job)?
    {
        return Ok(outcome);
    }
    let mut transition = Transition::load(scope, job)?;
    let state = transition.job.state;
    if transition.has_handled(scope) || is_stopped(state, cause) {
        return Ok(Outcome::Changed { state });
    }
    if state.is_ended() {
        return Err(Refusal::JobEnded { job, state }.into());
    }
    if cause == StopCause::Pause && jobs::cleanup(scope.transaction, job)?.is_some() {
        return Err(Refusal::WrongState { job, state: JobState::Stopping, wanted: JobState::Running }.into());
    }

    let cleans_up = match cause {
        StopCause::Drain | StopCause::Pause => false,
        StopCause::TimeOut => cleanup::begin(scope, &mut transition, JobState::TimedOut, &Reason::TimeOver)?,
        StopCause::Cancel | StopCause::CleanUp => {
            let reason = children::cancelled(scope, job)?;
            cleanup::begin(scope, &mut transition, JobState::Cancelled, &reason)?
        }
    };
    match state {
        _ if cleans_up => {}
        JobState::Transferring => {
            return Err(Refusal::WrongState { job, state, wanted: JobState::Queued }.into());
        }
        held if held.has_holder() => {
            transition.job.stop = transition.job.stop.max(Some(cause));
            transition.job.state = JobState::Stopping;
        }
        _ => match cause {
            StopCause::Drain => {}
            StopCause::Pause => transition.rest(JobState::Suspended, Some(Reason::PausedByOperator)),
            StopCause::TimeOut => transition.end(scope, JobState::TimedOut, Some(Reason::TimeOver)),
            StopCause::Cancel | StopCause::CleanUp => {
                let reason = children::cancelled(scope, job)?;
                transition.end(scope, JobState::Cancelled, Some(reason));
            }
        },
    }
    if matches!(cause, StopCause::Pause | StopCause::Cancel) {
        transition.note_handled(scope);
    }
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}

/// Cancels `job`, unless that is refused, for example because it has already ended.
pub(crate) fn cancel(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Halt> {
    match stop(scope, job, StopCause::Cancel) {
        Ok(_) | Err(Halt::Refused(_)) => Ok(()),
        Err(halt) => Err(halt),
    }
}

/// Whether a job in `state` is already in the state to which a stop for `cause` leads.
fn is_stopped(state: JobState, cause: StopCause) -> bool {
    matches!(
        (state, cause),
        (JobState::Suspended, StopCause::Pause)
            | (JobState::TimedOut, StopCause::TimeOut)
            | (JobState::Cancelled, StopCause::Cancel)
    )
}

/// Queues a suspended job again, without the rest of a retry delay. If its robot is still stopping it for a pause, the
/// job is queued after that. A job that waits for a retry only loses its delay.
pub(crate) fn resume(scope: &mut Scope<'_, '_>, job: JobId) -> Result<Outcome, Halt> {
    let job = chains::current(scope.transaction, job)?;
    let mut transition = Transition::load(scope, job)?;
    let state = transition.job.state;
    if transition.has_handled(scope) {
        return Ok(Outcome::Changed { state });
    }
    if state.is_ended() {
        return Err(Refusal::JobEnded { job, state }.into());
    }
    match (state, transition.job.stop) {
        (JobState::Suspended, _) => {
            // If no robot here fits a recalled job, it can still be sent again.
            let recalled = transition.job.recalled_from().map(|site| Reason::Recalled { site: site.clone() });
            transition.rest(JobState::Queued, recalled);
            terms::postpone(scope, job, &mut transition.job)?;
            schedules::fsm::await_cleanups(scope, job, &mut transition.job)?;
        }
        _ if transition.job.retry_due().is_some() && scope.site.gate >= since::BATCHES => {
            transition.rest(JobState::Queued, None)
        }
        (JobState::Stopping, Some(StopCause::Pause)) => transition.job.stop = Some(StopCause::Drain),
        _ => return Err(Refusal::WrongState { job, state, wanted: JobState::Suspended }.into()),
    }
    transition.note_handled(scope);
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}

/// Stores `event` for `job`, and queues the job if it is parked.
pub(crate) fn deliver(scope: &mut Scope<'_, '_>, job: JobId, event: &Content) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, job)?;
    let state = transition.job.state;
    if transition.has_handled(scope) {
        return Ok(Outcome::Changed { state });
    }
    if state.is_ended() {
        return Err(Refusal::JobEnded { job, state }.into());
    }
    if state == JobState::Transferring {
        return Err(Refusal::WrongState { job, state, wanted: JobState::Queued }.into());
    }
    scope.transaction.put(&INBOX, &(job, transition.job.inbox_length), event)?;
    scope.count_blob(event)?;
    transition.job.inbox_length += 1;
    if state == JobState::Waiting {
        transition.rest(JobState::Queued, None);
    }
    transition.note_handled(scope);
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}
