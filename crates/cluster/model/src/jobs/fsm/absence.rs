//! Robots that may finish a job while disconnected (`onDisconnect: finish`), or its open steps: the length of their absence,
//! their return, and the end of their assignment.
//!
//! Absences of a robot are numbered. A return starts the next number with length zero. So a leader that does not know
//! about the return, because it is late or deposed, cannot shorten the robot's time or take the job: its commands about
//! the earlier absence are refused.

use fleet_core::{Fence, JobId, SessionId};

use super::release::lose;
use super::transition::Transition;
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::record::{Absence, Assignment};
use crate::{jobs, since};

/// The job `job`, if it is held under `fence`.
fn held(scope: &Scope<'_, '_>, job: JobId, fence: Fence) -> Result<(Transition, Assignment), Halt> {
    let transition = Transition::load(scope, job)?;
    match transition.job.assignment.filter(|assignment| assignment.fence.accepts(&fence)) {
        Some(assignment) => Ok((transition, assignment)),
        None => Err(Refusal::StaleFence { job, presented: fence }.into()),
    }
}

/// Records the length of an absence. Only a later or longer one counts.
pub(crate) fn note(scope: &mut Scope<'_, '_>, job: JobId, fence: Fence, absence: Absence) -> Result<Outcome, Halt> {
    let (mut transition, _) = held(scope, job, fence)?;
    if absence <= transition.job.absence {
        return Ok(Outcome::Unchanged);
    }
    transition.job.absence = absence;
    transition.save(scope)?;
    Ok(Outcome::Done)
}

/// Moves the assignment to `session`, with which the robot has reconnected. The fence stays, because no other robot had
/// the job and the records from the absence carry this fence.
pub(crate) fn rebind(scope: &mut Scope<'_, '_>, job: JobId, fence: Fence, session: SessionId) -> Result<Outcome, Halt> {
    let (mut transition, assignment) = held(scope, job, fence)?;
    let bound = assignment.session;
    if bound == session {
        return Ok(Outcome::Unchanged);
    }

    // The result of the last open step may have arrived since the leader decided to wait for it.
    let may_finish = scope.site.gate >= since::OPEN_STEPS
        || jobs::spec(scope.transaction, job)?.is_some_and(|spec| spec.finish_within_ms.is_some());
    let is_same_boot = (bound.node, bound.boot) == (session.node, session.boot);
    if !may_finish || !is_same_boot || !session.is_newer_than(&bound) {
        return Err(Refusal::HolderMoved(job).into());
    }
    transition.job.assignment = Some(Assignment { session, ..assignment });
    transition.job.absence = Absence { number: transition.job.absence.number.saturating_add(1), elapsed_ms: 0 };
    transition.save(scope)?;
    Ok(Outcome::Done)
}

/// Takes the job from a robot whose absence `number` was too long.
pub(crate) fn release(scope: &mut Scope<'_, '_>, job: JobId, fence: Fence, number: u32) -> Result<Outcome, Halt> {
    let (mut transition, _) = held(scope, job, fence)?;
    if transition.job.absence.number != number {
        return Err(Refusal::HolderMoved(job).into());
    }
    lose(scope, &mut transition)?;
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}
