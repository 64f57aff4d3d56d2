//! Corrected items: each continues the failed job of its row or reference, as a retry with another input does.
//!
//! Invariant: an item gets a job that starts from the beginning only if its row has never had a job.

use fleet_core::limits::REFERENCE_BYTES_MAX;
use fleet_core::{Clock, Error, JobId, site_clock};
use fleet_gateway::ActingClient;
use fleet_model::command::Action;
use fleet_model::jobs::command::Submission;
use fleet_model::queues::batches;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::batch::{BatchRow, RowPlace, RowState};
use fleet_model::queues::record::{Resolution, ResolutionKind, Terms};
use fleet_model::{jobs, queues};
use fleet_node::JobRequest;
use fleet_protocol::pb::v1;
use fleet_protocol::retries;
use fleet_protocol::retries::FAILED;
use fleet_protocol::row_digests::FILE_AGAIN;
use fleet_retries::RetryOrder;
use fleet_site_access::read_failed;
use fleet_submission::enqueuing::compared;
use fleet_workflow::dsl::run::LATEST;
use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::Value;

use crate::Queues;
use crate::adding::{Taken, add};
use crate::rows::{check_rows, refused, workflow_name};

/// Items that are corrected at the same time. Each replays a journal.
const CORRECTED_AT_ONCE: usize = 16;

/// A checked item, and the order with which it continues a failed job.
struct Correction {
    item: v1::JobItem,
    job: JobRequest,
    terms: Terms,
    order: RetryOrder,
}

