//! Polling triggers.
//!
//! Invariants: an item is remembered in the entry that creates its job or its waiting start. A poll begins only after the last one
//! has ended, so no list is passed over. A trigger holds the definition of its source.

use fleet_core::limits::{PRIORITY_NORMAL, PURGED_ROWS_PER_ENTRY_MAX};
use fleet_core::{Digest, JobId, NodeId};
use fleet_store::numbered::Numbered;
use fleet_store::{Content, Error, StateRead};

use crate::command::{ManagedObject, Outcome, Refusal};
use crate::fsm::forget;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::{definitions, submit};
use crate::jobs::record::{JobSpec, JobState};
use crate::triggers::command::PollStep;
use crate::triggers::record::poll::{POLLED_ITEMS_MAX, PollPosition, PollProgress, PolledItem};
use crate::triggers::record::{Trigger, TriggerStats};
use crate::triggers::tables::{LEFT_FILES, POLL_POSITIONS, POLLED_ITEMS, POLLS};
use crate::{jobs, since, triggers};

const SOURCE_JOBS_KEPT: u64 = 10;

/// Creates a polling trigger, or replaces the settings of one.
pub(super) fn put(
    scope: &mut Scope<'_, '_>,
    name: &str,
    wanted: &Trigger,
    is_new: bool,
    definition: Option<&Content>,
) -> Result<Outcome, Halt> {
    let source_of = |trigger: &Trigger| {
        trigger.poll().map(|poll| poll.source.definition).ok_or_else(|| ManagedObject::Trigger.changed(name))
    };
    let earlier = triggers::trigger(scope.transaction, name)?.as_ref().map(source_of).transpose()?;
    let source = source_of(wanted)?;

    definitions::hold(scope, source, definition)?;
    let outcome = super::put(scope, name, wanted, is_new);
    let unused = if outcome.is_ok() { earlier } else { Some(source) };
    if let Some(unused) = unused {
        definitions::release(scope, unused)?;
    }
    outcome
}

/// Applies a `step` of the poll `number`.
pub(super) fn apply(
    scope: &mut Scope<'_, '_>,
    name: &str,
    trigger: &Trigger,
    number: u64,
    step: &PollStep,
) -> Result<Outcome, Halt> {
    let mut progress = triggers::poll_progress(scope.transaction, trigger.id)?;
    let is_due = match step {
        PollStep::Begin => !progress.is_open && number == progress.number + 1 && !trigger.is_disabled,
        _ => progress.is_open && number == progress.number,
    };
    let Some(poll) = trigger.poll().filter(|_| is_due) else { return Ok(Outcome::Unchanged) };

    let mut outcome = Outcome::Done;
    match step {
        PollStep::Begin => {
            submit_source(scope, trigger.id, &poll.source, number)?;
            forget_old_source(scope, trigger.id, number)?;
            let begun_ms = scope.timeline.unwrap_or_default().counted_ms;
            progress = PollProgress { number, is_open: true, begun_ms, ..progress };
        }
        PollStep::Fire { item, publication, input } => {
            if scope.transaction.get(&POLLED_ITEMS, &(trigger.id, *item))?.is_some() {
                return Ok(Outcome::Unchanged);
            }
            if progress.items >= POLLED_ITEMS_MAX {
                return Err(Refusal::TooManyItems(POLLED_ITEMS_MAX).into());
            }
            outcome = super::fire(scope, name, trigger, publication, Some(input), None)?;
            // Members of earlier releases may skip the job. Then the item is still new.
            if let (Outcome::Published { place }, Some(schedule)) = (&outcome, trigger.schedule)
                && (scope.site.gate >= since::WAITING_STARTS
                    || jobs::job(scope.transaction, JobId::of_tick(schedule, place.0))?.is_some())
            {
                progress.items += remember(scope, trigger.id, &[*item], None)?;
            }
        }
        PollStep::Listed(items) => progress.items += remember(scope, trigger.id, items, None)?,
        PollStep::Missing(items) => {
            let counted_ms = scope.timeline.unwrap_or_default().counted_ms;
            progress.items += remember(scope, trigger.id, items, Some(counted_ms))?;
        }
        PollStep::Forget(items) => {
            for item in items {
                progress.items -= u64::from(scope.transaction.remove(&POLLED_ITEMS, &(trigger.id, *item))?);
            }
        }
        PollStep::End { has_listed, error } => {
            let lasting = triggers::poll_position(scope.transaction, trigger.id)?.lasting_error;
            let errors: Vec<&str> = [lasting.as_str(), error].into_iter().filter(|text| !text.is_empty()).collect();
            let stats = TriggerStats { error: errors.join("; "), ..trigger.stats.clone() };
            super::change(scope, name, trigger, Trigger { stats, ..trigger.clone() })?;
            progress.is_open = false;
            progress.has_listed |= has_listed;
        }
        PollStep::Advance { cursor, cut_source } => change_position(scope, trigger.id, |position| {
            position.cursor.clone_from(cursor);
            position.cut_source = cut_source.map(|digest| digest.0.to_vec()).unwrap_or_default();
        })?,
        PollStep::KeepError(error) => {
            change_position(scope, trigger.id, |position| position.lasting_error.clone_from(error))?;
        }
    }
    scope.transaction.put(&POLLS, &trigger.id, &progress)?;
    Ok(outcome)
}

