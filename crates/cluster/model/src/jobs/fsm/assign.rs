//! Assignment of queued jobs to robots.

use fleet_core::{JobId, SessionId};

use super::cleanup;
use super::transition::Transition;
use crate::accounts::fsm::policies;
use crate::command::{Outcome, Refusal, interpreter_of};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::record::{Absence, Assignment, JobSpec, JobState};
use crate::jobs::tables::JOB_SPECS;
use crate::members::record::NodeStanding;
use crate::{jobs, maintenance, members};

/// Assigns `job`, after `attempt` earlier assignments, to the robot of `session`.
pub(crate) fn assign(scope: &mut Scope<'_, '_>, job: JobId, attempt: u32, session: SessionId) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, job)?;
    let current = &transition.job;
    if let Some(assignment) = current.assignment
        && assignment.session == session
        && current.attempt == attempt.wrapping_add(1)
    {
        return Ok(Outcome::Assigned { job, fence: assignment.fence });
    }
    if current.attempt != attempt {
        return Err(Refusal::AttemptPassed { job, attempt: current.attempt }.into());
    }
    if current.state != JobState::Queued {
        return Err(Refusal::WrongState { job, state: current.state, wanted: JobState::Queued }.into());
    }
    // It waits for the start time in its terms, or for the end of a retry delay.
    if current.wake_at.is_some() {
        return Err(Refusal::WrongState { job, state: JobState::Waiting, wanted: JobState::Queued }.into());
    }
    if scope.site.hold.is_some() {
        return Err(Refusal::Held.into());
    }
    let node = members::node(scope.transaction, session.node)?.ok_or(Refusal::NodeUnknown(session.node))?;
    match node.standing {
        NodeStanding::Active => {}
        NodeStanding::Draining { .. } => return Err(Refusal::NodeDraining(session.node).into()),
        NodeStanding::Removed => return Err(Refusal::NodeRemoved(session.node).into()),
    }
    maintenance::fsm::check_assignment(scope, &transition)?;
    policies::count_start(scope, &transition)?;
    // A job that continues an ended one has its records, so it keeps their version.
    if transition.job.attempt == 0 && transition.job.journal_length == 0 {
        pin(scope, job)?;
    }
    cleanup::limit::resume(scope, job)?;

    let fence = scope.fence;
    scope.site.counters.assigned += 1;
    transition.job.attempt += 1;
    transition.job.state = JobState::Assigned;
    transition.job.assignment = Some(Assignment { session, fence, at: scope.now });
    transition.job.absence = Absence::default();
    transition.job.node = Some(session.node);
    transition.job.reason = None;
    transition.save(scope)?;
    Ok(Outcome::Assigned { job, fence })
}

/// Pins a job to the interpreter version of its site. Before its first start, the job can still move to an older site.
fn pin(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Halt> {
    let interpreter = interpreter_of(scope.site.gate);
    if let Some(spec) = jobs::spec(scope.transaction, job)?
        && spec.interpreter < interpreter
    {
        scope.transaction.put(&JOB_SPECS, &job, &JobSpec { interpreter, ..spec })?;
    }
    Ok(())
}
