//! Adds the rows of a file to their batch, and replaces failed rows with corrected ones.
//!
//! Each row of a request is stored, with its job or with the reason why it has none. So a download lacks no row.

use fleet_core::limits::{INLINE_BYTES_MAX, INPUT_BYTES_MAX, REFERENCE_BYTES_MAX};
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use fleet_replication::command::{Action, QueueCommand};
use fleet_site_access::read_failed;
use fleet_store::record::batch::{BatchFile, BatchRow, RowPlace, RowState};
use fleet_store::record::cleanup::has_failed_after_cancellation;
use fleet_store::record::{Content, Terms};
use fleet_store::state::{batches, jobs, queues};
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::Value;

use super::{FleetService, ITEMS_MAX, PROPOSED_AT_ONCE, Taken, add, compared, workflow_of};
use crate::fleet::retries::repeats::check_replacement;

/// Longest name of a file, bytes.
const NAME_BYTES_MAX: usize = 1024;
/// Bytes of the reason why a row has no job. The rest is cut off.
const REASON_BYTES_MAX: usize = 4096;
/// Rows without a job after which a queue keeps no further rows. No limit on jobs counts them.
const JOBLESS_ROWS_MAX: u64 = 1_000_000;
/// The latest batches of a queue, in which these rows are counted.
const COUNTED_BATCHES: usize = 1_000;

fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

impl FleetService {
    /// Whether all nodes know batches, and `queue` has room for rows.
    pub(super) fn keeps_rows(&self, queue: &str) -> Result<bool, Error> {
        let reader = self.site.reader()?;
        let mut jobless = 0;
        for id in batches::of_queue(&reader, queue, None, COUNTED_BATCHES).map_err(read_failed)? {
            let rows = batches::batch(&reader, id).map_err(read_failed)?.unwrap_or_default().rows;
            jobless += rows[RowState::Refused as usize] + rows[RowState::Skipped as usize];
        }
        Ok(jobless < JOBLESS_ROWS_MAX)
    }

