//! The end of an assignment: the robot confirmed it, released the job, or was lost.

use fleet_core::{Fence, JobId, NodeId};
use fleet_store::Error;

use super::transition::Transition;
use super::{children, cleanup, losses};
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::ReleaseCause;
use crate::jobs::record::{JobState, Reason, StopCause};
use crate::{jobs, since};

/// Ends the assignment with `fence`.
pub(crate) fn release(
    scope: &mut Scope<'_, '_>,
    job: JobId,
    fence: Fence,
    cause: ReleaseCause,
) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, job)?;
    if !transition.job.assignment.is_some_and(|assignment| assignment.fence.accepts(&fence)) {
        return Err(Refusal::StaleFence { job, presented: fence }.into());
    }
    transition.by_holder = cause == ReleaseCause::Stopped;
    match cause {
        ReleaseCause::Lost => lose(scope, &mut transition)?,
        ReleaseCause::Gone | ReleaseCause::Stopped => hand_back(scope, &mut transition)?,
    }
    let state = transition.save(scope)?;
    Ok(Outcome::Changed { state })
}

/// The next state of a job whose robot cannot go on with it.
pub(crate) fn hand_back(scope: &mut Scope<'_, '_>, transition: &mut Transition) -> Result<(), Halt> {
    cleanup::limit::stall(scope, transition.id)?;
    let_go(scope, transition)
}

/// The next state of a job that its robot released.
pub(crate) fn let_go(scope: &mut Scope<'_, '_>, transition: &mut Transition) -> Result<(), Halt> {
    let given_back = transition.job.node.map(|node| Reason::GivenBack { node });
    Ok(leave(scope, transition, given_back)?)
}

/// The next state of a job whose robot was lost: the same, unless the job seems to end its robots.
pub(crate) fn lose(scope: &mut Scope<'_, '_>, transition: &mut Transition) -> Result<(), Error> {
    scope.site.counters.lost += 1;
    transition.job.lost += 1;
    cleanup::limit::stall(scope, transition.id)?;

    // A worker outside the fleet has no session, and earlier releases count every loss.
    let assignment = transition.job.assignment.filter(|_| scope.site.gate >= since::PATIENCE);
    let losses = assignment.map(|assignment| losses::count(scope, transition, assignment.session)).transpose()?;
    let lost_max = jobs::spec(scope.transaction, transition.id)?.map_or(0, |spec| spec.lost_max);
    let lost = match &losses {
        // With a limit of 0, the author wants no step to be repeated, whatever has caused the loss.
        Some(losses) if lost_max > 0 => u32::try_from(losses.ended.len()).unwrap_or(u32::MAX),
        _ => transition.job.lost,
    };
    let must_end = matches!(transition.job.stop, Some(StopCause::Cancel | StopCause::TimeOut));
    if lost > lost_max && !must_end {
        transition.end(scope, JobState::DeadLettered, Some(Reason::LostTooOften { lost, lost_max }));
        return Ok(());
    }

    let node = transition.job.node.unwrap_or_default();
    leave(scope, transition, Some(Reason::RobotLost { node, lost: lost.max(1), lost_max }))?;

    let in_a_row = losses.map_or(0, |losses| losses.count);
    if let Some(pause) = losses::pause(transition.id, in_a_row).filter(|_| transition.job.state == JobState::Queued) {
        let due = scope.now.saturating_add(pause);
        transition.job.wake_at = Some(due);
        transition.job.reason = Some(Reason::RobotLostAgain { lost: in_a_row, due });
    }
    Ok(())
}

/// The next state of a released job, depending on the reason for which its robot had to stop it.
fn leave(scope: &mut Scope<'_, '_>, transition: &mut Transition, reason: Option<Reason>) -> Result<(), Error> {
    cleanup::note_release(scope, transition)?;
    match transition.job.stop {
        None => transition.leave_holder(scope, JobState::Queued, reason),
        Some(StopCause::CleanUp) => {
            // The request precedes the records of lost effects, so that these do not fail the workflow.
            cleanup::journal_request(scope, transition)?;
            transition.leave_holder(scope, JobState::Queued, reason)
        }
        Some(StopCause::Drain) => {
            let drained = drained(transition.job.node);
            transition.leave_holder(scope, JobState::Queued, drained)
        }
        Some(StopCause::Pause) => transition.leave_holder(scope, JobState::Suspended, Some(Reason::PausedByOperator)),
        Some(StopCause::TimeOut) => {
            // If a time limit in the terms of the job caused the stop, the reason is already set.
            let reason = transition.job.reason.take().unwrap_or(Reason::TimeOver);
            transition.end(scope, JobState::TimedOut, Some(reason));
            Ok(())
        }
        Some(StopCause::Cancel) => {
            let reason = children::cancelled(scope, transition.id)?;
            transition.end(scope, JobState::Cancelled, Some(reason));
            Ok(())
        }
    }
}

fn drained(node: Option<NodeId>) -> Option<Reason> {
    node.map(|node| Reason::Drained { node })
}
