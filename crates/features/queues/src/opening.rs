//! Opens the batch of a file, unless its rows would repeat those of an earlier batch of the same queue and workflow.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::command::Action;
use fleet_model::jobs::record::JobState;
use fleet_model::queues::batches;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::batch::{Batch, BatchFile, RowDigests, RowState};
use fleet_model::{jobs, queues, since};
use fleet_protocol::pb::v1;
use fleet_protocol::row_digests::{FILE_AGAIN, Sampler, repeats};
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_store::numbered::Added;
use tokio::sync::Mutex;

use crate::Queues;
use crate::rows::COUNTED_BATCHES;

/// Held from the search for earlier batches until the new one is stored. Only the leader opens batches, so of two equal files
/// that arrive together, the second one finds the first.
static OPENING: Mutex<()> = Mutex::const_new(());

impl Queues {
    /// Creates the batch `id` for the first `request` of `file`, and updates it for the others. `sample` stands for the whole file.
    pub(super) async fn open_batch(
        &self,
        id: JobId,
        mut file: BatchFile,
        sample: Option<v1::RowSample>,
        request: &v1::AddJobsRequest,
    ) -> Result<(), Error> {
        let own_sample = sample_of(&request.items);
        let known = batches::batch(&self.site.reader()?, id).map_err(read_failed)?;
        let _opening = if known.is_none() { Some(OPENING.lock().await) } else { None };
        let reader = self.site.current_reader().await?;
        if known.is_none() && !request.again.iter().any(|choice| choice == FILE_AGAIN) {
            check_earlier(&reader, id, &file, sample.as_ref().unwrap_or(&own_sample), request)?;
        }

        let mut rows = Added::default();
        if jobs::site(&reader).map_err(read_failed)?.gate >= since::CONTINUED_ROWS {
            let had_references = known.is_none_or(|known| known.file.added.has_references);
            file.added.has_references = had_references && own_sample.has_references;
            let first_line = request.items.first().map_or(0, |item| item.line);
            rows = Added(RowDigests { first_line, digests: own_sample.digests });
        }
        drop(reader);
        self.site.propose(Action::Queue(Box::new(QueueCommand::OpenBatch { id, file, rows }))).await.map(drop)
    }
}

fn sample_of(items: &[v1::JobItem]) -> v1::RowSample {
    let mut sampler = Sampler::default();
    for item in items {
        sampler.add(&serde_json::from_slice(&item.input).unwrap_or_default(), &item.reference);
    }
    sampler.sample()
}

/// Refuses the `file` of the new batch `own` if it would run the rows of an earlier one anew.
fn check_earlier(
    reader: &StateReader,
    own: JobId,
    file: &BatchFile,
    sample: &v1::RowSample,
    request: &v1::AddJobsRequest,
) -> Result<(), Error> {
    let queue = &file.queue;
    let is_unmatched = request.replace_failed && has_new_item(reader, file, &request.items)?;
    for id in batches::of_queue(reader, queue, None, COUNTED_BATCHES).map_err(read_failed)? {
        let batch = batches::batch(reader, id).map_err(read_failed)?;
        let Some(batch) = batch.filter(|batch| id != own && batch.file.workflow == file.workflow) else { continue };
        let correct = format!(
            "To correct failed rows, edit and add the file of `fleetctl queue download {queue} --batch {id} --failed`."
        );

        // A known reference adds no job, so such rows need no comparison.
        let has_same_references =
            sample.has_references && batch.file.has_references() && batch.file.reference_field == file.reference_field;
        if !has_same_references && repeats_batch(reader, sample, id, &batch)? {
            let message = format!("add jobs: rows of `{}` were already added with {}", file.name, named(id, &batch));
            let next_step = interruption(id, &batch).unwrap_or_else(|| {
                format!(
                    "Remove these rows, or add `--again` (the choice `{FILE_AGAIN}`) to run all rows again. {correct}"
                )
            });
            return Err(Error::new(ErrorKind::Conflict, message).with_next_step(next_step));
        }
        let looks_equal = file.total > 1 && (&file.name, file.total) == (&batch.file.name, batch.file.total);
        if !has_same_references && looks_equal && has_only_failures(reader, id, &batch).map_err(read_failed)? {
            let message =
                format!("add jobs: the file has the name and length of {}, whose rows fail", named(id, &batch));
            let next_step = format!("{correct} If these are other rows, add `--again` (the choice `{FILE_AGAIN}`).");
            return Err(Error::new(ErrorKind::Conflict, message).with_next_step(next_step));
        }
        if is_unmatched && !batch.file.has_references() && batch.rows[RowState::Failed as usize] > 0 {
            let message = format!(
                "add jobs: the failed rows of {} have no references, so `--replace-failed` cannot find their jobs",
                named(id, &batch)
            );
            return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(correct));
        }
    }
    Ok(())
}

/// Whether no row of `batch` has completed, and some have failed or the first one waits for a retry. A correction may then
/// change every row.
fn has_only_failures(reader: &StateReader, id: JobId, batch: &Batch) -> Result<bool, fleet_store::Error> {
    let first_job = batches::rows(reader, id, 0, 1)?.pop().and_then(|(_, row)| row.job);
    let first_job = first_job.map(|job| jobs::job(reader, job)).transpose()?.flatten();
    let awaits_retry = first_job.is_some_and(|job| job.state == JobState::Queued && job.attempt > 0);
    let has_failed = awaits_retry || batch.rows[RowState::Failed as usize] > 0;
    Ok(has_failed && batch.rows[RowState::Completed as usize] == 0)
}

fn repeats_batch(reader: &StateReader, sample: &v1::RowSample, id: JobId, batch: &Batch) -> Result<bool, Error> {
    let open_rows = batch.rows[RowState::Unfinished as usize] + batch.rows[RowState::Failed as usize];
    let digests = batches::row_digests(reader, id).map_err(read_failed)?;
    Ok(repeats(sample, digests, usize::try_from(open_rows).unwrap_or(usize::MAX)))
}

/// How to add the rest of `batch`, if not all its rows have arrived.
fn interruption(id: JobId, batch: &Batch) -> Option<String> {
    let BatchFile { queue, total, .. } = &batch.file;
    let received = batch.rows.iter().sum::<u64>() + batch.deleted;
    (received < *total).then(|| {
        format!(
            "Only {received} of its {total} rows have arrived. If that command has printed an \
             idempotency key, repeat it with that key. Otherwise remove the rows that `fleetctl queue download {queue} --batch {id} \
             --partial` lists, and add the rest with `--again` (the choice `{FILE_AGAIN}`)."
        )
    })
}

/// Whether one of the `items` has a reference that no job has.
fn has_new_item(reader: &StateReader, file: &BatchFile, items: &[v1::JobItem]) -> Result<bool, Error> {
    let namespace = file.workflow.split('/').next().unwrap_or_default();
    for item in items {
        if queues::holder(reader, &file.queue, namespace, &item.reference).map_err(read_failed)?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

fn named(id: JobId, batch: &Batch) -> String {
    format!("batch {id} (`{}`, at {})", batch.file.name, batch.created_at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batch_is_interrupted_only_if_rows_never_arrived() {
        let mut batch = Batch { file: BatchFile { total: 5, ..BatchFile::default() }, ..Batch::default() };
        batch.rows[RowState::Completed as usize] = 2;
        batch.rows[RowState::Refused as usize] = 1;
        let id = JobId::generate();
        assert!(interruption(id, &batch).unwrap().starts_with("Only 3 of its 5 rows"));

        batch.deleted = 2;
        assert_eq!(interruption(id, &batch), None);
    }
}
