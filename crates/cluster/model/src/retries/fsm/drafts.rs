//! Drafts: journals of jobs that continue ended ones, written in parts before the jobs exist.
//!
//! The operator's request accepts the first job. A child job is accepted when its parent reaches it.
//!
//! Invariants: an id has a draft or a job, never both. A job gets its whole draft or nothing. The records of a draft have
//! no effect on other jobs and are not published again.

use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::submit::{accept_new, is_known, submit};
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::{JobSpec, JobState, JournalMark, JournalRecord};
use crate::jobs::tables::JOURNAL;
use crate::queues::record::{Resolution, ResolutionKind, Terms};
use crate::queues::tables::RESOLUTIONS;
use crate::retries::command::DraftCommand;
use crate::retries::record::{DraftPlan, JournalDraft};
use crate::retries::tables::DRAFTS;
use crate::{jobs, queues};

/// Most drafts that one deletion of old data looks at.
const LOOKED_AT_MAX: usize = 1_000;

pub(crate) fn apply(scope: &mut Scope<'_, '_>, command: &DraftCommand) -> Result<Outcome, Halt> {
    match command {
        DraftCommand::Append { job, plan, from, records } => append(scope, *job, plan, *from, records),
        DraftCommand::Discard { job, token } => match scope.transaction.get(&DRAFTS, job)? {
            Some(draft) if draft.plan.token == *token => {
                if is_needed(scope, &draft)? {
                    return Err(Refusal::JobConflict(draft.plan.root).into());
                }
                discard(scope, *job, draft, PURGED_ROWS_PER_ENTRY_MAX)?;
                Ok(Outcome::Done)
            }
            _ => Ok(Outcome::Unchanged),
        },
        DraftCommand::Begin { submission, terms, token, length, is_only_retry } => {
            begin(scope, submission, terms.as_ref(), (*token, *length), *is_only_retry)
        }
    }
}

fn append(
    scope: &mut Scope<'_, '_>,
    job: JobId,
    plan: &DraftPlan,
    from: u32,
    records: &[JournalRecord],
) -> Result<Outcome, Halt> {
    let known = scope.transaction.get(&DRAFTS, &job)?;
    let mut draft = known.unwrap_or(JournalDraft { plan: *plan, at: scope.now, length: 0 });
    if draft.plan != *plan || is_known(scope, job)? {
        return Err(Refusal::JobConflict(job).into());
    }
    if from > draft.length {
        return Err(Refusal::JournalGap { job, length: draft.length }.into());
    }
    for record in records.iter().skip((draft.length - from) as usize) {
        let plain = JournalRecord { mark: JournalMark::Plain, ..record.clone() };
        scope.transaction.put(&JOURNAL, &(job, draft.length), &plain)?;
        scope.count_blob(&record.event)?;
        scope.site.counters.journaled += 1;
        draft.length += 1;
    }
    scope.transaction.put(&DRAFTS, &job, &draft)?;
    Ok(Outcome::Done)
}

fn begin(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    terms: Option<&Terms>,
    (token, length): (u128, u32),
    is_only_retry: bool,
) -> Result<Outcome, Halt> {
    let job = submission.job;
    let accept = |scope: &mut Scope<'_, '_>| match terms {
        Some(terms) => queues::fsm::accept(scope, submission, terms, None),
        None => submit(scope, submission),
    };
    if is_known(scope, job)? {
        return accept(scope);
    }
    let draft = scope.transaction.get(&DRAFTS, &job)?;
    let Some(draft) = draft.filter(|draft| (draft.plan.token, draft.length) == (token, length)) else {
        return Err(Refusal::JournalGap { job, length: draft.map_or(0, |draft| draft.length) }.into());
    };
    if is_only_retry && queues::retried_as(scope.transaction, draft.plan.ended)?.is_some() {
        return Err(Refusal::JobResolved(draft.plan.ended).into());
    }

    let ended = draft.plan.ended;
    let accepted = with_draft(scope, job, draft, accept)?;
    crate::retries::fsm::stop_attempts_above(scope, ended)?;
    Ok(accepted)
}