impl Queues {
    pub(crate) async fn correct_rows(
        &self,
        client: &ActingClient,
        request: v1::AddJobsRequest,
    ) -> Result<v1::AddJobsResponse, Error> {
        self.submissions.check_reserve()?;
        self.site.current_reader().await?;
        check_rows(&request)?;
        let taken = self.take_items(client, &request).await?;

        let v1::AddJobsRequest { items, keep, mut again, .. } = request;
        again.retain(|choice| choice != FILE_AGAIN);
        // Like the item itself, its child jobs get the versions that a new job would get.
        let from = FAILED.to_owned();
        let workflow_version = LATEST.to_owned();
        let order =
            RetryOrder::of(&v1::RetryOptions { from, workflow_version, keep, again, ..Default::default() }, false)?;
        let rows = stream::iter(items.into_iter().zip(taken));
        let added = rows.map(move |(item, taken)| Box::pin(self.correct(client, item, taken, order.clone())));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(CORRECTED_AT_ONCE).try_collect().await?,
            batch_id: Vec::new(),
            compared: true,
        })
    }

    /// # Errors
    /// Only those after which the client repeats the whole request. Others are in the result.
    async fn correct(
        &self,
        client: &ActingClient,
        item: v1::JobItem,
        taken: Taken,
        order: RetryOrder,
    ) -> Result<v1::AddedJob, Error> {
        let corrected = match taken {
            Ok((job, terms)) if item.batch_id.is_empty() => {
                self.correct_reference(client, Correction { item, job, terms, order }).await
            }
            Ok((job, terms)) => self.correct_row(client, Correction { item, job, terms, order }).await,
            Err(error) => return add(&self.node, &self.site, Err(error), None).await,
        };
        corrected.or_else(|error| if error.kind.is_retryable() { Err(error) } else { Ok(refusal(&error)) })
    }

    /// Continues the job with the reference of the item, if that job has failed.
    async fn correct_reference(&self, client: &ActingClient, correction: Correction) -> Result<v1::AddedJob, Error> {
        let Some(holder) = self.holder_of(&correction)? else {
            return Err(refused("no job has the reference of this item, so it corrects none"));
        };
        if holder == correction.job.job {
            return Ok(v1::AddedJob { job_id: correction.item.job_id, ..Default::default() });
        }

        let known = compared(&self.site, holder, correction.job.input.as_slice()).await?;
        if known.failed { self.continue_failed(client, holder, correction).await } else { Ok(known) }
    }

    async fn correct_row(&self, client: &ActingClient, mut correction: Correction) -> Result<v1::AddedJob, Error> {
        let (place, row) = self.row_of(&mut correction)?;
        let input = correction.job.input.clone();
        match (row.job, row.state.is_failure()) {
            (Some(own), _) if own == correction.job.job => {
                Ok(v1::AddedJob { job_id: correction.item.job_id, ..Default::default() })
            }
            (Some(earlier), false) => compared(&self.site, earlier, input.as_slice()).await,
            (None, false) => Ok(v1::AddedJob { existing: true, ..Default::default() }),
            (Some(failed), true) => match self.holder_of(&correction)?.filter(|holder| *holder != failed) {
                Some(other) => compared(&self.site, other, input.as_slice()).await,
                None => self.continue_failed(client, failed, correction).await,
            },
            (None, true) => self.correct_jobless_row(client, place, correction).await,
        }
    }

    /// Gives a refused row its first job. If it was refused for the reference of a failed job, it continues that job.
    async fn correct_jobless_row(
        &self,
        client: &ActingClient,
        place: RowPlace,
        correction: Correction,
    ) -> Result<v1::AddedJob, Error> {
        if self.holder_of(&correction)?.is_none() {
            let row = (place, self.stored_cells(&correction.item).await?);
            return add(&self.node, &self.site, Ok((correction.job, correction.terms)), Some(row)).await;
        }

        let job = correction.job.job;
        let cells = cells_of(&correction.item).to_vec();
        let added = self.correct_reference(client, correction).await?;
        if added.error.is_empty() && !added.existing {
            let row =
                v1::BadRow { line: place.line, cells, error: format!("job {job} has the same reference and data") };
            self.leave_out(place.batch, row, RowState::Skipped).await?;
        }
        Ok(added)
    }

    /// The job that has the reference of the item. It must run the workflow for which the caller was checked.
    fn holder_of(&self, Correction { job, terms, .. }: &Correction) -> Result<Option<JobId>, Error> {
        let Some(reference) = &terms.reference else { return Ok(None) };
        let (reader, workflow) = (self.site.reader()?, &job.spec.workflow);
        let holder = queues::holder(&reader, &terms.queue, &workflow.namespace, reference).map_err(read_failed)?;
        let Some(holder) = holder else { return Ok(None) };
        match jobs::spec(&reader, holder).map_err(read_failed)?.map(|spec| spec.workflow) {
            Some(other) if (&other.namespace, &other.name) != (&workflow.namespace, &workflow.name) => {
                Err(refused(format!("job {holder} has this reference, but runs another workflow")))
            }
            _ => Ok(Some(holder)),
        }
    }

    /// Finds the row that an item corrects, and gives the item its reference. The queue and the workflow of the row must be
    /// those of the item, for which the caller was checked.
    fn row_of(&self, Correction { item, job, terms, .. }: &mut Correction) -> Result<(RowPlace, BatchRow), Error> {
        let unknown = || {
            refused(
                "the row has expired, or is from another queue or workflow; empty `fleet_row` to add it as a new one",
            )
        };
        let reader = self.site.reader()?;
        let place = RowPlace { batch: JobId::from_slice(&item.batch_id).ok_or_else(unknown)?, line: item.line };
        let file = batches::batch(&reader, place.batch).map_err(read_failed)?.map(|batch| batch.file);
        let file =
            file.filter(|file| file.queue == terms.queue && file.workflow == workflow_name(job)).ok_or_else(unknown)?;
        let row = batches::row(&reader, place).map_err(read_failed)?.ok_or_else(unknown)?;

        if terms.reference.is_none() && !file.reference_field.is_empty() {
            terms.reference = Some(reference_in(item, &file.reference_field)?);
        }
        if let Some(failed) = row.job.filter(|_| terms.reference.is_none()) {
            terms.reference = queues::terms(&reader, failed).map_err(read_failed)?.and_then(|terms| terms.reference);
        }
        Ok((place, row))
    }

    async fn continue_failed(
        &self,
        client: &ActingClient,
        failed: JobId,
        correction: Correction,
    ) -> Result<v1::AddedJob, Error> {
        let Correction { item, job, terms, order } = correction;
        if !compared(&self.site, failed, job.input.as_slice()).await?.differs {
            self.retries.check_not_denied(failed).await?;
        }

        let new_job = job.job;
        let reference = terms.reference.clone();
        let mut plan = self.retries.retry(client, failed, new_job, order.with_item(job, terms)).await?.plan;
        if !plan.refusal.is_empty() {
            if !plan.next_step.is_empty() {
                plan.next_step = format!("Correct the item, or see `fleetctl job retry {failed} --dry-run`.");
            }
            let refused = refusal(&retries::refusal(&plan));
            return Ok(v1::AddedJob { choices: plan.choices, ..refused });
        }

        self.keep_cells(new_job, &item).await?;
        let old_terms = queues::terms(&self.site.reader()?, failed).map_err(read_failed)?;
        // If steps have finished under the old reference, it must still keep the original row from running them again.
        let has_finished_steps = [&plan.kept, &plan.kept_later, &plan.repeated].iter().any(|steps| !steps.is_empty());
        if !has_finished_steps && old_terms.is_some_and(|terms| terms.reference != reference) {
            let resolution =
                Resolution::of_operator(ResolutionKind::Retried(new_job), site_clock().now(), String::new());
            self.site
                .propose(Action::Queue(Box::new(QueueCommand::ResolveAndFree { job: failed, resolution })))
                .await?;
        }
        Ok(v1::AddedJob { job_id: item.job_id, ..Default::default() })
    }

    /// Stores the values of `item`, as its file has them, in the row that `job` has inherited.
    async fn keep_cells(&self, job: JobId, item: &v1::JobItem) -> Result<(), Error> {
        let reader = self.site.reader()?;
        let place = batches::place_of(&reader, job).map_err(read_failed)?.filter(|_| !item.cells.is_empty());
        let Some((place, terms)) = place.zip(queues::terms(&reader, job).map_err(read_failed)?) else { return Ok(()) };
        let rows = self.jobs.rows(&reader, job)?;
        let submission = Submission { spec: rows.spec.clone(), ..rows.again(&reader, job)? };
        drop(reader);

        let cells = self.stored_cells(item).await?;
        self.site
            .propose(Action::Queue(Box::new(QueueCommand::SubmitRow { submission, terms, place, cells })))
            .await
            .map(drop)
    }
}

