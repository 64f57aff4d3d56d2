//! Queues, and the jobs that are added to them.

mod rules;

use crate::views::queue::AddedJob;
use crate::views::{AddedJobs, DeletedQueue, Queue, Queues};
use fleet_core::{Error, ErrorKind, JobId, SiteName};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

pub use self::rules::{Clearable, Rules};
use super::workflows::Source;
use crate::Nothing;
use crate::calls::{Calls, outdated};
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

async fn list(calls: Calls, _: Nothing) -> Result<Queues, Error> {
    Ok(Queues::from(&calls.fleet(FleetClient::list_queues, v1::ListQueuesRequest::default()).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Queue, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("queue `{}` does not exist", which.queue));
    let request = v1::ListQueuesRequest { name: which.queue.clone() };
    let response = calls.fleet(FleetClient::list_queues, request).await?;
    response.queues.iter().find(|queue| queue.name == which.queue).map(Queue::from).ok_or_else(missing)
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
    put(&calls, request).await
}

async fn put(calls: &Calls, request: v1::PutQueueRequest) -> Result<Queue, Error> {
    let holds_keys = |rules: &Option<v1::QueueRules>| rules.as_ref().is_some_and(v1::QueueRules::hold_key);
    let must_hold = holds_keys(&request.rules);
    let queue = calls.fleet(FleetClient::put_queue, request).await?;
    if must_hold && !holds_keys(&queue.rules) {
        return Err(outdated(&format!("queue `{}` has the other rules but holds no keys", queue.name)));
    }
    Ok(Queue::from(&queue))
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
    let is_cleared = |rule| change.clear.contains(&rule) || (rule == Clearable::Namespaces && is_emptied);
    let cleared = Clearable::ALL.into_iter().filter(|(rule, ..)| is_cleared(*rule));
    let clear = cleared.map(|(.., field)| field.to_owned()).collect();
    let request = v1::PutQueueRequest { name: change.queue, rules: Some(change.rules.into()), clear, create: false };
    put(&calls, request).await
}

/// A note for each of the `rules` of `queue` that does not apply to the jobs of schedules and triggers.
pub(crate) fn ignored_by_schedules(queue: &str, rules: &v1::QueueRules) -> Vec<String> {
    let ignored = [
        rules.priority.map(|_| ("priority", "give the schedule or its workflow a priority")),
        rules.lease_ms.map(|_| ("lease", "set `onDisconnect` in the workflow")),
    ];
    let note = |(rule, advice)| format!("the {rule} of queue `{queue}` does not apply to jobs of schedules; {advice}");
    ignored.into_iter().flatten().map(note).collect()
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
    /// If a failed job has the reference of an item but other data, discard it, and run the item from the beginning.
    #[serde(default)]
    pub replace_failed: bool,
}

/// A job to add.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Item {
    /// Input of the workflow.
    #[serde(default)]
    pub input: Option<Value>,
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
    /// Its line in data that takes several requests. The default is its position in this one.
    #[serde(skip)]
    pub line: Option<u64>,
}

/// The id from which those of the jobs are derived, so that a repeated request adds no more jobs.
fn run_id(site: Option<&str>, queue: &str, key: &str) -> JobId {
    JobId::from_idempotency_key(&SiteName::default(), &format!("{}/{queue}", site.unwrap_or_default()), key)
}

impl Item {
    fn message(self, run: JobId, line: u64) -> v1::JobItem {
        v1::JobItem {
            job_id: JobId::of_child(run, &line.to_string()).as_bytes().to_vec(),
            input: self.input.map(|input| input.to_string().into_bytes()).unwrap_or_default(),
            reference: self.reference,
            not_before_ms: self.not_before.ms(),
            deadline_ms: self.deadline.ms(),
            priority: self.priority,
        }
    }
}

/// Frees the references of the failed jobs whose items have other data now. Returns whether there were some.
async fn discard_outdated(calls: &Calls, added: &[v1::AddedJob]) -> Result<bool, Error> {
    let outdated = added.iter().filter(|job| job.differs && job.failed);
    let jobs: Vec<String> = outdated.filter_map(|job| crate::views::job_id(&job.job_id)).collect();
    if jobs.is_empty() {
        return Ok(false);
    }
    let action = v1::JobsAction::DiscardAndFree.into();
    let note = "replaced by an item with corrected data".to_owned();
    // A job that somebody has resolved in the meantime keeps its reference, and its item is reported again.
    calls.fleet(FleetClient::change_jobs, v1::ChangeJobsRequest { jobs, action, note, ..Default::default() }).await?;
    Ok(true)
}

async fn add(calls: Calls, request: Items) -> Result<AddedJobs, Error> {
    let Items { queue, source, items, idempotency_key, replace_failed } = request;
    let run = idempotency_key.map_or_else(JobId::generate, |Text(key)| run_id(calls.site(), &queue, &key));
    // The leader of another site may not have a new version yet.
    let deployed = source.name().filter(|_| calls.site().is_none()).unwrap_or_default().to_owned();
    let workflow = source.optional(&calls).await?;
    let lines: Vec<u64> = items.iter().zip(1..).map(|(item, position)| item.line.unwrap_or(position)).collect();
    let items = items.into_iter().zip(&lines).map(|(item, line)| item.message(run, *line)).collect();
    let request = v1::AddJobsRequest { queue: queue.clone(), workflow, items, deployed };
    let mut added = calls.fleet(FleetClient::add_jobs, request.clone()).await?.jobs;
    if replace_failed && discard_outdated(&calls, &added).await? {
        added = calls.fleet(FleetClient::add_jobs, request).await?.jobs;
    }
    Ok(AddedJobs::new(&queue, lines.into_iter().zip(&added).map(|(line, job)| AddedJob::new(line, job)).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_request_gives_the_same_ids() {
        let id = |site, key, line| Item::default().message(run_id(site, "orders", key), line).job_id;
        assert_eq!(id(None, "a", 1), id(None, "a", 1));
        for other in [id(None, "a", 2), id(None, "b", 1), id(Some("plant"), "a", 1)] {
            assert_ne!(id(None, "a", 1), other);
        }
    }
}
