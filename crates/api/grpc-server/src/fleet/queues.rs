//! The methods for queues: their rules, their state, and the jobs that clients add to them.

mod corrections;
mod feeding;
mod opening;
mod preview;
mod rows;
mod rules;

use fleet_core::{Clock, Error, ErrorKind, JobId, limits, site_clock};
use fleet_node::{JobRequest, Node};
use fleet_protocol::pb::v1;
use fleet_protocol::scope::Scope;
use fleet_replication::command::{Action, QueueCommand, Refusal};
use fleet_site_access::{Site, not_found, read_failed};
use fleet_store::StateReader;
use fleet_store::record::batch::RowPlace;
use fleet_store::record::schedule::SCHEDULES_QUEUE;
use fleet_store::record::{Content, DEFAULT_QUEUE, JobState, Queue, QueueRules, Terms, WorkflowName};
use fleet_store::state::{jobs as state, queues, schedules};
use futures_util::{StreamExt, TryStreamExt};

use super::FleetService;
use super::names::Named;
use super::queue_teams;
use super::team_counts::narrow_queues;

/// Most items in one request.
const ITEMS_MAX: usize = 1_000;
/// Most bytes of input in one request.
const ITEMS_BYTES_MAX: usize = 2 * 1024 * 1024;
/// Most jobs of one request that are proposed at the same time. They share log entries.
const PROPOSED_AT_ONCE: usize = 128;

/// The job of an item, or the reason why it is refused.
type Taken = Result<(JobRequest, Terms), Error>;
/// The row of a batch that a job runs, and its cells if they differ from the input.
type Row = (RowPlace, Option<Content>);

impl FleetService {
    pub(super) async fn put_queue_here(self, request: v1::PutQueueRequest) -> Result<v1::Queue, Error> {
        let v1::PutQueueRequest { name, rules: asked, clear, create } = request;
        let edit = self.site.edits().begin(&format!("queue/{name}"));
        let reader = self.site.current_reader().await?;
        let known = if create {
            rules::check_name(&name)?;
            rules::of_new_queue(&name)
        } else {
            queue(&reader, &name)?.rules
        };
        let asked = asked.unwrap_or_default();
        let rules = rules::changed(known, &asked, &clear)?;
        let limited_to = queues::namespaces(&reader, &name).map_err(read_failed)?;
        // A new queue has no namespaces unless the request names some, also if a queue with its name exists.
        let namespaces = rules::namespaces(&name, &asked.namespaces, &clear)?.or_else(|| create.then(Vec::new));
        let namespaces = namespaces.unwrap_or_else(|| limited_to.clone());
        rules::check_workflow(&rules, &namespaces)?;
        let held_keys = queues::holds_keys(&reader, &name).map_err(read_failed)?;
        let holds_keys = rules::holds_keys(&rules, asked.hold_key, held_keys && !create)?;
        let known_statuses = queues::no_retry_statuses(&reader, &name).map_err(read_failed)?;
        let statuses = rules::no_retry_statuses(&asked.no_retry_statuses, &clear)?.or_else(|| create.then(Vec::new));
        let command = match (
            statuses.filter(|new| *new != known_statuses),
            namespaces != limited_to || holds_keys != held_keys,
        ) {
            (Some(statuses), _) => QueueCommand::PutWithStatuses {
                name: name.clone(),
                rules,
                is_new: create,
                namespaces,
                holds_keys,
                statuses,
            },
            (None, true) => {
                QueueCommand::PutLimited { name: name.clone(), rules, is_new: create, namespaces, holds_keys }
            }
            (None, false) => QueueCommand::Put { name: name.clone(), rules, is_new: create },
        };
        drop(reader);
        self.site.propose(Action::Queue(Box::new(command))).await.map_err(|error| match error.kind {
            ErrorKind::Conflict => error.with_next_step(format!("Change it with `fleetctl queue set {name}`.")),
            _ => error,
        })?;
        edit.succeed();

        let reader = self.site.reader()?;
        let all = schedules::list(&reader, None, limits::SCHEDULES_MAX as usize).map_err(read_failed)?;
        let has_schedules = name == SCHEDULES_QUEUE || all.iter().any(|(_, schedule)| schedule.plan.queue == name);
        Ok(v1::Queue { has_schedules, ..self.queue_view(&reader, &name)? })
    }

