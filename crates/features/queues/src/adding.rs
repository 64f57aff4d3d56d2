//! Adds the items of a request to a queue, as jobs. An invalid item is refused alone, and a repeated request adds no job twice.

use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_gateway::ActingClient;
use fleet_model::queues::record::{QueueRules, Terms};
use fleet_model::{jobs, since};
use fleet_node::{JobRequest, Node};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateReader;
use fleet_submission::NamedWorkflow;
use fleet_submission::enqueuing::{Row, accept, compared};
use futures_util::{StreamExt, TryStreamExt};

use crate::Queues;

/// Most items in one request.
pub(crate) const ITEMS_MAX: usize = 1_000;
/// Most bytes of input in one request.
const ITEMS_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Most jobs of one request that are proposed at the same time. They share log entries.
pub(crate) const PROPOSED_AT_ONCE: usize = 128;

/// The job of an item, or the reason why it is refused.
pub(crate) type Taken = Result<(JobRequest, Terms), Error>;
impl Queues {
    pub(super) async fn add_jobs(
        &self,
        client: &ActingClient,
        mut request: v1::AddJobsRequest,
    ) -> Result<v1::AddJobsResponse, Error> {
        self.submissions.check_reserve()?;
        line_up(&self.site.reader()?, &mut request).map_err(read_failed)?;

        // A response without a batch tells the client that the rows are not kept.
        if let Some(file) = request.file.take()
            && self.keeps_rows(&request.queue)?
        {
            return Box::pin(self.add_rows(client, request, file)).await;
        }

        let taken = futures_util::stream::iter(self.take_items(client, &request).await?);
        let added = taken.map(move |job| add(&self.node, &self.site, job, None));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(PROPOSED_AT_ONCE).try_collect().await?,
            batch_id: Vec::new(),
            compared: true,
        })
    }

    /// The checked jobs for the items of `request`.
    pub(crate) async fn take_items(
        &self,
        client: &ActingClient,
        request: &v1::AddJobsRequest,
    ) -> Result<Vec<Taken>, Error> {
        let v1::AddJobsRequest { queue: name, workflow, items, deployed, .. } = request;
        check_items(items)?;
        self.submissions.preferences.check_workflow(workflow)?;
        let rules = self.submissions.rules_of(name)?;
        let requests = items.iter().map(|item| submission(name, item.clone())).collect();
        let mut taken = match (deployed.is_empty(), workflow.is_empty()) {
            (false, _) => self.take_named(deployed, requests, rules).await?,
            (true, true) => self.take_named(&workflow_of(name, &rules)?, requests, rules).await?,
            (true, false) => {
                self.submissions.intake.take_queued(workflow.clone(), requests, rules, site_clock().now()).await?
            }
        };
        for (job, _) in taken.iter_mut().flatten() {
            self.submissions.admit(client, job).await?;
        }
        Ok(taken)
    }

    /// The jobs of `requests` for the deployed `workflow`. An item that was added before keeps its version.
    async fn take_named(
        &self,
        workflow: &str,
        requests: Vec<v1::SubmitRequest>,
        rules: QueueRules,
    ) -> Result<Vec<Taken>, Error> {
        let named = NamedWorkflow::parse(workflow)?;
        let file = match self.submissions.deployed_file(workflow).await {
            Err(error) if error.kind == ErrorKind::NotFound => {
                self.submissions.file_of_repeat(&requests, &named).await?.ok_or(error)?
            }
            file => file?,
        };
        let now = site_clock().now();
        let mut taken = self.submissions.intake.take_queued(file, requests.clone(), rules.clone(), now).await?;

        for (job, request) in taken.iter_mut().zip(requests) {
            let Some(id) = JobId::from_slice(&request.job_id) else { continue };
            let Some(first) = self.submissions.first_definition(id, &named).await? else { continue };
            if let Some(repeat) =
                self.submissions.intake.take_queued(first, vec![request], rules.clone(), now).await?.pop()
            {
                *job = repeat;
            }
        }
        Ok(taken)
    }
}

/// Gives the rows of a file the ids of their lines: see [`JobId::of_line`].
///
/// A repeat must find its first job by whichever id that has. Earlier releases use the items' own ids, so an item keeps its own one
/// if a job has it, and as long as such a release may lead the site. Items without a file also keep theirs, unless they were rows.
fn line_up(reader: &StateReader, request: &mut v1::AddJobsRequest) -> Result<(), fleet_store::Error> {
    let batch = request.file.as_ref().map_or(&request.earlier_batch_id, |file| &file.batch_id);
    let Some(batch) = JobId::from_slice(batch) else { return Ok(()) };
    if jobs::site(reader)?.gate < since::RELEASE_0_6 {
        return Ok(());
    }

    for item in request.items.iter_mut().filter(|item| item.line > 0) {
        let Some(own) = JobId::from_slice(&item.job_id) else { continue };
        let of_line = JobId::of_line(batch, item.line);
        let is_row = request.file.is_some() || jobs::job(reader, of_line)?.is_some();
        if is_row && jobs::job(reader, own)?.is_none() {
            item.job_id = of_line.as_bytes().to_vec();
        }
    }
    Ok(())
}

