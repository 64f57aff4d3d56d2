//! Opens the batch of a file, unless its rows would repeat those of an earlier batch of the same queue and workflow.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::pb::v1;
use fleet_protocol::row_sample::{FILE_AGAIN, merged, repeats};
use fleet_replication::command::{Action, QueueCommand};
use fleet_site_access::read_failed;
use fleet_store::record::batch::{Batch, BatchFile, RowState};
use fleet_store::state::{batches, jobs, queues};
use fleet_store::{StateReader, since};
use tokio::sync::Mutex;

use super::FleetService;
use super::rows::COUNTED_BATCHES;
use crate::fleet::batches::sample_of;

/// Held from the search for earlier batches until the new one is stored. Only the leader opens batches, so of two equal files
/// that arrive together, the second one finds the first.
static OPENING: Mutex<()> = Mutex::const_new(());

impl FleetService {
    /// Creates the batch `id` for the first `request` of `file`, and updates it for the others.
    pub(super) async fn open_batch(
        &self,
        id: JobId,
        mut file: BatchFile,
        sample: v1::RowSample,
        request: &v1::AddJobsRequest,
    ) -> Result<(), Error> {
        let known = batches::batch(&self.site.reader()?, id).map_err(read_failed)?;
        let _opening = if known.is_none() { Some(OPENING.lock().await) } else { None };
        let reader = self.site.current_reader().await?;
        if known.is_none() && !request.again.iter().any(|choice| choice == FILE_AGAIN) {
            check_earlier(&reader, id, &file, &sample, request)?;
        }

        if jobs::site(&reader).map_err(read_failed)?.gate >= since::CONTINUED_ROWS {
            let known = known.map(|batch| batch.file.added.0);
            file.added.has_references =
                sample.reference_field.is_some() && known.as_ref().is_none_or(|known| known.has_references);
            file.added.sample = merged(&sample.digests, &known.unwrap_or_default().sample);
        }
        drop(reader);
        self.site.propose(Action::Queue(Box::new(QueueCommand::OpenBatch { id, file }))).await.map(drop)
    }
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
        let earlier = sample_of(&batch.file);
        let correct = format!(
            "To correct failed rows, edit and add the file of `fleetctl queue download {queue} --batch {id} --failed`."
        );

        if repeats(sample, &earlier) {
            let message = format!("add jobs: rows of `{}` were already added with {}", file.name, named(id, &batch));
            let next_step = format!(
                "Remove these rows, or add `--again` (the choice `{FILE_AGAIN}`) to run all rows again. {correct}"
            );
            return Err(Error::new(ErrorKind::Conflict, message).with_next_step(next_step));
        }
        if is_unmatched && earlier.reference_field.is_none() && batch.rows[RowState::Failed as usize] > 0 {
            let message = format!(
                "add jobs: the failed rows of {} have no references, so `--replace-failed` cannot find their jobs",
                named(id, &batch)
            );
            return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(correct));
        }
    }
    Ok(())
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