/// Submits the job of the `source` for poll `number`. Its input has the cursor, if there is one.
fn submit_source(scope: &mut Scope<'_, '_>, trigger: u128, source: &JobSpec, number: u64) -> Result<(), Halt> {
    let input = match triggers::poll_position(scope.transaction, trigger)?.cursor.as_str() {
        "" => "{}".to_owned(),
        cursor => format!(r#"{{"cursor":{cursor}}}"#),
    };
    let submission = Submission {
        job: JobId::of_tick(trigger, number),
        spec: source.clone(),
        priority: PRIORITY_NORMAL,
        input: Content::inline(input.into_bytes()),
        definition: None,
    };
    submit::submit(scope, &submission).map(drop)
}

fn change_position(
    scope: &mut Scope<'_, '_>,
    trigger: u128,
    edit: impl FnOnce(&mut PollPosition),
) -> Result<(), Error> {
    let mut position = triggers::poll_position(scope.transaction, trigger)?;
    edit(&mut position);
    scope.transaction.put(&POLL_POSITIONS, &trigger, &Numbered(position))
}

/// Clears the error that outlasts polls. Returns whether the trigger had one.
pub(super) fn clear_lasting_error(scope: &mut Scope<'_, '_>, trigger: u128) -> Result<bool, Error> {
    if triggers::poll_position(scope.transaction, trigger)?.lasting_error.is_empty() {
        return Ok(false);
    }
    change_position(scope, trigger, |position| position.lasting_error.clear()).map(|()| true)
}

/// Deletes the completed source job that poll `number` makes too old. Each has a whole list, so they would fill the disk.
fn forget_old_source(scope: &mut Scope<'_, '_>, trigger: u128, number: u64) -> Result<(), Halt> {
    let Some(old) = number.checked_sub(SOURCE_JOBS_KEPT).map(|old| JobId::of_tick(trigger, old)) else { return Ok(()) };
    if jobs::job(scope.transaction, old)?.is_some_and(|job| job.state == JobState::Completed) {
        forget::forget_listed(scope, scope.now, &[old])?;
    }
    Ok(())
}

/// Stores `items`, and returns how many of them are new.
fn remember(
    scope: &mut Scope<'_, '_>,
    trigger: u128,
    items: &[Digest],
    missing_since_ms: Option<u64>,
) -> Result<u64, Error> {
    let mut added = 0;
    for item in items {
        added += u64::from(scope.transaction.get(&POLLED_ITEMS, &(trigger, *item))?.is_none());
        scope.transaction.put(&POLLED_ITEMS, &(trigger, *item), &PolledItem { missing_since_ms })?;
    }
    Ok(added)
}

/// Frees what `trigger` holds if it polls. Its items are forgotten later, like the files of other triggers.
pub(super) fn delete(scope: &mut Scope<'_, '_>, trigger: &Trigger) -> Result<(), Error> {
    let Some(poll) = trigger.poll() else { return Ok(()) };
    scope.transaction.remove(&POLLS, &trigger.id)?;
    scope.transaction.remove(&POLL_POSITIONS, &trigger.id)?;
    scope.transaction.put(&LEFT_FILES, &(trigger.id, NodeId::default()), &())?;
    definitions::release(scope, poll.source.definition)
}

/// Forgets a limited number of items if `trigger` was deleted. Returns whether it had any.
pub(super) fn forget_items(scope: &mut Scope<'_, '_>, trigger: u128) -> Result<bool, Error> {
    if scope.transaction.get(&POLLS, &trigger)?.is_some() {
        return Ok(false);
    }
    let rows = scope.transaction.scan(&POLLED_ITEMS, &trigger, None, PURGED_ROWS_PER_ENTRY_MAX)?;
    for (row, _) in &rows {
        scope.transaction.remove(&POLLED_ITEMS, row)?;
    }
    Ok(!rows.is_empty())
}