    /// Adds the items of `request` as rows of `file`.
    pub(super) async fn add_rows(
        self,
        request: v1::AddJobsRequest,
        file: v1::AddedFile,
    ) -> Result<v1::AddJobsResponse, Error> {
        check_file(&file)?;
        check_rows(&request)?;
        let batch =
            JobId::from_slice(&file.batch_id).ok_or_else(|| refused("add jobs: the batch id is not 16 bytes"))?;
        let taken = if request.items.is_empty() { Vec::new() } else { self.take_items(&request).await? };
        let workflow = match taken.iter().flatten().next() {
            Some((job, _)) => workflow_name(job),
            None => self.workflow_without_items(&request, batch).await?,
        };

        let v1::AddedFile { batch_id, name, total, columns, separator, reference_field } = file;
        let file = BatchFile { queue: request.queue, workflow, name, total, columns, separator, reference_field };
        self.site.propose(Action::Queue(Box::new(QueueCommand::OpenBatch { id: batch, file }))).await?;

        let service = self.clone();
        let bad =
            stream::iter(request.bad_rows).map(move |row| service.clone().leave_out(batch, row, RowState::Refused));
        bad.buffered(PROPOSED_AT_ONCE).try_collect::<()>().await?;

        let rows = stream::iter(request.items.into_iter().zip(taken));
        let added = rows.map(move |(item, taken)| Box::pin(self.clone().add_row(batch, item, taken)));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(PROPOSED_AT_ONCE).try_collect().await?,
            batch_id,
            compared: true,
        })
    }

    /// The workflow of a request in which no row is valid. It decides who may read the rows.
    async fn workflow_without_items(&self, request: &v1::AddJobsRequest, batch: JobId) -> Result<String, Error> {
        let rules = self.rules_of(&request.queue)?;
        let workflow = match (request.deployed.is_empty(), request.workflow.is_empty()) {
            (false, _) => self.deployed_file(&request.deployed).await?,
            (true, true) => self.deployed_file(&workflow_of(&request.queue, &rules)?).await?,
            (true, false) => request.workflow.clone(),
        };
        let probe = v1::SubmitRequest { job_id: batch.as_bytes().to_vec(), workflow, ..Default::default() };
        Ok(workflow_name(&self.intake.take(probe).await?))
    }

    async fn add_row(self, batch: JobId, item: v1::JobItem, taken: Taken) -> Result<v1::AddedJob, Error> {
        let row = (RowPlace { batch, line: item.line }, self.stored_cells(&item).await?);
        let added = add(self.node.clone(), self.site.clone(), taken, Some(row)).await?;

        let earlier = job_id(&added.job_id).unwrap_or_default();
        let (state, error) = match (added.existing, added.differs) {
            (true, true) => (RowState::Refused, format!("job {earlier} has the same reference, but other data")),
            (true, false) if added.failed => {
                (RowState::Refused, format!("job {earlier} has the same reference and data, and has failed"))
            }
            (true, false) => (RowState::Skipped, format!("job {earlier} has the same reference and data")),
            _ if added.error.is_empty() => return Ok(added),
            _ => (RowState::Refused, added.error.clone()),
        };
        let cells = if item.cells.is_empty() { item.input } else { item.cells };
        self.leave_out(batch, v1::BadRow { line: item.line, cells, error }, state).await?;
        Ok(added)
    }

    async fn leave_out(self, batch: JobId, row: v1::BadRow, state: RowState) -> Result<(), Error> {
        let place = RowPlace { batch, line: row.line };
        let cells = Some(self.site.store_content(row.cells.into()).await?);
        let row = BatchRow { state, job: None, cells, reason: cut(&row.error, REASON_BYTES_MAX).to_owned() };
        self.site.propose(Action::Queue(Box::new(QueueCommand::LeaveOutRow { place, row }))).await.map(drop)
    }

    async fn stored_cells(&self, item: &v1::JobItem) -> Result<Option<Content>, Error> {
        if item.cells.is_empty() {
            return Ok(None);
        }
        self.site.store_content(item.cells.clone().into()).await.map(Some)
    }

    pub(in crate::fleet) async fn correct_rows_here(
        self,
        request: v1::AddJobsRequest,
    ) -> Result<v1::AddJobsResponse, Error> {
        self.check_reserve()?;
        self.site.current_reader().await?;
        check_rows(&request)?;
        let taken = self.take_items(&request).await?;

        let rows = stream::iter(request.items.into_iter().zip(taken));
        let added = rows.map(move |(item, taken)| Box::pin(self.clone().correct_row(item, taken)));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(PROPOSED_AT_ONCE).try_collect().await?,
            batch_id: Vec::new(),
            compared: true,
        })
    }

    async fn correct_row(self, item: v1::JobItem, taken: Taken) -> Result<v1::AddedJob, Error> {
        let Correction { job, terms, place, row } =
            match taken.and_then(|(job, terms)| self.correction(&item, job, terms)) {
                Ok(correction) => correction,
                Err(error) => return add(self.node.clone(), self.site.clone(), Err(error), None).await,
            };
        match row.job {
            Some(own) if own == job.job => Ok(v1::AddedJob { job_id: item.job_id, ..Default::default() }),
            Some(earlier) if !row.state.is_failure() => compared(&self.site, earlier, job.input.as_slice()).await,
            None if !row.state.is_failure() => Ok(v1::AddedJob { existing: true, ..Default::default() }),
            _ => {
                let cells = self.stored_cells(&item).await?;
                add(self.node.clone(), self.site.clone(), Ok((job, terms)), Some((place, cells))).await
            }
        }
    }

    /// Finds the row that `item` corrects. Its queue and workflow must be those of `job`, for which the caller was checked.
    fn correction(&self, item: &v1::JobItem, mut job: JobRequest, mut terms: Terms) -> Result<Correction, Error> {
        let unknown = || {
            refused(
                "the row has expired, or is from another queue or workflow; empty `fleet_row` to add it as a new one",
            )
        };
        let reader = self.site.reader()?;
        let place = RowPlace { batch: JobId::from_slice(&item.batch_id).ok_or_else(unknown)?, line: item.line };
        let file = batches::batch(&reader, place.batch).map_err(read_failed)?.map(|batch| batch.file);
        let file = file
            .filter(|file| file.queue == terms.queue && file.workflow == workflow_name(&job))
            .ok_or_else(unknown)?;
        let row = batches::row(&reader, place).map_err(read_failed)?.ok_or_else(unknown)?;

        if let Some(failed) = row.job.filter(|_| row.state.is_failure()) {
            if let Some(spec) = jobs::spec(&reader, failed).map_err(read_failed)? {
                self.check_change(&spec)?;
            }
            check_replacement(&reader, failed)?;
            if jobs::job(&reader, failed).map_err(read_failed)?.as_ref().is_some_and(has_failed_after_cancellation) {
                return Err(refused(format!("job {failed} of this row was cancelled; resolve or retry that job")));
            }
        }
        if terms.reference.is_none() && !file.reference_field.is_empty() {
            terms.reference = Some(reference_in(item, &file.reference_field)?);
        }
        if let Some(failed) = row.job.filter(|_| terms.reference.is_none()) {
            terms.reference = queues::terms(&reader, failed).map_err(read_failed)?.and_then(|terms| terms.reference);
        }
        job.spec.retry_of = row.job;
        Ok(Correction { job, terms, place, row })
    }
}

