//! Lifecycle events about jobs, as defined by the language. They are stored only while they are wanted.
//!
//! The command that changes a job also stores the event. The events are wanted while a job listens for one of their
//! types or a schedule names one, and for a day after a request of a client. Invariant: storing such an event starts,
//! ends or pauses no job, so it never causes another one. Therefore there are no events about waiting: listeners would
//! cause them.
//!
//! Robots report events about tasks. This module only records whether they are wanted.

use fleet_core::limits::EVENT_RETENTION;
use fleet_core::{JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_store::{Error, StateRead, StateTable};

use crate::command::Outcome;
use crate::events::fsm::keep_of_job;
use crate::events::record::{About, EventDemand, EventPlace, Milestone, OriginKind};
use crate::events::tables::{EVENT_DEMAND, TASK_EVENT_DEMAND};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::fsm::runs;
use crate::jobs::record::{Ending, Job, JobState};
use crate::{events as kept, jobs};

/// Who wants lifecycle events about jobs. Read once for several commands.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wanted {
    until: Timestamp,
    /// Whether a parked job or a schedule waits for one.
    by_listener: bool,
}

/// Records the change of a job that was in the state `from`. `had_started` is whether it had ever run.
pub(crate) fn note(scope: &mut Scope<'_, '_>, id: JobId, job: &Job, from: Option<JobState>, had_started: bool) {
    if !had_started && job.started_at.is_some() {
        scope.milestones.push((id, Milestone::Started));
    }
    let reached = match job.state {
        state if from == Some(state) => None,
        JobState::Suspended => Some(Milestone::Suspended),
        JobState::Completed => Some(Milestone::Completed),
        JobState::Cancelled => Some(Milestone::Cancelled),
        JobState::Failed | JobState::TimedOut | JobState::DeadLettered => Some(Milestone::Faulted),
        JobState::Queued if from == Some(JobState::Suspended) => Some(Milestone::Resumed),
        _ => None,
    };
    scope.milestones.extend(reached.map(|reached| (id, reached)));
}

/// Marks the command's changes, and stores the events about them if they are wanted.
pub(crate) fn store_events(scope: &mut Scope<'_, '_>) -> Result<(), Halt> {
    runs::store_marks(scope)?;
    for (job, milestone) in std::mem::take(&mut scope.milestones) {
        if !is_wanted(scope)? || is_within_chain(scope, job, milestone)? {
            continue;
        }
        let Some(spec) = jobs::spec(scope.transaction, job)? else { continue };
        let error = match jobs::ending(scope.transaction, job)? {
            Some(Ending::Error(error)) => Some(error),
            Some(Ending::Output(_)) | None => None,
        };
        let Some(site) = scope.site.founding.as_ref().map(|founding| founding.site.clone()) else { continue };
        let about = About { job, workflow: &spec.workflow, site: &site, error: error.as_ref() };
        let place = EventPlace(kept::log(scope.transaction)?.last + 1);
        let content = milestone.event(&about, place, scope.now)?;
        keep_of_job(scope, (OriginKind::Fleet, job), &milestone.type_name(), &content)?;
    }
    Ok(())
}

/// Whether `job` has reached `milestone` only because its workflow continues as new.
fn is_within_chain(scope: &Scope<'_, '_>, job: JobId, milestone: Milestone) -> Result<bool, Error> {
    Ok(match milestone {
        Milestone::Started => chains::known_as(scope.transaction, job)? != job,
        Milestone::Completed => chains::current(scope.transaction, job)? != job,
        _ => false,
    })
}

fn is_wanted(scope: &mut Scope<'_, '_>) -> Result<bool, Error> {
    let wanted = match scope.wanted {
        Some(wanted) => wanted,
        None => {
            let until = scope.transaction.get(&EVENT_DEMAND, &())?.unwrap_or_default().until;
            let by_listener = kept::is_any_awaited(scope.transaction, &Milestone::ALL.map(Milestone::type_name))?;
            *scope.wanted.insert(Wanted { until, by_listener })
        }
    };
    Ok(wanted.by_listener || wanted.until > scope.now)
}

/// Handles a request for events about jobs or tasks.
pub(crate) fn attend(scope: &mut Scope<'_, '_>, audience: &StateTable<(), EventDemand>) -> Result<Outcome, Halt> {
    Ok(if extend(scope, audience)? { Outcome::Done } else { Outcome::Unchanged })
}

/// Extends the time for which the events are stored to a day from now. Returns whether that is longer than before.
fn extend(scope: &mut Scope<'_, '_>, audience: &StateTable<(), EventDemand>) -> Result<bool, Error> {
    let until = scope.now.saturating_add(EVENT_RETENTION);
    if scope.transaction.get(audience, &())?.unwrap_or_default().until >= until {
        return Ok(false);
    }
    scope.wanted = None;
    scope.transaction.put(audience, &(), &EventDemand { until }).map(|()| true)
}

/// The listeners for events of these types change: a job is parked, or listens without being parked.
pub(crate) fn listeners_changed(scope: &mut Scope<'_, '_>, types: &[String], is_parked: bool) -> Result<(), Error> {
    // The job may listen again, and must not miss events until then.
    if types.iter().any(|name| Milestone::of_type(name).is_some()) {
        scope.wanted = None;
        if !is_parked {
            extend(scope, &EVENT_DEMAND)?;
        }
    }
    let is_about_tasks = |name: &String| TaskMilestone::of_type(name).is_some();
    if !is_parked && types.iter().any(is_about_tasks) {
        extend(scope, &TASK_EVENT_DEMAND)?;
    }
    Ok(())
}
