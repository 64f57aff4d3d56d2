//! Which records and child jobs the further attempts of a job repeat.

use std::collections::BTreeSet;

use fleet_core::JobId;
use fleet_journal::code_path::{StepPath, task_of_turn, with_name};
use fleet_journal::event::{Event, Outcome, has_requests, is_retried};
use fleet_store::{Content, Error, StateRead};

use crate::jobs::children::RECORDS_PER_READ;
use crate::jobs::record::{JobState, JournalMark, JournalRecord};
use crate::jobs::{chains, children, deletions};
use crate::{jobs, queues};

/// The first record of `job` that an attempt may repeat after the failure at the position `failed`.
///
/// Code fails in a turn after the failed step, and repeats the steps that have failed since its last request.
///
/// # Errors
/// If the state cannot be read.
pub fn first_repeated(state: &impl StateRead, job: JobId, failed: u32) -> Result<u32, Error> {
    let Some(failure) = jobs::journal(state, job, failed, 1)?.pop() else { return Ok(failed) };
    let step = match (inline_event(&failure), &failure.mark) {
        (Some(Event::EffectEnded { path, outcome: Outcome::Err(error), .. }), _)
            if task_of_turn(&path.0).is_some() && error.instance.is_some() =>
        {
            error.instance.as_deref().map(|name| with_name(String::new(), name))
        }
        // A blob may name any step.
        (None, JournalMark::EffectEnded(path)) if task_of_turn(path).is_some() => None,
        _ => return Ok(failed),
    };

    let mut first = None;
    for position in (0..failed).rev() {
        let Some(record) = jobs::journal(state, job, position, 1)?.pop() else { continue };
        if let Some(Event::EffectEnded { path, outcome: Outcome::Ok(turn), .. }) = inline_event(&record)
            && task_of_turn(&path.0).is_some()
        {
            if first.is_some() {
                break;
            }
            first = has_requests(&turn).then_some(position + 1);
        } else if first.is_some() && may_end_child_of(&record, step.as_deref()) {
            // The child has ended while the turn with the last request ran, so that turn did not know it.
            first = Some(position);
        }
    }
    Ok(first.unwrap_or(0))
}

/// Whether `record` may be the end of the child job of `step`, which is an encoded name. `None` stands for any step.
fn may_end_child_of(record: &JournalRecord, step: Option<&str>) -> bool {
    if !matches!(record.mark, JournalMark::ChildLeft(_)) {
        return false;
    }
    match inline_event(record) {
        Some(Event::ChildEnded { path, .. } | Event::ChildLeft { path, .. }) => {
            step.is_none_or(|name| StepPath::of(&path.0).is_some_and(|own| own.name == name))
        }
        _ => matches!(record.event, Content::Blob { .. }),
    }
}

fn inline_event(record: &JournalRecord) -> Option<Event> {
    let Content::Inline(json) = &record.event else { return None };
    serde_json::from_slice(json.as_slice()).ok()
}

/// A job above the unfinished `child` that has begun an attempt, or has a retry, in which another job takes its place.
///
/// # Errors
/// If the state cannot be read.
pub fn repeating_above(state: &impl StateRead, child: JobId) -> Result<Option<JobId>, Error> {
    if jobs::job(state, child)?.is_some_and(|row| row.state == JobState::Completed) {
        return Ok(None);
    }

    let mut below = child;
    while let Some(parent) = children::parent(state, below)?.filter(|parent| parent.awaits) {
        if has_begun_to_repeat(state, parent.job, chains::known_as(state, below)?)?
            || was_started_anew(state, parent.job)?
        {
            return Ok(Some(parent.job));
        }
        below = parent.job;
    }
    Ok(None)
}

/// Whether one of the retries of `job` keeps none of its work, and has run or still may.
fn was_started_anew(state: &impl StateRead, job: JobId) -> Result<bool, Error> {
    let mut seen = BTreeSet::new();
    let mut last = job;
    while let Some(retry) = queues::retried_as(state, last)?.filter(|retry| seen.insert(*retry)) {
        let first = jobs::journal(state, retry, 0, 1)?.first().and_then(inline_event);
        if !matches!(first, Some(Event::Continued { .. }))
            && jobs::job(state, retry)?.is_some_and(|row| row.attempt > 0 || !row.state.is_ended())
        {
            return Ok(true);
        }
        last = retry;
    }
    Ok(false)
}

fn has_begun_to_repeat(state: &impl StateRead, parent: JobId, child: JobId) -> Result<bool, Error> {
    let Some(row) = jobs::job(state, parent)?.filter(|row| row.attempt > 1) else { return Ok(false) };
    // Without the journal, any further attempt may have repeated the child job.
    if deletions::is_deleted(state, parent)? {
        return Ok(!queues::failed_attempts(state, parent)?.is_empty());
    }
    let has_robot = matches!(row.state, JobState::Assigned | JobState::Running);

    let mut child_end = None;
    for from in (0..row.journal_length).step_by(RECORDS_PER_READ) {
        for (position, record) in (from..).zip(jobs::journal(state, parent, from, RECORDS_PER_READ)?) {
            if record.mark == JournalMark::ChildLeft(child) {
                child_end = Some(position);
            } else if let (Some(end), Content::Inline(json)) = (child_end, &record.event)
                && is_retried(json.as_slice())
                && let Ok(Event::Retried { failed, .. }) = serde_json::from_slice::<Event>(json.as_slice())
                && first_repeated(state, parent, failed.unwrap_or(0))? <= end
            {
                return Ok(has_robot || position + 1 < row.journal_length);
            }
        }
    }
    Ok(false)
}