/// A new job, and the stored row that it is for.
struct Correction {
    job: JobRequest,
    terms: Terms,
    place: RowPlace,
    row: BatchRow,
}

fn workflow_name(job: &JobRequest) -> String {
    format!("{}/{}", job.spec.workflow.namespace, job.spec.workflow.name)
}

/// A corrected row gets its reference from the same `field` as the original one.
fn reference_in(item: &v1::JobItem, field: &str) -> Result<String, Error> {
    let cells = if item.cells.is_empty() { &item.input } else { &item.cells };
    match &serde_json::from_slice::<Value>(cells).unwrap_or_default()[field] {
        Value::String(text) if !text.trim().is_empty() && text.len() <= REFERENCE_BYTES_MAX => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        _ => Err(refused(format!("field `{field}`: the reference must have 1 to {REFERENCE_BYTES_MAX} bytes"))),
    }
}

fn check_file(file: &v1::AddedFile) -> Result<(), Error> {
    if !(1..=NAME_BYTES_MAX).contains(&file.name.len()) {
        return Err(refused(format!("add jobs: the name of the file must have 1 to {NAME_BYTES_MAX} bytes")));
    }
    if file.separator.len() > 1 || file.separator.contains(['"', '\r', '\n']) {
        return Err(refused("add jobs: the separator must be one character, such as a comma"));
    }
    if file.columns.iter().chain([&file.reference_field]).map(|name| name.len() + 1).sum::<usize>() > INLINE_BYTES_MAX {
        return Err(refused(format!("add jobs: the names of the columns have more than {INLINE_BYTES_MAX} bytes")));
    }
    Ok(())
}

fn check_rows(request: &v1::AddJobsRequest) -> Result<(), Error> {
    if !(1..=ITEMS_MAX).contains(&(request.items.len() + request.bad_rows.len())) {
        return Err(refused(format!("add jobs: a request must have 1 to {ITEMS_MAX} rows")));
    }
    let items = request.items.iter().map(|item| (item.line, item.cells.len()));
    let mut rows = items.chain(request.bad_rows.iter().map(|row| (row.line, row.cells.len())));
    if rows.any(|(line, bytes)| line == 0 || bytes > INPUT_BYTES_MAX) {
        return Err(refused(format!(
            "add jobs: each row needs a line from 1, and has at most {INPUT_BYTES_MAX} bytes"
        )));
    }
    Ok(())
}
