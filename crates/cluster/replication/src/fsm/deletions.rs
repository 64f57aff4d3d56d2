//! An operator deletes the journal of an ended job. Each node then deletes its logs and files.
//!
//! Invariant: everything that prevents a repetition stays until the job expires: its row, input, result, reference and resolution.

use fleet_core::JobId;
use fleet_core::limits::PURGED_ROWS_PER_ENTRY_MAX;
use fleet_store::state::deletions;
use fleet_store::state::tables::{DELETED_JOURNALS, JOBS};

use super::scope::{Halt, Scope};
use super::transition::Transition;
use super::{Event, forget};
use crate::command::{Outcome, Refusal};

/// Deletes the last records of the job `id`. The proposer repeats the command while the outcome has `more`.
pub(super) fn delete_journal(scope: &mut Scope<'_, '_>, id: JobId) -> Result<Outcome, Halt> {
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

    let blobs = forget::shorten_journal(scope, id, &mut job, PURGED_ROWS_PER_ENTRY_MAX)?;
    scope.transaction.put(&JOBS, &id, &job)?;
    scope.emit(Event::JournalDeleted { job: id, blobs });
    Ok(Outcome::Forgotten { jobs: 0, more: job.journal_length > 0 })
}
