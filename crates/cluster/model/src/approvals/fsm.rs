//! Approvals: a journal record of a job opens one, and the first decision ends it. The job waits for it as for a child
//! job.
//!
//! Invariants: an open approval has one row in `OPEN_APPROVALS`, one in `CHILDREN` as long as its job waits for it, and
//! one in `APPROVAL_TIMES` exactly if it expires or sends reminders. A decision never changes.

use fleet_core::limits::APPROVALS_PER_ENTRY_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use crate::approvals::command::ApprovalCommand;
use crate::approvals::record::{Approval, ApprovalRequest, ApprovalStep, ApprovalVerdict, Decision};
use crate::approvals::tables::{APPROVAL_TIMES, APPROVALS, APPROVALS_OF_JOB, OPEN_APPROVALS};
use crate::command::{Outcome, Refusal};
use crate::events::record::{EventPlace, OriginKind};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::fsm::children;
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::reason::excerpt;
use crate::jobs::record::run::RunStep;
use crate::jobs::record::{Ending, JournalMark, Reason};
use crate::{approvals, events, jobs};

/// The author of automatic decisions.
const SYSTEM: &str = "system";

/// Applies a command about approvals.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &ApprovalCommand) -> Result<Outcome, Halt> {
    let ApprovalCommand::Decide { approval: id, is_granted, by, note, data, is_override } = command;
    let approval = approvals::approval(scope.transaction, *id)?.ok_or(Refusal::ApprovalUnknown(*id))?;
    let verdict = if *is_granted { ApprovalVerdict::Granted } else { ApprovalVerdict::Denied };
    if let Some(known) = &approval.decision {
        // An override is only possible while the approval is open. A repeat of one changes nothing.
        if known.verdict == verdict && (known.is_override || !is_override) {
            return Ok(Outcome::Unchanged);
        }
        return Err(resolved(*id, known.verdict));
    }
    // The approvals of an ended job are withdrawn by the next commands that fire timers.
    if jobs::job(scope.transaction, approval.job)?.is_none_or(|job| job.state.is_ended()) {
        return Err(resolved(*id, ApprovalVerdict::Withdrawn));
    }
    let decision = Decision { verdict, by: by.clone(), at: scope.now, note: note.clone(), is_override: *is_override };
    let ending = if *is_granted { Ending::Output(data.clone()) } else { approval.refusal(&decision)? };
    finish(scope, *id, approval, decision, &ending)?;
    Ok(Outcome::Done)
}

fn resolved(approval: JobId, verdict: ApprovalVerdict) -> Halt {
    Refusal::ApprovalResolved { approval, state: verdict.as_str().to_owned() }.into()
}

/// Opens the approval that a journal record of `job` requests.
pub(crate) fn obey(scope: &mut Scope<'_, '_>, job: &Transition, mark: &JournalMark) -> Result<(), Halt> {
    let JournalMark::ApprovalAsked(request) = mark else { return Ok(()) };
    // The id is derived from this effect, so an existing approval with it is this one.
    let known = approvals::approval(scope.transaction, request.approval)?.map(|known| known.decision);
    let has_result = match known {
        Some(None) => false,
        Some(Some(decision)) if decision.verdict != ApprovalVerdict::Withdrawn => true,
        // There is no approval yet, or it was withdrawn and is requested again.
        _ => {
            open(scope, job.id, request)?;
            false
        }
    };
    Ok(children::link(scope, job.id, request.approval, has_result)?)
}

fn open(scope: &mut Scope<'_, '_>, job: JobId, request: &ApprovalRequest) -> Result<(), Halt> {
    let id = request.approval;
    // Times give new approvals higher numbers than all earlier ones, without a counter.
    let last = scope.transaction.last(&OPEN_APPROVALS, &())?.map_or(0, |(number, _)| number + 1);
    let mut approval = Approval {
        job,
        request: request.clone(),
        number: last.max(scope.site.latest.0),
        opened_at: scope.now,
        level: 0,
        due: None,
        remind_at: None,
        decision: None,
    };
    approval.ask(0, scope.now);
    scope.transaction.put(&OPEN_APPROVALS, &approval.number, &id)?;
    scope.transaction.put(&APPROVALS_OF_JOB, &(job, id), &())?;
    store(scope, id, None, &approval)?;
    publish(scope, ApprovalStep::Requested, id, &approval)
}

/// Writes an approval that had its next change at `before`.
fn store(scope: &mut Scope<'_, '_>, id: JobId, before: Option<Timestamp>, approval: &Approval) -> Result<(), Error> {
    scope.change_due(&APPROVAL_TIMES, &id, before, approval.next_time())?;
    scope.transaction.put(&APPROVALS, &id, approval)
}

