//! Batches and their rows.

use fleet_core::{JobId, Timestamp};
use fleet_store::{Error, StateRead};

use super::tables::{BATCH_ROWS, BATCHES, BATCHES_BY_QUEUE, JOBLESS_BATCHES, ROW_DIGESTS, ROWS_OF_JOBS};
use crate::queues::record::batch::{Batch, BatchRow, RowPlace};

/// The batch with this id.
pub fn batch(state: &impl StateRead, id: JobId) -> Result<Option<Batch>, Error> {
    state.get(&BATCHES, &id)
}

/// At most `limit` batches of a queue, newest first. They are older than the one with the time and id in `before`.
pub fn of_queue(
    state: &impl StateRead,
    queue: &str,
    before: Option<(Timestamp, JobId)>,
    limit: usize,
) -> Result<Vec<JobId>, Error> {
    let (time, id) = before.unwrap_or((Timestamp(u64::MAX), JobId::from_bytes([0; 16])));
    let keys = state.range_back(&BATCHES_BY_QUEUE, &queue.to_owned(), &(queue.to_owned(), time, id), limit)?;
    Ok(keys.into_iter().map(|((_, _, id), ())| id).collect())
}

/// The oldest batch without a job, if it was created before `before`.
pub fn first_expired(state: &impl StateRead, before: Timestamp) -> Result<Option<JobId>, Error> {
    Ok(state.range(&JOBLESS_BATCHES, &Timestamp(0), &before, 1)?.pop().map(|((_, id), ())| id))
}

/// The row at `place`.
pub fn row(state: &impl StateRead, place: RowPlace) -> Result<Option<BatchRow>, Error> {
    state.get(&BATCH_ROWS, &place.key())
}

/// At most `limit` rows of a batch after the line `after`, each with its line.
pub fn rows(state: &impl StateRead, batch: JobId, after: u64, limit: usize) -> Result<Vec<(u64, BatchRow)>, Error> {
    let rows = state.scan(&BATCH_ROWS, &batch, Some(&(batch, after)), limit)?;
    Ok(rows.into_iter().map(|((_, line), row)| (line, row)).collect())
}

/// The digests of all valid rows of a batch. Files that were added before all nodes knew digests have none.
pub fn row_digests(state: &impl StateRead, batch: JobId) -> Result<Vec<u64>, Error> {
    let parts = state.scan(&ROW_DIGESTS, &batch, None, usize::MAX)?;
    Ok(parts.into_iter().flat_map(|(_, part)| part.0.digests).collect())
}

/// The row that `job` runs or has run.
pub fn place_of(state: &impl StateRead, job: JobId) -> Result<Option<RowPlace>, Error> {
    state.get(&ROWS_OF_JOBS, &job)
}

/// The same, with the name of its file.
pub fn origin_of(state: &impl StateRead, job: JobId) -> Result<Option<(RowPlace, String)>, Error> {
    let Some(place) = place_of(state, job)? else { return Ok(None) };
    Ok(batch(state, place.batch)?.map(|batch| (place, batch.file.name)))
}
