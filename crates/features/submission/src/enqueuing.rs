//! Puts a checked job into its queue. A job whose reference is in use creates nothing: its caller gets the earlier job.

use fleet_core::{Error, ErrorKind, JobId, WorkflowName};
use fleet_model::command::Refusal;
use fleet_model::jobs::record::JobState;
use fleet_model::queues::record::batch::RowPlace;
use fleet_model::queues::record::{DEFAULT_QUEUE, Queue, Terms};
use fleet_model::{jobs as state, queues};
use fleet_node::{JobRequest, Node};
use fleet_protocol::pb::v1;
use fleet_site_access::{Site, not_found, read_failed};
use fleet_store::{Content, StateReader};

/// The row of a batch that a job runs, and its cells if they differ from the input.
pub type Row = (RowPlace, Option<Content>);

/// The queue called `name`. The default queue has no row until an operator changes it.
pub fn queue(reader: &StateReader, name: &str) -> Result<Queue, Error> {
    match queues::queue(reader, name).map_err(read_failed)? {
        Some(queue) => Ok(queue),
        None if name == DEFAULT_QUEUE => Ok(Queue::default()),
        None => Err(not_found("queue", name).with_next_step(
            "Run `fleetctl queue list` for the queues of this site, or create it with `fleetctl queue create`.",
        )),
    }
}

/// The result for an item with `input`, whose reference the job `earlier` has.
pub async fn compared(site: &Site, earlier: JobId, input: &[u8]) -> Result<v1::AddedJob, Error> {
    let reader = site.reader()?;
    let has_error = state::job(&reader, earlier)
        .map_err(read_failed)?
        .is_some_and(|job| matches!(job.state, JobState::DeadLettered | JobState::Failed | JobState::TimedOut));
    let failed = has_error && queues::resolution(&reader, earlier).map_err(read_failed)?.is_none();
    let stored = state::input(&reader, earlier).map_err(read_failed)?;
    drop(reader);

    let parsed = |json: &[u8]| serde_json::from_slice::<serde_json::Value>(json).ok();
    let differs = match stored {
        Some(stored) => parsed(&site.read(stored).await?) != parsed(input),
        None => false,
    };
    Ok(v1::AddedJob { job_id: earlier.as_bytes().to_vec(), existing: true, differs, failed, ..v1::AddedJob::default() })
}

/// Proposes a job. Returns its id, or that of the earlier job of its workflow with its reference, and whether it is that one.
pub async fn accept(
    node: &Node,
    site: &Site,
    job: JobRequest,
    terms: Terms,
    row: Option<Row>,
) -> Result<(JobId, bool), Error> {
    let WorkflowName { namespace, name, .. } = job.spec.workflow.clone();
    let (earlier, queue, reference) = match node.enqueue_item(job, terms, row).await {
        Ok(job) => return Ok((job, false)),
        Err(fleet_node::Error::Refused { refusal: Refusal::ReferenceTaken { job, queue, reference }, .. }) => {
            (job, queue, reference)
        }
        Err(error) => return Err(site.node_failed(error)),
    };
    match state::spec(&site.reader()?, earlier).map_err(read_failed)? {
        Some(spec) if spec.workflow.namespace == namespace && spec.workflow.name == name => Ok((earlier, true)),
        Some(spec) if spec.workflow.namespace == namespace => {
            let message = format!("job {earlier} has this reference, but runs another workflow, {}", spec.workflow);
            Err(Error::new(ErrorKind::Conflict, message)
                .in_operation("submit")
                .with_job(earlier)
                .with_next_step("Use another reference or queue."))
        }
        // Before release 0.4.0, all namespaces shared the references of a queue.
        Some(_) => {
            let message = format!("another namespace uses the reference `{reference}` in queue `{queue}`");
            Err(Error::new(ErrorKind::Conflict, message)
                .in_operation("submit")
                .with_next_step("Use another reference or queue."))
        }
        None => {
            let message = format!("the job with the reference `{reference}` was just deleted");
            Err(Error::new(ErrorKind::Unavailable, message).in_operation("submit").with_next_step("Try again."))
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_model::command::Action;
    use fleet_model::jobs::command::Submission;
    use fleet_site_fixtures::{DEFINITION, assert_refused, job_spec, site};

    use super::*;

    #[tokio::test]
    async fn only_the_default_queue_exists_without_a_row() {
        let site = site().await;
        let state = site.reader().unwrap();
        assert_eq!(queue(&state, DEFAULT_QUEUE).unwrap(), Queue::default());
        assert_refused(queue(&state, "bills"), ErrorKind::NotFound, "queue `bills` does not exist");
    }

    #[tokio::test]
    async fn inputs_of_a_repeated_item_are_compared_as_json() {
        let site = site().await;
        let job = JobId::generate();
        let input = Content::inline(r#"{"a":1,"b":2}"#);
        let definition = Some(Content::inline(DEFINITION));
        let submission = Submission { job, spec: job_spec(), priority: 10, input, definition };
        site.propose(Action::Submit(Box::new(submission))).await.unwrap();

        for (input, differs) in [(r#"{ "b": 2, "a": 1 }"#, false), (r#"{"a":1,"b":"2"}"#, true), ("{", true)] {
            let expected =
                v1::AddedJob { job_id: job.as_bytes().to_vec(), existing: true, differs, ..Default::default() };
            assert_eq!(compared(&site, job, input.as_bytes()).await.unwrap(), expected, "{input}");
        }
    }
}