/// The result for an item that has caused `error`.
fn refusal(error: &Error) -> v1::AddedJob {
    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
    v1::AddedJob { error: format!("{}{next_step}", error.message), ..v1::AddedJob::default() }
}

fn cells_of(item: &v1::JobItem) -> &[u8] {
    if item.cells.is_empty() { &item.input } else { &item.cells }
}

/// A corrected row gets its reference from the same `field` as the original one.
fn reference_in(item: &v1::JobItem, field: &str) -> Result<String, Error> {
    match &serde_json::from_slice::<Value>(cells_of(item)).unwrap_or_default()[field] {
        Value::String(text) if !text.trim().is_empty() && text.len() <= REFERENCE_BYTES_MAX => Ok(text.clone()),
        Value::Number(number) => Ok(number.to_string()),
        _ => Err(refused(format!("field `{field}`: the reference must have 1 to {REFERENCE_BYTES_MAX} bytes"))),
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::ErrorKind;
    use fleet_site_fixtures::assert_refused;

    use super::*;

    #[test]
    fn reference_comes_from_the_cells_or_else_the_input() {
        let reference = |cells: &str| {
            let item = v1::JobItem { input: br#"{"id":"input"}"#.to_vec(), cells: cells.into(), ..Default::default() };
            reference_in(&item, "id")
        };
        for (cells, expected) in [("", "input"), (r#"{"id":"007"}"#, "007"), (r#"{"id":7}"#, "7")] {
            assert_eq!(reference(cells).unwrap(), expected);
        }
        let long = format!(r#"{{"id":"{}"}}"#, "a".repeat(REFERENCE_BYTES_MAX + 1));
        for cells in ["{}", r#"{"id":" "}"#, r#"{"id":true}"#, &long] {
            assert_refused(reference(cells), ErrorKind::InvalidInput, "field `id`");
        }
    }
}
