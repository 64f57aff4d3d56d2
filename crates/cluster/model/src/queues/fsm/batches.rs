//! Batches: each row follows its latest job, and expires with it.
//!
//! Invariants: the counters of a batch match its rows, and the jobs that name it. A batch is in `JOBLESS_BATCHES` exactly
//! while no job names it. A correction replaces only a row that has failed, in the command that creates its job.

use fleet_core::{JobId, Timestamp};
use fleet_store::numbered::Numbered;
use fleet_store::{Content, Error, StateRead};

use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::fsm::submit::is_known;
use crate::jobs::record::JobState;
use crate::queues::batches;
use crate::queues::record::batch::{Batch, BatchFile, BatchRow, RowDigests, RowPlace, RowState};
use crate::queues::record::{Resolution, ResolutionKind, Terms};
use crate::queues::tables::{BATCH_ROWS, BATCHES, BATCHES_BY_QUEUE, JOBLESS_BATCHES, ROW_DIGESTS, ROWS_OF_JOBS};
use crate::{jobs, queues, since};

/// The note at a job whose row was added again. Every member writes it into its state, so it must never change.
const ADDED_AGAIN: &str = "its row was added again";

/// Creates a batch. A repeat may describe the file anew, because a command can be repeated with a corrected file.
pub(crate) fn open(scope: &mut Scope<'_, '_>, id: JobId, file: &BatchFile, rows: &RowDigests) -> Result<Outcome, Halt> {
    queues::fsm::check_namespace(scope, &file.queue, file.workflow.split('/').next().unwrap_or_default())?;
    let batch = match batches::batch(scope.transaction, id)? {
        Some(known) if (&known.file.queue, &known.file.workflow) == (&file.queue, &file.workflow) => known,
        Some(_) => return Err(Refusal::JobConflict(id).into()),
        None => {
            scope.transaction.put(&BATCHES_BY_QUEUE, &(file.queue.clone(), scope.now, id), &())?;
            scope.transaction.put(&JOBLESS_BATCHES, &(scope.now, id), &())?;
            Batch { created_at: scope.now, ..Batch::default() }
        }
    };
    scope.transaction.put(&BATCHES, &id, &Batch { file: file.clone(), ..batch })?;
    if !rows.digests.is_empty() {
        scope.transaction.put(&ROW_DIGESTS, &(id, rows.first_line), &Numbered(rows.clone()))?;
    }
    Ok(Outcome::Done)
}

/// Accepts the job of a row. If the row has a job already, that job must have failed, and the new one must retry it.
pub(crate) fn submit(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    terms: &Terms,
    place: RowPlace,
    cells: Option<&Content>,
) -> Result<Outcome, Halt> {
    let job = submission.job;
    batches::batch(scope.transaction, place.batch)?.ok_or(Refusal::JobUnknown(place.batch))?;
    if batches::place_of(scope.transaction, job)?.is_some() {
        let repeated = queues::fsm::accept(scope, submission, terms, None)?;
        let inherited =
            batches::row(scope.transaction, place)?.filter(|row| row.job == Some(job) && row.cells.is_none());
        if let Some(row) = inherited.filter(|_| cells.is_some() && scope.site.gate >= since::CONTINUED_ROWS) {
            put_row(scope, place, &BatchRow { cells: cells.cloned(), ..row })?;
        }
        return Ok(repeated);
    }

    let earlier = batches::row(scope.transaction, place)?.and_then(|row| Some((row.job?, row.state)));
    if let Some((earlier, state)) = earlier
        && (state != RowState::Failed || submission.spec.retry_of != Some(earlier) || is_known(scope, job)?)
    {
        return Err(Refusal::JobResolved(earlier).into());
    }

    let accepted = queues::fsm::accept(scope, submission, terms, None)?;
    link(scope, job, place)?;
    let state = state_of(scope, job)?;
    put_row(scope, place, &BatchRow { state, job: Some(job), cells: cells.cloned(), reason: String::new() })?;
    if let Some((earlier, _)) = earlier {
        let retried = Resolution::of_operator(ResolutionKind::Retried(job), scope.now, ADDED_AGAIN.to_owned());
        queues::fsm::resolve_and_free(scope, earlier, &retried)?;
    }
    Ok(accepted)
}

/// Stores a row without a job, unless it has got one in the meantime.
pub(crate) fn leave_out(scope: &mut Scope<'_, '_>, place: RowPlace, row: &BatchRow) -> Result<Outcome, Halt> {
    batches::batch(scope.transaction, place.batch)?.ok_or(Refusal::JobUnknown(place.batch))?;
    if batches::row(scope.transaction, place)?.is_some_and(|known| known.job.is_some()) {
        return Ok(Outcome::Unchanged);
    }
    put_row(scope, place, row)?;
    Ok(Outcome::Done)
}