    pub(super) async fn list_queues_here(
        self,
        request: v1::ListQueuesRequest,
    ) -> Result<v1::ListQueuesResponse, Error> {
        let reader = self.site.current_reader().await?;
        let names: Vec<String> = if request.name.is_empty() {
            let all = queues::all(&reader).map_err(read_failed)?;
            let others = all.into_iter().map(|(name, _)| name).filter(|name| name != DEFAULT_QUEUE);
            std::iter::once(DEFAULT_QUEUE.to_owned()).chain(others).collect()
        } else {
            vec![request.name]
        };
        let scope = Scope { namespaces: request.namespaces.clone(), ..Scope::default() };

        // The oldest job of the default queue may stand in the middle of a large backlog.
        let read = move || -> Result<Vec<v1::Queue>, Error> {
            let mut views = names.iter().map(|name| self.queue_view(&reader, name)).collect::<Result<Vec<_>, _>>()?;
            narrow_queues(&reader, &scope, &mut views)?;
            Ok(views)
        };
        let views = tokio::task::spawn_blocking(read).await;
        let views = views.map_err(|source| Error::new(ErrorKind::Internal, "list queues").with_source(source))?;
        Ok(v1::ListQueuesResponse { queues: views?, namespaces: request.namespaces })
    }

    pub(super) async fn control_queue_here(self, request: v1::ControlQueueRequest) -> Result<v1::Queue, Error> {
        let action = request.action();
        let name = request.name;
        let reader = self.site.current_reader().await?;
        let before = self.queue_view(&reader, &name)?;
        let command = match action {
            v1::QueueAction::Pause => QueueCommand::Pause { name: name.clone(), is_paused: true },
            v1::QueueAction::Resume => QueueCommand::Pause { name: name.clone(), is_paused: false },
            v1::QueueAction::Delete => QueueCommand::Delete { name: name.clone() },
            v1::QueueAction::Unspecified => {
                return Err(Error::new(ErrorKind::InvalidInput, "control a queue: no action given"));
            }
        };
        drop(reader);
        let done = self.site.propose(Action::Queue(Box::new(command))).await;
        if action != v1::QueueAction::Delete {
            done?;
            return self.queue_view(&self.site.reader()?, &name);
        }
        match done {
            // A queue that a schedule uses has another next step.
            Err(error) if error.kind == ErrorKind::FailedPrecondition && error.next_step.is_none() => {
                let next_step = format!(
                    "Wait for them, or cancel them with `fleetctl job cancel --queue {name}`. \
                     If you have a scope, ask an administrator to cancel the jobs outside it."
                );
                Err(error.with_next_step(next_step))
            }
            done => done.map(|_| before),
        }
    }

    fn queue_view(&self, reader: &StateReader, name: &str) -> Result<v1::Queue, Error> {
        let Queue { rules, is_paused, created_at, changed_at } = queue(reader, name)?;
        let counters = queues::counters(reader, name).map_err(read_failed)?;
        let count = |state: JobState| counters.jobs[usize::from(state.number())];
        let namespaces = queues::namespaces(reader, name).map_err(read_failed)?;
        let hold_key = queues::holds_keys(reader, name).map_err(read_failed)?.then_some(true);
        let no_retry_statuses = queues::no_retry_statuses(reader, name).map_err(read_failed)?;
        let oldest_ms = match count(JobState::Queued) {
            0 => None,
            _ => oldest(reader, name).map_err(read_failed)?,
        };

        let rules = v1::QueueRules { namespaces, hold_key, no_retry_statuses, ..rules::message(&rules) };
        Ok(v1::Queue {
            name: name.to_owned(),
            teams: queue_teams::teams(reader, name, &rules).map_err(read_failed)?,
            rules: Some(rules),
            paused: is_paused,
            created_ms: created_at.0,
            changed_ms: changed_at.0,
            jobs: JobState::ALL.into_iter().map(|state| (state.as_str().to_owned(), count(state))).collect(),
            oldest_ms: oldest_ms.unwrap_or_default(),
            site: self.site.name().to_owned(),
            has_schedules: false,
            shared_counts: Vec::new(),
        })
    }

