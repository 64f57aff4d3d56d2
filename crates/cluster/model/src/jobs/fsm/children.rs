//! Child jobs (`run: workflow`): a parent's journal record starts them, and they are stopped when the parent no longer
//! waits for them. A job waits for an approval in the same way.
//!
//! Invariants: every child job has a row in `PARENTS`. A child job or approval has a row in `CHILDREN` exactly while
//! its parent waits for it or has not journaled its end. A parked job has no ended child. The children of an ended job
//! stay in `CHILDREN` until commands that fire timers stop them, so that no entry stops too many jobs.

use fleet_core::limits::CHILDREN_PER_ENTRY_MAX;
use fleet_core::{Digest, JobId};
use fleet_store::{Content, Error, StateRead};

use super::control::cancel;
use super::submit::is_known;
use super::transition::Transition;
use super::trees;
use crate::command::Refusal;
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::children::ChildState;
use crate::jobs::command::Submission;
use crate::jobs::record::{Authorship, ChildJob, JobPrincipal, JobState, JournalMark, JournalRecord, Parent, Reason};
use crate::jobs::tables::{CHILDREN, LEFT_ALONE, PARENTS};
use crate::jobs::{chains, children};
use crate::retries::fsm::drafts;
use crate::site::fsm::check_site;
use crate::{approvals, jobs, schedules};

/// Refuses records that start jobs which cannot be accepted, before any change.
pub(crate) fn check(scope: &Scope<'_, '_>, records: &[JournalRecord]) -> Result<(), Refusal> {
    for record in records {
        let JournalMark::ChildBegun(child) = &record.mark else { continue };
        check_site(scope, &child.spec.site)?;
        let found = match &child.definition {
            Content::Inline(payload) => Digest::of(payload.as_slice()),
            Content::Blob { digest, .. } => *digest,
        };
        if found != child.spec.definition {
            return Err(Refusal::DefinitionMismatch(child.spec.definition));
        }
    }
    Ok(())
}

/// Handles the mark of a journal record of the job `parent`.
pub(crate) fn obey(scope: &mut Scope<'_, '_>, parent: &Transition, mark: &JournalMark) -> Result<(), Halt> {
    match mark {
        JournalMark::ChildBegun(child) => begin(scope, parent, child),
        JournalMark::ChildCancelled(child) => cancel_and_await(scope, parent.id, *child),
        JournalMark::ChildLeft(child) => leave(scope, parent.id, *child),
        _ => Ok(()),
    }
}

fn begin(scope: &mut Scope<'_, '_>, parent: &Transition, child: &ChildJob) -> Result<(), Halt> {
    // The id is derived from this effect, so an existing job with it is this child.
    if is_known(scope, child.job)? {
        return adopt(scope, parent, child);
    }
    let mut spec = child.spec.clone();
    if let Some(Authorship::Recorded(principal)) =
        jobs::spec(scope.transaction, parent.id)?.map(|parent| parent.principal)
    {
        // Secrets depend on the child's own definition, which the robot has taken from the catalog.
        let own = spec.principal.recorded().cloned().unwrap_or_default();
        spec.principal = Authorship::Recorded(JobPrincipal { name: principal.name, ..own });
    }
    let submission = Submission {
        job: child.job,
        spec,
        priority: child.priority.unwrap_or(parent.job.priority),
        input: child.input.clone(),
        definition: Some(child.definition.clone()),
    };
    drafts::accept_child(scope, submission)?;
    adopt(scope, parent, child)?;
    trees::join(scope, parent, child.job)
}

/// Links an existing job to its parent. If it has ended or was deleted, the parent must learn that, or it would wait
/// forever.
fn adopt(scope: &mut Scope<'_, '_>, parent: &Transition, child: &ChildJob) -> Result<(), Halt> {
    let current = chains::current(scope.transaction, child.job)?;
    let known = jobs::job(scope.transaction, current)?;
    let depth = children::depth(scope.transaction, parent.id)? + 1;
    if known.is_some() {
        scope.transaction.put(&PARENTS, &current, &Parent { job: parent.id, depth, awaits: child.is_awaited })?;
    }
    if child.is_awaited {
        link(scope, parent.id, child.job, known.is_none_or(|job| job.state.is_ended()))?;
    }
    Ok(())
}

/// The job `parent` waits for the job or approval `child`.
pub(crate) fn link(scope: &mut Scope<'_, '_>, parent: JobId, child: JobId, has_ended: bool) -> Result<(), Error> {
    let child_state = if has_ended { ChildState::Ended } else { ChildState::UnderWay };
    scope.transaction.put(&CHILDREN, &(parent, child_state as u8, child), &())
}

/// The job `parent` no longer waits for `child`. A running job must stop, and an open approval is withdrawn.
fn leave(scope: &mut Scope<'_, '_>, parent: JobId, child: JobId) -> Result<(), Halt> {
    scope.transaction.remove(&CHILDREN, &(parent, ChildState::Ended as u8, child))?;
    if scope.transaction.take(&CHILDREN, &(parent, ChildState::UnderWay as u8, child))?.is_none() {
        return Ok(());
    }
    if approvals::fsm::withdraw(scope, child)? {
        return Ok(());
    }
    cancel(scope, child)
}

