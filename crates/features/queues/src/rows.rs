//! Adds the rows of a file to their batch.
//!
//! Each row of a request is stored, with its job or with the reason why it has none. So a download lacks no row.

use fleet_core::limits::{INLINE_BYTES_MAX, INPUT_BYTES_MAX};
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::ActingClient;
use fleet_model::command::Action;
use fleet_model::queues::batches;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::batch::{BatchFile, BatchRow, RowPlace, RowState};
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use fleet_site_access::read_failed;
use fleet_store::Content;
use futures_util::{StreamExt, TryStreamExt, stream};

use crate::Queues;
use crate::adding::{ITEMS_MAX, PROPOSED_AT_ONCE, Taken, add, workflow_of};

/// Longest name of a file, bytes.
const NAME_BYTES_MAX: usize = 1024;
/// Bytes of the reason why a row has no job. The rest is cut off.
const REASON_BYTES_MAX: usize = 4096;
/// Rows without a job after which a queue keeps no further rows. No limit on jobs counts them.
const JOBLESS_ROWS_MAX: u64 = 1_000_000;
/// The latest batches of a queue, in which these rows are counted and the rows of a new file are sought.
pub(super) const COUNTED_BATCHES: usize = 1_000;

pub(super) fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

impl Queues {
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
        &self,
        client: &ActingClient,
        request: v1::AddJobsRequest,
        file: v1::AddedFile,
    ) -> Result<v1::AddJobsResponse, Error> {
        check_file(&file)?;
        check_rows(&request)?;
        let batch =
            JobId::from_slice(&file.batch_id).ok_or_else(|| refused("add jobs: the batch id is not 16 bytes"))?;
        let taken = if request.items.is_empty() { Vec::new() } else { self.take_items(client, &request).await? };
        let workflow = match taken.iter().flatten().next() {
            Some((job, _)) => workflow_name(job),
            None => self.workflow_without_items(&request, batch).await?,
        };

        let v1::AddedFile { batch_id, name, total, columns, separator, reference_field, sample } = file;
        let queue = request.queue.clone();
        let file =
            BatchFile { queue, workflow, name, total, columns, separator, reference_field, ..BatchFile::default() };
        self.open_batch(batch, file, sample, &request).await?;

        let bad = stream::iter(request.bad_rows).map(move |row| self.leave_out(batch, row, RowState::Refused));
        bad.buffered(PROPOSED_AT_ONCE).try_collect::<()>().await?;

        let rows = stream::iter(request.items.into_iter().zip(taken));
        let added = rows.map(move |(item, taken)| Box::pin(self.add_row(batch, item, taken)));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(PROPOSED_AT_ONCE).try_collect().await?,
            batch_id,
            compared: true,
        })
    }

    /// The workflow of a request in which no row is valid. It decides who may read the rows.
    async fn workflow_without_items(&self, request: &v1::AddJobsRequest, batch: JobId) -> Result<String, Error> {
        let rules = self.submissions.rules_of(&request.queue)?;
        let workflow = match (request.deployed.is_empty(), request.workflow.is_empty()) {
            (false, _) => self.submissions.deployed_file(&request.deployed).await?,
            (true, true) => self.submissions.deployed_file(&workflow_of(&request.queue, &rules)?).await?,
            (true, false) => request.workflow.clone(),
        };
        let probe = v1::SubmitRequest { job_id: batch.as_bytes().to_vec(), workflow, ..Default::default() };
        Ok(workflow_name(&self.submissions.intake.take(probe).await?))
    }

    async fn add_row(&self, batch: JobId, item: v1::JobItem, taken: Taken) -> Result<v1::AddedJob, Error> {
        let row = (RowPlace { batch, line: item.line }, self.stored_cells(&item).await?);
        let added = add(&self.node, &self.site, taken, Some(row)).await?;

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

    pub(super) async fn leave_out(&self, batch: JobId, row: v1::BadRow, state: RowState) -> Result<(), Error> {
        let place = RowPlace { batch, line: row.line };
        let cells = Some(self.site.store_content(row.cells.into()).await?);
        let row = BatchRow { state, job: None, cells, reason: cut(&row.error, REASON_BYTES_MAX).to_owned() };
        self.site.propose(Action::Queue(Box::new(QueueCommand::LeaveOutRow { place, row }))).await.map(drop)
    }

    pub(super) async fn stored_cells(&self, item: &v1::JobItem) -> Result<Option<Content>, Error> {
        if item.cells.is_empty() {
            return Ok(None);
        }
        self.site.store_content(item.cells.clone().into()).await.map(Some)
    }
}

pub(super) fn workflow_name(job: &JobRequest) -> String {
    format!("{}/{}", job.spec.workflow.namespace, job.spec.workflow.name)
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

pub(super) fn check_rows(request: &v1::AddJobsRequest) -> Result<(), Error> {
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

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::assert_refused;

    use super::*;

    #[test]
    fn file_needs_a_name_and_a_plain_separator() {
        let file = |name: &str, separator: &str| v1::AddedFile {
            name: name.to_owned(),
            separator: separator.to_owned(),
            ..Default::default()
        };
        assert!(check_file(&file(&"a".repeat(1_024), ";")).is_ok());
        for (file, part) in [
            (file("", ","), "1 to 1024 bytes"),
            (file(&"a".repeat(1_025), ","), "1 to 1024 bytes"),
            (file("a.csv", ",;"), "the separator"),
            (file("a.csv", "\""), "the separator"),
            (file("a.csv", "\n"), "the separator"),
            (
                v1::AddedFile { columns: vec!["a".repeat(INLINE_BYTES_MAX)], ..file("a.csv", ",") },
                "the names of the columns",
            ),
        ] {
            assert_refused(check_file(&file), ErrorKind::InvalidInput, part);
        }
    }

    #[test]
    fn bad_rows_have_the_same_limits_as_items() {
        let request = |items: usize, line: u64, bytes: usize| v1::AddJobsRequest {
            items: vec![v1::JobItem { line: 1, ..Default::default() }; items],
            bad_rows: vec![v1::BadRow { line, cells: vec![b' '; bytes], error: String::new() }],
            ..Default::default()
        };
        assert!(check_rows(&request(999, 1, INPUT_BYTES_MAX)).is_ok());
        for (request, part) in [
            (v1::AddJobsRequest::default(), "1 to 1000 rows"),
            (request(1_000, 1, 0), "1 to 1000 rows"),
            (request(0, 0, 0), "a line from 1"),
            (request(0, 1, INPUT_BYTES_MAX + 1), "has at most"),
        ] {
            assert_refused(check_rows(&request), ErrorKind::InvalidInput, part);
        }
    }
}