    pub(super) async fn add_jobs_here(self, mut request: v1::AddJobsRequest) -> Result<v1::AddJobsResponse, Error> {
        self.check_reserve()?;
        // A response without a batch tells the client that the rows are not kept.
        if let Some(file) = request.file.take()
            && self.keeps_rows(&request.queue)?
        {
            return Box::pin(self.add_rows(request, file)).await;
        }

        let taken = futures_util::stream::iter(self.take_items(&request).await?);
        let added = taken.map(move |job| add(self.node.clone(), self.site.clone(), job, None));
        Ok(v1::AddJobsResponse {
            jobs: added.buffered(PROPOSED_AT_ONCE).try_collect().await?,
            batch_id: Vec::new(),
            compared: true,
        })
    }

    /// The checked jobs for the items of `request`.
    async fn take_items(&self, request: &v1::AddJobsRequest) -> Result<Vec<Taken>, Error> {
        let v1::AddJobsRequest { queue: name, workflow, items, deployed, .. } = request;
        check_items(items)?;
        self.preferences.check_workflow(workflow)?;
        let rules = self.rules_of(name)?;
        let requests = items.iter().map(|item| submission(name, item.clone())).collect();
        let mut taken = match (deployed.is_empty(), workflow.is_empty()) {
            (false, _) => self.take_named(deployed, requests, rules).await?,
            (true, true) => self.take_named(&workflow_of(name, &rules)?, requests, rules).await?,
            (true, false) => self.intake.take_queued(workflow.clone(), requests, rules, site_clock().now()).await?,
        };
        for (job, _) in taken.iter_mut().flatten() {
            self.admit(job).await?;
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
        let named = Named::parse(workflow)?;
        let file = match self.deployed_file(workflow).await {
            Err(error) if error.kind == ErrorKind::NotFound => {
                self.file_of_repeat(&requests, &named).await?.ok_or(error)?
            }
            file => file?,
        };
        let now = site_clock().now();
        let mut taken = self.intake.take_queued(file, requests.clone(), rules.clone(), now).await?;

        for (job, request) in taken.iter_mut().zip(requests) {
            let Some(id) = JobId::from_slice(&request.job_id) else { continue };
            let Some(first) = self.first_definition(id, &named).await? else { continue };
            if let Some(repeat) = self.intake.take_queued(first, vec![request], rules.clone(), now).await?.pop() {
                *job = repeat;
            }
        }
        Ok(taken)
    }

    /// Whether the job of `request` gets the rules of the default queue: an operator has set some, and the job is for this
    /// site.
    pub(super) async fn has_default_rules(&self, request: &v1::SubmitRequest) -> Result<bool, Error> {
        if queue(&self.site.reader()?, DEFAULT_QUEUE)?.rules == QueueRules::default() {
            return Ok(false);
        }
        let job = self.intake.take(request.clone()).await?;
        Ok(job.site.is_none_or(|site| site.as_str() == self.site.name()))
    }

    /// Accepts a job with terms. For a reference that is in use, returns the job that has it, if that job runs the same
    /// workflow.
    pub(super) async fn submit_with_terms(self, mut request: v1::SubmitRequest) -> Result<v1::SubmitResponse, Error> {
        let rules = self.rules_of(&request.queue)?;
        let file = std::mem::take(&mut request.workflow);
        let taken = self.intake.take_queued(file, vec![request], rules, site_clock().now()).await?;
        let (mut job, terms) =
            taken.into_iter().next().ok_or_else(|| Error::new(ErrorKind::Internal, "submit a job"))??;
        self.admit(&mut job).await?;
        let mut warnings = self.warnings(&job).await?;
        let input = job.input.clone();
        let (job, existing) = accept(&self.node, &self.site, job, terms, None).await?;
        // The earlier job has its own input.
        warnings.retain(|_| !existing);
        if existing && compared(&self.site, job, input.as_slice()).await?.differs {
            warnings.push(format!("job {job} has this reference and another input; the new input is not used"));
        }
        Ok(v1::SubmitResponse { job_id: job.as_bytes().to_vec(), existing, warnings, ..Default::default() })
    }

    /// The rules of a queue. An empty name means the default queue.
    fn rules_of(&self, name: &str) -> Result<QueueRules, Error> {
        let reader = self.site.reader()?;
        Ok(queue(&reader, if name.is_empty() { DEFAULT_QUEUE } else { name })?.rules)
    }
}

/// The name of the workflow that a queue has for its items.
fn workflow_of(queue: &str, rules: &QueueRules) -> Result<String, Error> {
    rules.workflow.clone().ok_or_else(|| {
        let message = format!("queue `{queue}` has no workflow for its items");
        let next_step = format!(
            "Set one with `fleetctl queue set {queue} --workflow NAMESPACE/NAME`, or add the items with \
             `--workflow FILE`."
        );
        Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step)
    })
}

