//! The methods that read batches and their rows.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::jobs;
use fleet_model::jobs::record::Ending;
use fleet_model::queues::batches;
use fleet_model::queues::record::batch::{Batch, BatchFile, BatchRow, RowState};
use fleet_protocol::pages::limits::{PAGE_ITEMS_MAX, Room, page_items, page_name, page_start};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;
use fleet_submission::enqueuing::queue;
use fleet_workflow::explain::without_trace;
use fleet_workflow::machine::event::ErrorObject;
use prost::Message;

use crate::Queues;

/// Batches in one response. Each may have many columns.
const BATCHES_PER_PAGE: usize = 50;

impl Queues {
    pub(super) async fn list_batches(&self, request: v1::ListBatchesRequest) -> Result<v1::ListBatchesResponse, Error> {
        let reader = self.site.current_reader().await?;
        let mut before = match request.page.as_str() {
            "" => None,
            last => find(&reader, &request.queue, last).map(|(id, batch)| Some((batch.created_at, id)))?,
        };
        let scope = Scope::from(request.within);

        // One more shows whether there is another page.
        let mut found = Vec::new();
        while found.len() <= BATCHES_PER_PAGE {
            let ids = batches::of_queue(&reader, &request.queue, before, BATCHES_PER_PAGE + 1).map_err(read_failed)?;
            let read_before = before;
            for id in ids {
                let Some(batch) = batches::batch(&reader, id).map_err(read_failed)? else { continue };
                before = Some((batch.created_at, id));
                found.extend(Some((id, message(id, batch))).filter(|(_, batch)| scope.has_namespace(&batch.workflow)));
            }
            if before == read_before {
                break;
            }
        }
        if found.is_empty() {
            queue(&reader, &request.queue)?;
        }

        let next =
            if found.len() > BATCHES_PER_PAGE { found[BATCHES_PER_PAGE - 1].0.to_string() } else { String::new() };
        let batches = found.into_iter().take(BATCHES_PER_PAGE).map(|(_, batch)| batch).collect();
        Ok(v1::ListBatchesResponse { batches, next })
    }

    pub(super) async fn list_rows(&self, request: v1::ListRowsRequest) -> Result<v1::ListRowsResponse, Error> {
        let refused = |message| Error::new(ErrorKind::InvalidInput, format!("list rows: {message}"));
        let limit = page_items(request.limit, PAGE_ITEMS_MAX, "rows").map_err(refused)?;
        let mut last_line = page_start(&request.page).map_err(refused)?.unwrap_or_default();
        let reader = self.site.current_reader().await?;
        let (id, batch) = find(&reader, &request.queue, &request.batch)?;

        let stored = batches::rows(&reader, id, last_line, PAGE_ITEMS_MAX as usize).map_err(read_failed)?;
        let mut has_more = stored.len() == PAGE_ITEMS_MAX as usize;
        let mut rows = Vec::new();
        let mut room = Room::beside(0);
        for (line, row) in stored {
            if !request.failed || row.state.is_failure() {
                let row = self.row_message(&reader, line, row).await?;
                if rows.len() == limit || !room.takes(row.encoded_len()) {
                    has_more = true;
                    break;
                }
                rows.push(row);
            }
            last_line = line;
        }
        Ok(v1::ListRowsResponse {
            batch: Some(message(id, batch)),
            rows,
            next: page_name(has_more.then_some(last_line)),
        })
    }

    async fn row_message(&self, reader: &StateReader, line: u64, row: BatchRow) -> Result<v1::BatchRow, Error> {
        let mut message = v1::BatchRow { line, error: row.reason, ..v1::BatchRow::default() };
        let cells = match (row.cells, row.job) {
            (None, Some(job)) => jobs::input(reader, job).map_err(read_failed)?,
            (cells, _) => cells,
        };
        if let Some(cells) = cells {
            message.cells = self.site.read(cells).await?;
        }
        let Some(id) = row.job else {
            let state = if row.state == RowState::Skipped { "skipped" } else { "refused" };
            return Ok(v1::BatchRow { state: state.to_owned(), ..message });
        };

        let job = self.jobs.item(reader, id)?;
        match jobs::ending(reader, id).map_err(read_failed)? {
            Some(Ending::Output(output)) => message.output = self.site.read(output).await?,
            Some(Ending::Error(error)) => {
                let error = serde_json::from_slice::<ErrorObject>(&self.site.read(error).await?);
                message.error = error.map_or(job.reason, |error| without_trace(&error.summary()).to_owned());
            }
            None if row.state == RowState::Failed => message.error = job.reason,
            None => message.error = job.retry.map(|retry| retry.error).unwrap_or_default(),
        }
        let state = match row.state {
            RowState::Failed => "failed".to_owned(),
            _ => job.resolution.map_or(job.state, |resolution| resolution.kind),
        };
        Ok(v1::BatchRow { state, job_id: job.job_id, ..message })
    }
}

/// The batch of `queue` whose id is `name`.
fn find(reader: &StateReader, queue: &str, name: &str) -> Result<(JobId, Batch), Error> {
    let missing = || {
        not_found("batch", name).with_next_step(format!("Run `fleetctl queue batches {queue}` for those that remain."))
    };
    let id: JobId = name.parse().map_err(|_| missing())?;
    let batch = batches::batch(reader, id).map_err(read_failed)?;
    Ok((id, batch.filter(|batch| batch.file.queue == queue).ok_or_else(missing)?))
}

fn message(id: JobId, batch: Batch) -> v1::Batch {
    let BatchFile { queue, workflow, name, total, columns, separator, .. } = batch.file;
    let [unfinished, completed, failed, refused, skipped, dismissed] = batch.rows;
    let received = batch.rows.iter().sum::<u64>() + batch.deleted;
    v1::Batch {
        batch_id: id.as_bytes().to_vec(),
        queue,
        workflow,
        file: name,
        created_ms: batch.created_at.0,
        columns,
        separator,
        total: total.max(received),
        unfinished,
        completed,
        failed,
        refused,
        skipped,
        dismissed,
        missing: total.saturating_sub(received),
        deleted: batch.deleted,
        deleted_failures: batch.deleted_failures,
    }
}