/// Gives a new job the row of the job that it retries.
pub(crate) fn inherit_row(scope: &mut Scope<'_, '_>, submission: &Submission) -> Result<(), Error> {
    let Some(ended) = submission.spec.retry_of else { return Ok(()) };
    let Some(place) = batches::place_of(scope.transaction, ended)? else { return Ok(()) };
    link(scope, submission.job, place)?;

    // The retry of an outdated job does not hide the success of a later one.
    let follows =
        |row: &BatchRow| row.job == Some(ended) || matches!(row.state, RowState::Failed | RowState::Dismissed);
    let Some(row) = batches::row(scope.transaction, place)?.filter(follows) else { return Ok(()) };
    let has_same_input = jobs::input(scope.transaction, row.job.unwrap_or(ended))?.as_ref() == Some(&submission.input);
    let cells = row.cells.filter(|_| has_same_input);
    put_row(scope, place, &BatchRow { state: RowState::Unfinished, job: Some(submission.job), cells, ..row })
}

/// Updates the row of a job that has ended, or about which an operator has decided.
pub(crate) fn job_changed(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(place) = batches::place_of(scope.transaction, job)? else { return Ok(()) };
    let Some(row) = batches::row(scope.transaction, place)?.filter(|row| row.job == Some(job)) else { return Ok(()) };
    let state = state_of(scope, job)?;
    put_row(scope, place, &BatchRow { state, ..row })
}

/// Deletes the row of an expired job, unless a later job has it.
pub(crate) fn forget_job(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(place) = scope.transaction.take(&ROWS_OF_JOBS, &job)? else { return Ok(()) };
    if let Some(row) = batches::row(scope.transaction, place)?.filter(|row| row.job == Some(job)) {
        delete_row(scope, place, &row)?;
    }
    change_batch(scope, place.batch, |batch| batch.jobs -= 1)
}

/// Deletes at most `rows_left` rows of batches that have no job and were created before `before`.
pub(crate) fn forget(scope: &mut Scope<'_, '_>, before: Timestamp, rows_left: &mut usize) -> Result<(), Error> {
    while let Some(id) = batches::first_expired(scope.transaction, before)?.filter(|_| *rows_left > 0) {
        *rows_left -= 1;
        if let Some((line, row)) = batches::rows(scope.transaction, id, 0, 1)?.pop() {
            delete_row(scope, RowPlace { batch: id, line }, &row)?;
        } else if let Some((key, _)) = scope.transaction.scan(&ROW_DIGESTS, &id, None, 1)?.pop() {
            scope.transaction.remove(&ROW_DIGESTS, &key)?;
        } else if let Some(batch) = scope.transaction.take(&BATCHES, &id)? {
            scope.transaction.remove(&JOBLESS_BATCHES, &(batch.created_at, id))?;
            scope.transaction.remove(&BATCHES_BY_QUEUE, &(batch.file.queue, batch.created_at, id))?;
        }
    }
    Ok(())
}

fn state_of(scope: &Scope<'_, '_>, job: JobId) -> Result<RowState, Error> {
    Ok(match jobs::job(scope.transaction, job)?.map(|job| job.state).filter(|state| state.is_ended()) {
        None => RowState::Unfinished,
        Some(JobState::Completed) => RowState::Completed,
        Some(JobState::Cancelled) => RowState::Dismissed,
        Some(_) if queues::resolution(scope.transaction, job)?.is_some() => RowState::Dismissed,
        Some(_) => RowState::Failed,
    })
}

fn link(scope: &mut Scope<'_, '_>, job: JobId, place: RowPlace) -> Result<(), Error> {
    if batches::place_of(scope.transaction, job)?.is_some() {
        return Ok(());
    }
    scope.transaction.put(&ROWS_OF_JOBS, &job, &place)?;
    change_batch(scope, place.batch, |batch| batch.jobs += 1)
}

fn put_row(scope: &mut Scope<'_, '_>, place: RowPlace, row: &BatchRow) -> Result<(), Error> {
    let earlier = batches::row(scope.transaction, place)?;
    scope.transaction.put(&BATCH_ROWS, &place.key(), row)?;
    row.cells.iter().try_for_each(|cells| scope.count_blob(cells))?;
    earlier.iter().flat_map(|earlier| &earlier.cells).try_for_each(|cells| scope.release_blob(cells))?;

    change_batch(scope, place.batch, |batch| {
        batch.rows[row.state as usize] += 1;
        if let Some(earlier) = earlier {
            batch.rows[earlier.state as usize] -= 1;
        }
    })
}

fn delete_row(scope: &mut Scope<'_, '_>, place: RowPlace, row: &BatchRow) -> Result<(), Error> {
    scope.transaction.remove(&BATCH_ROWS, &place.key())?;
    row.cells.iter().try_for_each(|cells| scope.release_blob(cells))?;

    change_batch(scope, place.batch, |batch| {
        batch.rows[row.state as usize] -= 1;
        batch.deleted += 1;
        batch.deleted_failures += u64::from(row.state.is_failure());
    })
}

fn change_batch(scope: &mut Scope<'_, '_>, id: JobId, change: impl FnOnce(&mut Batch)) -> Result<(), Error> {
    let Some(mut batch) = batches::batch(scope.transaction, id)? else { return Ok(()) };
    let had_jobs = batch.jobs > 0;
    change(&mut batch);

    match (had_jobs, batch.jobs > 0) {
        (true, false) => scope.transaction.put(&JOBLESS_BATCHES, &(batch.created_at, id), &())?,
        (false, true) => drop(scope.transaction.remove(&JOBLESS_BATCHES, &(batch.created_at, id))?),
        _ => {}
    }
    scope.transaction.put(&BATCHES, &id, &batch)
}
