//! Queues, and the jobs that are added to them.

use crate::views::{AddedJobs, DeletedQueue, Queue, Queues};
use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::workflows::Source;
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::{Moment, Text};

operations! {
    /// List the queues of a site with the number of their jobs
    LIST: Nothing => Queues = "queue list", FleetListQueues, Get "/queues", list;
    /// Create a queue; its failed jobs run again up to 3 times, unless the rules say otherwise
    CREATE: New => Queue = "queue create", FleetPutQueue, Post "/queues", create;
    /// Show the rules of a queue and the number of its jobs in each state
    GET: Which => Queue = "queue get", FleetListQueues, Get "/queues/{queue}", get;
    /// Change rules of a queue; all others stay as they are
    SET: Change => Queue = "queue set", FleetPutQueue, Patch "/queues/{queue}", set;
    /// Delete a queue without unfinished jobs
    DELETE: Which => DeletedQueue = "queue delete", FleetControlQueue, Delete "/queues/{queue}", delete;
    /// Stop starting jobs of a queue; running jobs continue
    PAUSE: Which => Queue = "queue pause", FleetControlQueue, Post "/queues/{queue}/pause", pause;
    /// Start jobs of a paused queue again
    RESUME: Which => Queue = "queue resume", FleetControlQueue, Post "/queues/{queue}/resume", resume;
    /// Add jobs to a queue, one for each item, up to 1000 and 2 MiB per request
    ADD: Items => AddedJobs = "queue add", FleetAddJobs, Post "/queues/{queue}/jobs", add;
}

/// Selects a queue.
#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the queue.
    pub queue: String,
}

/// The rules of a queue, named as in the queue itself. Times are in milliseconds.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct Rules {
    /// Workflow that runs the items: `namespace/name` or `namespace/name:version`.
    pub workflow: Option<String>,
    /// Priority of jobs that set none, 0 to 20.
    pub priority: Option<u32>,
    /// How often a failed job runs again, 0 to 100.
    pub retries: Option<u32>,
    /// Delay before the first retry.
    pub retry_delay_ms: Option<u64>,
    /// Factor of each further delay, percent.
    pub retry_backoff_percent: Option<u32>,
    /// Longest delay between two attempts.
    pub retry_max_delay_ms: Option<u64>,
    /// Largest random change of a delay, percent.
    pub retry_jitter_percent: Option<u32>,
    /// Where a retry starts: `failed-task` or `beginning`.
    pub retry_from: Option<String>,
    /// Most jobs of the queue that run at the same time.
    pub concurrency: Option<u32>,
    /// The same for jobs of one workflow.
    pub per_workflow: Option<u32>,
    /// Expression of the input that groups the jobs, such as `${ .customer }`.
    pub key: Option<String>,
    /// Most jobs with the same key that run at the same time.
    pub per_key: Option<u32>,
    /// Most jobs that start in a period.
    pub rate_count: Option<u32>,
    /// The period of `rateCount`.
    pub rate_per_ms: Option<u64>,
    /// A waiting job counts as one priority higher after each such time.
    pub aging_ms: Option<u64>,
    /// Longest wait of a job for its first start.
    pub ttl_ms: Option<u64>,
    /// Longest run time of a job, without the time that it waits.
    pub max_run_time_ms: Option<u64>,
    /// Longest time that a disconnected robot may continue a job.
    pub lease_ms: Option<u64>,
    /// The only namespaces whose jobs the queue accepts. An empty list means all.
    pub namespaces: Option<Vec<String>>,
}

impl From<Rules> for v1::QueueRules {
    fn from(rules: Rules) -> Self {
        Self {
            workflow: rules.workflow,
            priority: rules.priority,
            retries: rules.retries,
            retry_delay_ms: rules.retry_delay_ms,
            retry_backoff_percent: rules.retry_backoff_percent,
            retry_delay_max_ms: rules.retry_max_delay_ms,
            retry_jitter_percent: rules.retry_jitter_percent,
            retry_from: rules.retry_from,
            running_max: rules.concurrency,
            per_workflow_max: rules.per_workflow,
            key: rules.key,
            per_key_max: rules.per_key,
            rate_count: rules.rate_count,
            rate_per_ms: rules.rate_per_ms,
            aging_ms: rules.aging_ms,
            start_within_ms: rules.ttl_ms,
            run_max_ms: rules.max_run_time_ms,
            lease_ms: rules.lease_ms,
            namespaces: rules.namespaces.unwrap_or_default(),
        }
    }
}

/// A rule that can be removed.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Clearable {
    Workflow,
    Priority,
    Retries,
    Concurrency,
    PerWorkflow,
    Key,
    PerKey,
    Rate,
    AgingMs,
    TtlMs,
    MaxRunTimeMs,
    LeaseMs,
    Namespaces,
}

