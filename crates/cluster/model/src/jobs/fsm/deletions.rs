//! An operator deletes the journal of an ended job. Each node then deletes its logs and files.
//!
//! Invariant: everything that prevents a repetition stays until the job expires: its row, input, result, reference and resolution,
//! and the ids of its children.

use fleet_core::JobId;
use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_store::{Error, StateRead};

use super::transition::Transition;
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::fsm::{Event, forget};
use crate::jobs;
use crate::jobs::children::Mention;
use crate::jobs::deletions;
use crate::jobs::tables::{DELETED_JOURNALS, DELETED_MENTIONS, JOBS};

/// Deletes the last records of the job `id`. The proposer repeats the command while the outcome has `more`.
pub(crate) fn delete_journal(scope: &mut Scope<'_, '_>, id: JobId) -> Result<Outcome, Halt> {
    let mut job = Transition::load(scope, id)?.job;
    if !job.state.is_ended() {
        return Err(Refusal::JobUnfinished { job: id, state: job.state }.into());
    }
    if !deletions::is_deleted(scope.transaction, id)? {
        if let Some(by) = deletions::needed_by(scope.transaction, id)? {
            return Err(Refusal::JobNeeded { job: id, by }.into());
        }
        scope.transaction.put(&DELETED_JOURNALS, &id, &scope.now)?;
    }

    keep_mentions(scope, id, job.journal_length.saturating_sub(PURGED_ROWS_PER_ENTRY_MAX as u32))?;
    let blobs = forget::shorten_journal(scope, id, &mut job, PURGED_ROWS_PER_ENTRY_MAX)?;
    scope.transaction.put(&JOBS, &id, &job)?;
    scope.emit(Event::JournalDeleted { job: id, blobs });
    Ok(Outcome::Forgotten { jobs: 0, more: job.journal_length > 0 })
}

/// Stores what the records of the job `id` from the position `from` on say about its children.
fn keep_mentions(scope: &mut Scope<'_, '_>, id: JobId, from: u32) -> Result<(), Error> {
    for record in jobs::journal(scope.transaction, id, from, PURGED_ROWS_PER_ENTRY_MAX)? {
        for mention in [Mention::Begun, Mention::Left] {
            if let Some(child) = mention.child_in(&record) {
                scope.transaction.put(&DELETED_MENTIONS, &(id, mention as u8, child), &())?;
            }
        }
    }
    Ok(())
}

/// Removes at most `limit` such rows of the expired job `id`, and returns their number.
pub(crate) fn forget_mentions(scope: &mut Scope<'_, '_>, id: JobId, limit: usize) -> Result<usize, Error> {
    let rows = scope.transaction.scan(&DELETED_MENTIONS, &id, None, limit)?;
    for (key, ()) in &rows {
        scope.transaction.remove(&DELETED_MENTIONS, key)?;
    }
    Ok(rows.len())
}