/// The queue called `name`. The default queue has no row until an operator changes it.
pub(super) fn queue(reader: &StateReader, name: &str) -> Result<Queue, Error> {
    match queues::queue(reader, name).map_err(read_failed)? {
        Some(queue) => Ok(queue),
        None if name == DEFAULT_QUEUE => Ok(Queue::default()),
        None => Err(not_found("queue", name).with_next_step(
            "Run `fleetctl queue list` for the queues of this site, or create it with `fleetctl queue create`.",
        )),
    }
}

/// When the oldest queued job of a queue was submitted, milliseconds.
fn oldest(reader: &StateReader, name: &str) -> Result<Option<u64>, fleet_store::Error> {
    let Some(job) = queues::oldest_queued(reader, name)? else { return Ok(None) };
    Ok(state::job(reader, job)?.map(|job| job.created_at.0))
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
async fn add(node: Node, site: Site, taken: Taken, row: Option<Row>) -> Result<v1::AddedJob, Error> {
    let input = taken.as_ref().map(|(job, _)| job.input.clone()).unwrap_or_default();
    let accepted = match taken {
        Ok((job, terms)) => accept(&node, &site, job, terms, row).await,
        Err(error) => Err(error),
    };
    match accepted {
        Ok((job, false)) => Ok(v1::AddedJob { job_id: job.as_bytes().to_vec(), ..v1::AddedJob::default() }),
        Ok((earlier, true)) => compared(&site, earlier, input.as_slice()).await,
        Err(error) if error.kind.is_retryable() => Err(error),
        Err(error) => {
            let message = error.message.strip_prefix("submit: ").unwrap_or(&error.message);
            Ok(v1::AddedJob { error: message.to_owned(), ..v1::AddedJob::default() })
        }
    }
}

/// The result for an item with `input`, whose reference the job `earlier` has.
async fn compared(site: &Site, earlier: JobId, input: &[u8]) -> Result<v1::AddedJob, Error> {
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
async fn accept(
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
            let message =
                format!("submit: job {earlier} has this reference, but runs another workflow, {}", spec.workflow);
            Err(Error::new(ErrorKind::Conflict, message)
                .with_job(earlier)
                .with_next_step("Use another reference or queue."))
        }
        // Before release 0.4.0, all namespaces shared the references of a queue.
        Some(_) => {
            let message = format!("submit: another namespace uses the reference `{reference}` in queue `{queue}`");
            Err(Error::new(ErrorKind::Conflict, message).with_next_step("Use another reference or queue."))
        }
        None => {
            let message = format!("submit: the job with the reference `{reference}` was just deleted");
            Err(Error::new(ErrorKind::Unavailable, message).with_next_step("Try again."))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
