//! Jobs at workers outside the fleet. Such a job is parked, and its timer is the end of the lease.
//!
//! Invariant: only the holder of the current fence ends the job. Every change of its state ends the lease.

use fleet_core::{Fence, JobId, Timestamp};

use crate::accounts::fsm::policies;
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::reason::excerpt;
use crate::jobs::record::{EXTERNAL_TAG, Ending, JobState, Reason, Settled, WorkerLease};
use crate::queues::command::{LeaseChange, LeaseCommand};
use crate::{jobs, maintenance, retries};

pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &LeaseCommand) -> Result<Outcome, Halt> {
    match command {
        LeaseCommand::Claim { jobs, worker, lease_ms } => claim_first(scope, jobs, worker, *lease_ms),
        LeaseCommand::Change { job, fence, change } => change_lease(scope, *job, *fence, change),
    }
}

/// Workers that claim at the same time propose the same jobs, and each gets another one.
fn claim_first(scope: &mut Scope<'_, '_>, jobs: &[(JobId, u32)], worker: &str, lease_ms: u64) -> Result<Outcome, Halt> {
    if scope.site.hold.is_some() {
        return Err(Refusal::Held.into());
    }
    for (job, attempt) in jobs {
        match claim(scope, *job, *attempt, worker, lease_ms) {
            Err(Halt::Refused(_)) => {}
            claimed => return claimed,
        }
    }
    Ok(Outcome::Unchanged)
}

fn claim(scope: &mut Scope<'_, '_>, job: JobId, attempt: u32, worker: &str, lease_ms: u64) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, job)?;
    let current = &transition.job;
    if transition.has_handled(scope) {
        let lease = current.worker_lease().filter(|_| current.attempt == attempt.wrapping_add(1));
        return Ok(lease.map_or(Outcome::Unchanged, |lease| Outcome::Assigned { job, fence: lease.fence }));
    }
    let is_external =
        jobs::spec(scope.transaction, job)?.is_some_and(|spec| spec.tags.iter().any(|tag| tag == EXTERNAL_TAG));
    if !is_external || !current.is_claimable() || current.attempt != attempt {
        return Err(Refusal::AttemptPassed { job, attempt: current.attempt }.into());
    }
    maintenance::fsm::check_claim(scope, &transition)?;
    policies::count_start(scope, &transition)?;
    let lease = WorkerLease { worker: worker.to_owned(), fence: scope.fence, progress: String::new() };
    transition.rest(JobState::Waiting, Some(Reason::Leased(lease)));
    transition.job.wake_at = Some(Timestamp(scope.now.0.saturating_add(lease_ms)));
    transition.job.attempt += 1;
    transition.job.started_at.get_or_insert(scope.now.max(transition.job.created_at));
    transition.note_handled(scope);
    transition.save(scope)?;
    Ok(Outcome::Assigned { job, fence: scope.fence })
}

fn change_lease(scope: &mut Scope<'_, '_>, job: JobId, fence: Fence, change: &LeaseChange) -> Result<Outcome, Halt> {
    let mut transition = Transition::load(scope, job)?;
    let Some(mut lease) = transition.job.worker_lease().filter(|lease| lease.fence.accepts(&fence)).cloned() else {
        let state = transition.job.state;
        let has_same_end = match change {
            LeaseChange::Extend { .. } => false,
            LeaseChange::Complete(_) => state == JobState::Completed,
            LeaseChange::Fail(_) | LeaseChange::Release => state != JobState::Completed,
        };
        let is_repeat = has_same_end && transition.job.settled.is_some_and(|settled| settled.fence == fence);
        return if is_repeat {
            Ok(Outcome::Changed { state })
        } else {
            Err(Refusal::StaleFence { job, presented: fence }.into())
        };
    };
    match change {
        LeaseChange::Extend { lease_ms, progress } => {
            if !progress.is_empty() {
                lease.progress = excerpt(progress);
            }
            transition.job.reason = Some(Reason::Leased(lease));
            transition.job.wake_at = transition.job.wake_at.max(Some(Timestamp(scope.now.0.saturating_add(*lease_ms))));
        }
        LeaseChange::Complete(output) => {
            transition.leave(scope, &Ending::Output(output.clone()))?;
            transition.end(scope, JobState::Completed, None);
        }
        LeaseChange::Fail(error) => retries::fsm::fault(scope, &mut transition, error, None)?,
        LeaseChange::Release => transition.rest(JobState::Queued, None),
    }
    if transition.job.worker_lease().is_none() {
        transition.job.settled = Some(Settled { fence, journal_length: 0 });
    }
    Ok(Outcome::Changed { state: transition.save(scope)? })
}