impl Clearable {
    /// The name of the rule in messages.
    fn field(self) -> String {
        let field = match self {
            Self::Workflow => "workflow",
            Self::Priority => "priority",
            Self::Retries => "retries",
            Self::Concurrency => "running_max",
            Self::PerWorkflow => "per_workflow_max",
            Self::Key => "key",
            Self::PerKey => "per_key_max",
            Self::Rate => "rate_count",
            Self::AgingMs => "aging_ms",
            Self::TtlMs => "start_within_ms",
            Self::MaxRunTimeMs => "run_max_ms",
            Self::LeaseMs => "lease_ms",
            Self::Namespaces => "namespaces",
        };
        field.to_owned()
    }
}

async fn list(calls: Calls, _: Nothing) -> Result<Queues, Error> {
    Ok(Queues::from(&calls.fleet(FleetClient::list_queues, v1::ListQueuesRequest::default()).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Queue, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("queue `{}` does not exist", which.queue));
    let request = v1::ListQueuesRequest { name: which.queue.clone() };
    let response = calls.fleet(FleetClient::list_queues, request).await?;
    response.queues.first().map(Queue::from).ok_or_else(missing)
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct New {
    /// Name of the queue: 1 to 63 of a-z, 0-9, `-`, `_` and `.`.
    pub name: String,
    #[serde(flatten)]
    pub rules: Rules,
}

async fn create(calls: Calls, new: New) -> Result<Queue, Error> {
    let request =
        v1::PutQueueRequest { name: new.name, rules: Some(new.rules.into()), clear: Vec::new(), create: true };
    Ok(Queue::from(&calls.fleet(FleetClient::put_queue, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Change {
    /// Name of the queue.
    pub queue: String,
    #[serde(flatten)]
    pub rules: Rules,
    /// Rules to remove.
    #[serde(default)]
    pub clear: Vec<Clearable>,
}

async fn set(calls: Calls, change: Change) -> Result<Queue, Error> {
    let is_emptied = change.rules.namespaces.as_ref().is_some_and(Vec::is_empty);
    let clear =
        change.clear.into_iter().chain(is_emptied.then_some(Clearable::Namespaces)).map(Clearable::field).collect();
    let request = v1::PutQueueRequest { name: change.queue, rules: Some(change.rules.into()), clear, create: false };
    Ok(Queue::from(&calls.fleet(FleetClient::put_queue, request).await?))
}

async fn delete(calls: Calls, which: Which) -> Result<DeletedQueue, Error> {
    Ok(DeletedQueue::from(&control(&calls, which, v1::QueueAction::Delete).await?))
}

async fn pause(calls: Calls, which: Which) -> Result<Queue, Error> {
    Ok(Queue::from(&control(&calls, which, v1::QueueAction::Pause).await?))
}

async fn resume(calls: Calls, which: Which) -> Result<Queue, Error> {
    Ok(Queue::from(&control(&calls, which, v1::QueueAction::Resume).await?))
}

async fn control(calls: &Calls, which: Which, action: v1::QueueAction) -> Result<v1::Queue, Error> {
    let request = v1::ControlQueueRequest { name: which.queue, action: action.into() };
    calls.fleet(FleetClient::control_queue, request).await
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Items {
    /// Name of the queue.
    pub queue: String,
    #[serde(flatten)]
    pub source: Source,
    /// The items.
    pub items: Vec<Item>,
    /// Add the items only once: a repeated request with the same key and items adds no more jobs. Also the header
    /// `Idempotency-Key`.
    pub idempotency_key: Option<Text>,
}

/// A job to add.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Item {
    /// Input of the workflow.
    #[serde(default)]
    pub input: Value,
    /// Unique name of the job in the queue.
    #[serde(default)]
    pub reference: String,
    /// Start the job not before this time.
    #[serde(default)]
    pub not_before: Moment,
    /// Time until which the job must have ended.
    #[serde(default)]
    pub deadline: Moment,
    /// Priority, 0 to 20.
    pub priority: Option<u32>,
}

async fn add(calls: Calls, items: Items) -> Result<AddedJobs, Error> {
    let run = match &items.idempotency_key {
        Some(Text(key)) => {
            let queue = format!("{}/{}", calls.site().unwrap_or_default(), items.queue);
            JobId::from_idempotency_key(&SiteName::default(), &queue, key)
        }
        None => JobId::generate(),
    };
    let workflow = items.source.optional(&calls).await?;
    let jobs = items.items.into_iter().zip(1_u64..).map(|(item, number)| v1::JobItem {
        job_id: JobId::of_child(run, &number.to_string()).as_bytes().to_vec(),
        input: if item.input.is_null() { Vec::new() } else { item.input.to_string().into_bytes() },
        reference: item.reference,
        not_before_ms: item.not_before.ms(),
        deadline_ms: item.deadline.ms(),
        priority: item.priority,
    });
    let request = v1::AddJobsRequest { queue: items.queue.clone(), workflow, items: jobs.collect() };
    let response = calls.fleet(FleetClient::add_jobs, request).await?;
    let results: Vec<(u64, v1::AddedJob)> = (1..).zip(response.jobs).collect();
    Ok(AddedJobs::new(&items.queue, &results))
}
