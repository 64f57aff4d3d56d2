//! Queues, and the jobs that are added to them.

mod adding;
pub mod batches;
pub mod leases;
mod rules;
mod schema;
pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{AddedJobs, DeletedQueue, Queue, Queues};

pub use self::adding::{AddedFile, Item, Items};
pub use self::rules::{Clearable, Rules};
pub use self::schema::{NoItemSchema, item_schema};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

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
    ADD: Items => AddedJobs = "queue add", FleetAddJobs, Post "/queues/{queue}/jobs", adding::add;
}

/// Selects a queue.
#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the queue.
    pub queue: String,
}

async fn list(calls: Calls, _: Nothing) -> Result<Queues, Error> {
    Ok(Queues::from(&calls.fleet(FleetClient::list_queues, v1::ListQueuesRequest::default()).await?))
}

async fn get(calls: Calls, which: Which) -> Result<Queue, Error> {
    let missing = || Error::new(ErrorKind::NotFound, format!("queue `{}` does not exist", which.queue));
    let request = v1::ListQueuesRequest { name: which.queue.clone(), namespaces: Vec::new() };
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
    let is_emptied = |rule| match rule {
        Clearable::Namespaces => change.rules.namespaces.as_ref().is_some_and(Vec::is_empty),
        Clearable::NoRetryStatuses => change.rules.no_retry_statuses.as_ref().is_some_and(Vec::is_empty),
        _ => false,
    };
    let is_cleared = |rule| change.clear.contains(&rule) || is_emptied(rule);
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
