//! Timers of parked jobs, and of queued jobs that start later. The same command also queues remaining listeners of an
//! event, stops children whose parents have ended or whose tree is cancelled, enforces the time limits of jobs and approvals, creates the jobs of waiting
//! starts, and forgets files of deleted triggers.

use fleet_core::limits::TIMERS_PER_ENTRY_MAX;

use super::transition::Transition;
use super::{children, cleanup, release, trees};
use crate::command::Outcome;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::record::JobState;
use crate::jobs::tables::TIMERS;
use crate::queues::fsm::terms;
use crate::{approvals, events, schedules, triggers};

/// Queues the jobs whose timers are due at the time of the command, earliest first, up to a limit.
pub(crate) fn fire(scope: &mut Scope<'_, '_>) -> Result<Outcome, Halt> {
    let (due, more) = scope.due(&TIMERS, TIMERS_PER_ENTRY_MAX)?;
    let mut jobs = 0;
    for job in due {
        let mut transition = Transition::load(scope, job)?;
        // The end of an earlier job may have changed this one.
        if transition.job.wake_at.is_none() {
            continue;
        }
        if transition.job.worker_lease().is_some() {
            release::lose(scope, &mut transition)?;
        } else {
            transition.rest(JobState::Queued, None);
            schedules::fsm::await_cleanups(scope, job, &mut transition.job)?;
        }
        transition.save(scope)?;
        jobs += 1;
    }
    let (woken, has_more) = events::fsm::wake_more(scope)?;
    let (stopped, has_left) = children::stop_left_alone(scope)?;
    let has_trees = trees::cancel_more(scope)?;
    let (limited, has_limited) = terms::enforce_time_limits(scope)?;
    let (overdue, has_overdue) = cleanup::limit::enforce(scope)?;
    let (expired, has_expired) = approvals::fsm::fire(scope)?;
    let has_files = triggers::fsm::forget_files(scope)?;
    let (started, has_starts) = schedules::fsm::backlog::fire(scope)?;
    let more = more
        || has_starts
        || has_more
        || has_left
        || has_limited
        || has_overdue
        || has_expired
        || has_files
        || has_trees;
    Ok(Outcome::Fired { jobs: jobs + woken + stopped + limited + overdue + expired + started, more })
}