/// The job `parent` cancels `child`, and still waits for its end.
fn cancel_and_await(scope: &mut Scope<'_, '_>, parent: JobId, child: JobId) -> Result<(), Halt> {
    // Without this row, the child's reason names the parent, and not an operator.
    if scope.transaction.take(&CHILDREN, &(parent, ChildState::UnderWay as u8, child))?.is_none() {
        return Ok(());
    }
    cancel(scope, child)?;
    link(scope, parent, child, false)?;

    let current = chains::current(scope.transaction, child)?;
    if jobs::job(scope.transaction, current)?.is_some_and(|job| job.state.is_ended()) {
        report_end(scope, parent, child)?;
    }
    Ok(())
}

/// Whether a child of `job` has ended and the job does not know it.
pub(crate) fn has_news(scope: &Scope<'_, '_>, job: JobId) -> Result<bool, Error> {
    Ok(!children::awaited(scope.transaction, job, ChildState::Ended, 1)?.is_empty())
}

/// The reason of a parked job that waits for a child; `None` if it does not.
pub(crate) fn reason(scope: &Scope<'_, '_>, job: JobId) -> Result<Option<Reason>, Error> {
    let awaited = children::awaited(scope.transaction, job, ChildState::UnderWay, 1)?;
    let Some(child) = awaited.first().copied() else { return Ok(None) };
    if jobs::cleanup(scope.transaction, child)?.is_some() {
        return Ok(Some(Reason::Text(format!("waits for child {child} to clean up"))));
    }
    Ok(Some(approvals::fsm::reason(scope, child)?.unwrap_or(Reason::ChildAwaited { job: child })))
}

/// Why `job` is cancelled: its schedule replaces it, its parent no longer waits for it, or an operator cancelled it.
pub(crate) fn cancelled(scope: &Scope<'_, '_>, job: JobId) -> Result<Reason, Error> {
    if schedules::fsm::is_replaced(scope, job)? {
        return Ok(Reason::Text("its schedule has started the next job".to_owned()));
    }
    let Some(parent) = children::parent(scope.transaction, job)?.filter(|parent| parent.awaits) else {
        return Ok(Reason::CancelledByOperator);
    };
    if jobs::cleanup(scope.transaction, parent.job)?.is_some() {
        return Ok(Reason::Text(format!("its parent {} is being stopped", parent.job)));
    }
    let child = chains::known_as(scope.transaction, job)?;
    let is_awaited = scope.transaction.get(&CHILDREN, &(parent.job, ChildState::UnderWay as u8, child))?.is_some();
    Ok(if is_awaited { Reason::CancelledByOperator } else { Reason::LeftByParent { job: parent.job } })
}

/// The job `id` has ended. Its children must stop. Its parent continues, unless the job has a successor.
pub(crate) fn ended(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Error> {
    if !scope.transaction.scan(&CHILDREN, &id, None, 1)?.is_empty() {
        scope.transaction.put(&LEFT_ALONE, &id, &())?;
    }
    match children::parent(scope.transaction, id)? {
        Some(parent) if chains::current(scope.transaction, id)? == id => {
            trees::ended(scope, id)?;
            let child = chains::known_as(scope.transaction, id)?;
            report_end(scope, parent.job, child)
        }
        _ => Ok(()),
    }
}

/// The job or approval `id` has ended. The job `parent` continues if it waits for it.
pub(crate) fn report_end(scope: &mut Scope<'_, '_>, parent: JobId, id: JobId) -> Result<(), Error> {
    if scope.transaction.take(&CHILDREN, &(parent, ChildState::UnderWay as u8, id))?.is_none() {
        return Ok(());
    }
    scope.transaction.put(&CHILDREN, &(parent, ChildState::Ended as u8, id), &())?;
    scope.emit(Event::ChildEnded { parent });
    if jobs::job(scope.transaction, parent)?.is_none_or(|parent| parent.state != JobState::Waiting) {
        return Ok(());
    }
    match Transition::load(scope, parent) {
        Ok(mut transition) => {
            transition.rest(JobState::Queued, None);
            transition.save(scope).map(drop)
        }
        Err(Halt::Store(error)) => Err(error),
        Err(Halt::Refused(_)) => Ok(()),
    }
}

/// Stops a limited number of children whose parents have ended. Returns their number, and whether there are more.
pub(crate) fn stop_left_alone(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let mut count = 0;
    while count < CHILDREN_PER_ENTRY_MAX {
        let Some((parent, ())) = scope.transaction.scan(&LEFT_ALONE, &(), None, 1)?.pop() else { break };
        let room = CHILDREN_PER_ENTRY_MAX - count;
        let rows = scope.transaction.scan(&CHILDREN, &parent, None, room)?;
        count += rows.len();
        if rows.len() < room {
            scope.transaction.remove(&LEFT_ALONE, &parent)?;
        }
        for ((_, _, child), ()) in rows {
            leave(scope, parent, child)?;
        }
    }
    let has_more = !scope.transaction.scan(&LEFT_ALONE, &(), None, 1)?.is_empty();
    Ok((u32::try_from(count).unwrap_or(u32::MAX), has_more))
}
