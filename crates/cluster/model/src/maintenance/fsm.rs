//! The pause of a site for maintenance.
//!
//! Invariant: every command that starts a job checks the pause with its own time. So a pause ends without a command, and
//! holds across changes of the leader.

use crate::command::Refusal;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::fsm::transition::Transition;
use crate::maintenance::pause;
use crate::{jobs, since};

/// Refuses the first start of a job, and another attempt after a failure. A job that has started continues.
pub(crate) fn check_assignment(scope: &Scope<'_, '_>, transition: &Transition) -> Result<(), Halt> {
    let (id, job) = (transition.id, &transition.job);
    if is_held_back(scope, transition)?
        && (job.attempt == 0
            || chains::is_new_successor(scope.transaction, id, job)?
            || jobs::is_retried(scope.transaction, id, job)?)
    {
        return Err(Refusal::InMaintenance(id).into());
    }
    Ok(())
}

/// Refuses the claim of a worker outside the fleet. Its work always begins again.
pub(crate) fn check_claim(scope: &Scope<'_, '_>, transition: &Transition) -> Result<(), Halt> {
    if is_held_back(scope, transition)? {
        return Err(Refusal::InMaintenance(transition.id).into());
    }
    Ok(())
}

fn is_held_back(scope: &Scope<'_, '_>, transition: &Transition) -> Result<bool, Halt> {
    if scope.site.gate < since::PAUSES || pause::at(scope.transaction, scope.due_until())?.is_none() {
        return Ok(false);
    }
    let Some(spec) = jobs::spec(scope.transaction, transition.id)? else { return Ok(false) };
    Ok(!pause::is_exempt(scope.transaction, transition.id, &spec)?)
}