/// The name of the workflow that a queue has for its items.
pub(crate) fn workflow_of(queue: &str, rules: &QueueRules) -> Result<String, Error> {
    rules.workflow.clone().ok_or_else(|| {
        let message = format!("queue `{queue}` has no workflow for its items");
        let next_step = format!(
            "Set one with `fleetctl queue set {queue} --workflow NAMESPACE/NAME`, or add the items with \
             `--workflow FILE`."
        );
        Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step)
    })
}

fn check_items(items: &[v1::JobItem]) -> Result<(), Error> {
    let bytes: usize = items.iter().map(|item| item.input.len()).sum();
    if (1..=ITEMS_MAX).contains(&items.len()) && bytes <= ITEMS_BYTES_MAX {
        return Ok(());
    }
    let count = items.len();
    let message = format!(
        "add jobs: {count} items with {bytes} bytes are given, but a request must have 1 to {ITEMS_MAX} items with at \
         most {ITEMS_BYTES_MAX} bytes"
    );
    Err(Error::new(ErrorKind::InvalidInput, message))
}

/// `item` as a submission to `queue`.
fn submission(queue: &str, item: v1::JobItem) -> v1::SubmitRequest {
    let v1::JobItem { job_id, input, reference, not_before_ms, deadline_ms, priority, .. } = item;
    v1::SubmitRequest {
        job_id,
        input,
        queue: queue.to_owned(),
        reference,
        not_before_ms,
        deadline_ms,
        priority,
        ..v1::SubmitRequest::default()
    }
}

/// Adds a job.
///
/// # Errors
/// Only those after which the client repeats the whole request; that adds no job twice. Others are in the result.
pub(crate) async fn add(node: &Node, site: &Site, taken: Taken, row: Option<Row>) -> Result<v1::AddedJob, Error> {
    let input = taken.as_ref().map(|(job, _)| job.input.clone()).unwrap_or_default();
    let accepted = match taken {
        Ok((job, terms)) => accept(node, site, job, terms, row).await,
        Err(error) => Err(error),
    };
    match accepted {
        Ok((job, false)) => Ok(v1::AddedJob { job_id: job.as_bytes().to_vec(), ..v1::AddedJob::default() }),
        Ok((earlier, true)) => compared(site, earlier, input.as_slice()).await,
        Err(error) if error.kind.is_retryable() => Err(error),
        Err(error) => {
            let message = error.reason();
            Ok(v1::AddedJob { error: message.to_owned(), ..v1::AddedJob::default() })
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_model::command::Action;
    use fleet_model::jobs::command::Submission;
    use fleet_site_fixtures::{DEFINITION, job_spec, site};
    use fleet_store::Content;

    use super::*;

    #[tokio::test]
    async fn repeated_item_gets_the_id_of_its_first_job() {
        let site = site().await;
        let [batch, of_earlier_release, added_as_row, new] = [(); 4].map(|()| JobId::generate());
        for job in [of_earlier_release, JobId::of_line(batch, 2)] {
            let definition = Some(Content::inline(DEFINITION));
            let submission =
                Submission { job, spec: job_spec(), priority: 10, input: Content::inline("{}"), definition };
            site.propose(Action::Submit(Box::new(submission))).await.unwrap();
        }

        let ids_in = |mut request: v1::AddJobsRequest| {
            let item =
                |(job, line): (JobId, u64)| v1::JobItem { job_id: job.as_bytes().to_vec(), line, ..Default::default() };
            request.items = [of_earlier_release, added_as_row, new].into_iter().zip(1..).map(item).collect();
            line_up(&site.reader().unwrap(), &mut request).unwrap();
            request.items.iter().map(|item| JobId::from_slice(&item.job_id).unwrap()).collect::<Vec<_>>()
        };
        let file = Some(v1::AddedFile { batch_id: batch.as_bytes().to_vec(), ..Default::default() });
        let rows = ids_in(v1::AddJobsRequest { file, ..Default::default() });
        assert_eq!(rows, [of_earlier_release, JobId::of_line(batch, 2), JobId::of_line(batch, 3)]);

        let items = ids_in(v1::AddJobsRequest { earlier_batch_id: batch.as_bytes().to_vec(), ..Default::default() });
        assert_eq!(items, [of_earlier_release, JobId::of_line(batch, 2), new]);
    }

    #[test]
    fn request_has_a_limited_number_of_items() {
        let items = |count, bytes| vec![v1::JobItem { input: vec![b' '; bytes], ..v1::JobItem::default() }; count];
        for (count, bytes, is_allowed) in
            [(0, 0, false), (1, 0, true), (ITEMS_MAX, 2_000, true), (ITEMS_MAX + 1, 0, false), (3, 1024 * 1024, false)]
        {
            assert_eq!(check_items(&items(count, bytes)).is_ok(), is_allowed, "{count} items of {bytes} bytes");
        }
    }
}