/// Stores the event about a change.
fn publish(scope: &mut Scope<'_, '_>, step: ApprovalStep, id: JobId, approval: &Approval) -> Result<(), Halt> {
    let Some(site) = scope.site.founding.as_ref().map(|founding| founding.site.clone()) else { return Ok(()) };
    let place = EventPlace(events::log(scope.transaction)?.last + 1);
    let event = step.event(id, approval, &site, place, scope.now)?;
    scope.marks.push((approval.job, RunStep::Approval { id, step, level: approval.level }));
    events::fsm::keep_of_job(scope, (OriginKind::Fleet, approval.job), &step.type_name(), &event)
}

/// Ends an open approval.
fn decide(scope: &mut Scope<'_, '_>, id: JobId, mut approval: Approval, decision: Decision) -> Result<(), Halt> {
    let step = match decision.verdict {
        ApprovalVerdict::Granted => ApprovalStep::Granted,
        ApprovalVerdict::Denied => ApprovalStep::Denied,
        ApprovalVerdict::Expired => ApprovalStep::Expired,
        ApprovalVerdict::Withdrawn => ApprovalStep::Withdrawn,
    };
    let before = approval.next_time();
    approval.decision = Some(decision);
    scope.transaction.remove(&OPEN_APPROVALS, &approval.number)?;
    store(scope, id, before, &approval)?;
    publish(scope, step, id, &approval)
}

/// Ends an open approval with a result for its job, which continues.
fn finish(
    scope: &mut Scope<'_, '_>,
    id: JobId,
    approval: Approval,
    decision: Decision,
    ending: &Ending,
) -> Result<(), Halt> {
    scope.put_ending(id, ending)?;
    let job = approval.job;
    decide(scope, id, approval, decision)?;
    Ok(children::report_end(scope, job, id)?)
}

/// Withdraws the approval `id`, because its job no longer waits for it. Returns whether `id` is an approval.
pub(crate) fn withdraw(scope: &mut Scope<'_, '_>, id: JobId) -> Result<bool, Halt> {
    let Some(approval) = approvals::approval(scope.transaction, id)? else { return Ok(false) };
    if approval.decision.is_none() {
        decide(scope, id, approval, automatic(ApprovalVerdict::Withdrawn, scope.now))?;
    }
    Ok(true)
}

fn automatic(verdict: ApprovalVerdict, at: Timestamp) -> Decision {
    Decision { verdict, by: SYSTEM.to_owned(), at, note: String::new(), is_override: false }
}

/// The reason of a parked job that waits for `child`, if that is an approval.
pub(crate) fn reason(scope: &Scope<'_, '_>, child: JobId) -> Result<Option<Reason>, Error> {
    let Some(approval) = approvals::approval(scope.transaction, child)? else { return Ok(None) };
    // Every member writes this text into its state, so it must never change.
    Ok(Some(Reason::Text(format!("waits for approval {child}: {}", excerpt(&approval.request.title)))))
}

/// Handles a limited number of due approvals, earliest first: they expire, go to the next level or send a reminder.
/// Returns their number, and whether there are more.
pub(crate) fn fire(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let (due, has_more) = scope.due(&APPROVAL_TIMES, APPROVALS_PER_ENTRY_MAX)?;
    let count = u32::try_from(due.len()).unwrap_or(u32::MAX);
    for id in due {
        if let Some(approval) = approvals::approval(scope.transaction, id)? {
            advance(scope, id, approval)?;
        }
    }
    Ok((count, has_more))
}

fn advance(scope: &mut Scope<'_, '_>, id: JobId, mut approval: Approval) -> Result<(), Halt> {
    let before = approval.next_time();
    let is_over = approval.due.is_some_and(|due| due <= scope.due_until());
    let next_level = approval.level + 1;
    let step = match is_over {
        true if next_level as usize >= approval.request.levels.len() => {
            let decision = automatic(ApprovalVerdict::Expired, scope.now);
            let ending = approval.refusal(&decision)?;
            return finish(scope, id, approval, decision, &ending);
        }
        true => {
            approval.ask(next_level, scope.now);
            ApprovalStep::Escalated
        }
        false => {
            approval.remind_later(scope.now);
            ApprovalStep::Reminded
        }
    };
    store(scope, id, before, &approval)?;
    publish(scope, step, id, &approval)
}

fn forget_one(scope: &mut Scope<'_, '_>, id: JobId) -> Result<(), Error> {
    scope.remove_ending(id)?;
    let Some(approval) = scope.transaction.take(&APPROVALS, &id)? else { return Ok(()) };
    if approval.decision.is_none() {
        scope.transaction.remove(&OPEN_APPROVALS, &approval.number)?;
    }
    scope.change_due(&APPROVAL_TIMES, &id, approval.next_time(), None)
}

/// Deletes at most `limit` approvals of a job. Returns their number.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, job: JobId, limit: usize) -> Result<usize, Error> {
    let rows = scope.transaction.scan(&APPROVALS_OF_JOB, &job, None, limit)?;
    let count = rows.len();
    for (key, ()) in rows {
        scope.transaction.remove(&APPROVALS_OF_JOB, &key)?;
        forget_one(scope, key.1)?;
    }
    Ok(count)
}