/// Accepts the child job `submission`, with its draft if it has one. A draft for another definition would give wrong
/// results, and a start without it would repeat effects, and so would a second retry of the ended child job. Then the child
/// job is not accepted, and its parent gets an error.
pub(crate) fn accept_child(scope: &mut Scope<'_, '_>, submission: Submission) -> Result<(), Halt> {
    match scope.transaction.get(&DRAFTS, &submission.job)? {
        None => accept_new(scope, &submission).map(drop),
        Some(draft) if queues::retried_as(scope.transaction, draft.plan.ended)?.is_some() => Ok(()),
        Some(draft) if draft.plan.definition == submission.spec.definition => {
            let DraftPlan { ended, interpreter, .. } = draft.plan;
            let spec = JobSpec { interpreter, retry_of: Some(ended), ..submission.spec };
            let submission = Submission { spec, ..submission };
            with_draft(scope, submission.job, draft, |scope| accept_new(scope, &submission)).map(drop)
        }
        Some(_) => Ok(()),
    }
}

/// Creates `job` with `accept`, makes `draft` its journal, and notes it at the ended job.
fn with_draft(
    scope: &mut Scope<'_, '_>,
    job: JobId,
    draft: JournalDraft,
    accept: impl FnOnce(&mut Scope<'_, '_>) -> Result<Outcome, Halt>,
) -> Result<Outcome, Halt> {
    scope.transaction.remove(&DRAFTS, &job)?;
    let accepted = accept(scope);
    if accepted.is_err() {
        scope.transaction.put(&DRAFTS, &job, &draft)?;
        return accepted;
    }
    let mut transition = Transition::load(scope, job)?;
    // The draft does not count in `journal_bytes`, so a job that failed at that limit can continue.
    transition.job.journal_length = draft.length;
    transition.save(scope)?;
    let ended = draft.plan.ended;
    let ended_state = jobs::job(scope.transaction, ended)?.map(|row| row.state);
    let has_failed = ended_state.is_some_and(|state| state != JobState::Completed);
    if has_failed && queues::retried_as(scope.transaction, ended)?.is_none() {
        // The retry replaces another decision, so that the next retry finds it. The note stays.
        let known = queues::resolution(scope.transaction, ended)?;
        let was_open = known.is_none() && ended_state == Some(JobState::DeadLettered);
        if let Some(timeline) = scope.timeline.as_mut().filter(|_| was_open) {
            timeline.decided_dead_letters += 1;
        }

        let note = known.map(|known| known.note).unwrap_or_default();
        let retried = Resolution::of_operator(ResolutionKind::Retried(job), scope.now, note);
        scope.transaction.put(&RESOLUTIONS, &ended, &retried)?;
    }
    accepted
}

/// Refuses a new job whose id has a draft, because the records of the draft would appear in its journal.
pub(crate) fn check_none(scope: &Scope<'_, '_>, job: JobId) -> Result<(), Halt> {
    match scope.transaction.get(&DRAFTS, &job)? {
        Some(_) => Err(Refusal::JobConflict(job).into()),
        None => Ok(()),
    }
}

/// Whether a running job may still reach the child job of `draft`.
fn is_needed(scope: &Scope<'_, '_>, draft: &JournalDraft) -> Result<bool, Error> {
    Ok(jobs::job(scope.transaction, draft.plan.root)?.is_some_and(|root| !root.state.is_ended()))
}

/// Deletes at most `rows_max` rows of `draft`, from its end. Returns their number.
fn discard(scope: &mut Scope<'_, '_>, job: JobId, mut draft: JournalDraft, rows_max: usize) -> Result<usize, Error> {
    let mut count = 0;
    while draft.length > 0 && count < rows_max {
        draft.length -= 1;
        count += 1;
        if let Some(record) = scope.transaction.take(&JOURNAL, &(job, draft.length))? {
            scope.site.counters.journaled -= 1;
            scope.release_blob(&record.event)?;
        }
    }
    match draft.length {
        0 => drop(scope.transaction.remove(&DRAFTS, &job)?),
        _ => scope.transaction.put(&DRAFTS, &job, &draft)?,
    }
    Ok(count)
}

/// Deletes at most `rows_left` rows of drafts that were begun before `before` and that no job needs.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, before: Timestamp, rows_left: &mut usize) -> Result<(), Error> {
    for (job, draft) in scope.transaction.scan(&DRAFTS, &(), None, LOOKED_AT_MAX)? {
        if *rows_left > 0 && draft.at < before && !is_needed(scope, &draft)? {
            *rows_left -= discard(scope, job, draft, *rows_left)?;
        }
    }
    Ok(())
}
