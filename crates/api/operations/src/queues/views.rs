//! Queues, and the jobs that were added to them.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::{all, counts, text, time};
use crate::queues::{Rules, ignored_by_schedules};
use crate::retries::views::RetryChoice;

/// A queue.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Queue>)]
pub struct Queue {
    pub name: String,
    pub site: String,
    pub paused: bool,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
    /// When the oldest waiting job was submitted.
    pub oldest_at: Option<String>,
    pub rules: Rules,
    pub jobs: BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shared_counts: Vec<String>,
    /// After a change: the rules that do not apply to some of its jobs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub notes: Vec<String>,
}

impl From<&v1::Queue> for Queue {
    fn from(queue: &v1::Queue) -> Self {
        let rules = queue.rules.as_ref().filter(|_| queue.has_schedules);
        Self {
            notes: rules.map(|rules| ignored_by_schedules(&queue.name, rules)).unwrap_or_default(),
            name: queue.name.clone(),
            site: queue.site.clone(),
            paused: queue.paused,
            created_at: time(queue.created_ms),
            changed_at: time(queue.changed_ms),
            oldest_at: time(queue.oldest_ms),
            rules: queue.rules.clone().unwrap_or_default().into(),
            jobs: counts(&queue.jobs),
            shared_counts: queue.shared_counts.clone(),
        }
    }
}

impl Queue {
    /// Tells a team which counts are not its own.
    pub fn counts_note(&self) -> Option<String> {
        let states = self.shared_counts.join(", ");
        (!states.is_empty()).then(|| format!("These counts of queue {} include all teams: {states}.", self.name))
    }
}

/// The queues of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListQueuesResponse>)]
pub struct Queues {
    pub queues: Vec<Queue>,
}

impl From<&v1::ListQueuesResponse> for Queues {
    fn from(response: &v1::ListQueuesResponse) -> Self {
        Self { queues: all(&response.queues) }
    }
}

/// A queue that was deleted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct DeletedQueue {
    /// Name of the queue.
    pub queue: String,
}

impl From<&v1::Queue> for DeletedQueue {
    fn from(queue: &v1::Queue) -> Self {
        Self { queue: queue.name.clone() }
    }
}

/// The results of adding items to a queue.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct AddedJobs {
    /// Name of the queue.
    pub queue: String,
    /// Number of new jobs.
    pub added: usize,
    /// Number of items whose reference an earlier job has.
    pub existing: usize,
    /// Number of refused items.
    pub refused: usize,
    /// The result of each item.
    pub jobs: Vec<AddedJob>,
    /// The batch, if the items come from a file.
    #[serde(rename = "batchId", skip_serializing_if = "Option::is_none")]
    pub batch_id: Option<String>,
    /// Why the items of a file have no batch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The result of adding one item.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::AddedJob>)]
pub struct AddedJob {
    /// Line or position of the item in the data, from 1.
    pub line: u64,
    pub job_id: Option<String>,
    pub existing: bool,
    /// Whether the existing job has other data than the item.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub differs: bool,
    /// Whether the existing job has failed, and nobody has decided about it yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub failed: bool,
    pub error: Option<String>,
    /// The choices that `error` names.
    #[serde(skip)]
    pub choices: Vec<RetryChoice>,
}

impl AddedJobs {
    /// Counts the results for `queue`.
    pub fn new(queue: &str, jobs: Vec<AddedJob>) -> Self {
        let count = |is_counted: fn(&AddedJob) -> bool| jobs.iter().filter(|job| is_counted(job)).count();
        Self {
            queue: queue.to_owned(),
            added: count(|job| job.error.is_none() && !job.existing),
            existing: count(|job| job.existing),
            refused: count(|job| job.error.is_some()),
            jobs,
            batch_id: None,
            warning: None,
        }
    }
}

impl AddedJob {
    pub(crate) fn new(line: u64, added: &v1::AddedJob) -> Self {
        let v1::AddedJob { existing, differs, failed, .. } = *added;
        let choices = added.choices.iter().map(RetryChoice::from).collect();
        Self { line, job_id: job_id(&added.job_id), existing, differs, failed, error: text(&added.error), choices }
    }

    /// Why the item needs attention: it was refused, or its data is not that of the job with its reference.
    pub fn problem(&self) -> Option<String> {
        let job = self.job_id.as_deref().unwrap_or_default();
        let which = if self.failed { "the failed job" } else { "job" };
        let remedy = if self.failed { "" } else { "; if it waits for a retry, `fleetctl job retry` corrects it" };
        self.error.clone().or_else(|| self.differs.then(|| format!("not added: {which} {job} has other data{remedy}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(view: &impl Serialize) -> String {
        serde_json::to_string(view).expect("it is JSON")
    }

    fn queue() -> v1::Queue {
        v1::Queue {
            has_schedules: false,
            shared_counts: Vec::new(),
            name: "orders".to_owned(),
            rules: Some(v1::QueueRules {
                workflow: Some("shop/import".to_owned()),
                priority: Some(15),
                retries: Some(3),
                retry_delay_ms: Some(60_000),
                retry_backoff_percent: Some(200),
                retry_delay_max_ms: Some(3_600_000),
                retry_jitter_percent: Some(10),
                retry_from: Some("failed-task".to_owned()),
                running_max: Some(5),
                per_workflow_max: Some(4),
                key: Some("${ .customer }".to_owned()),
                per_key_max: Some(1),
                rate_count: Some(100),
                rate_per_ms: Some(60_001),
                aging_ms: Some(600_000),
                start_within_ms: Some(3_600_001),
                run_max_ms: Some(1_800_000),
                lease_ms: Some(300_000),
                namespaces: Vec::new(),
                hold_key: None,
                no_retry_statuses: Vec::new(),
            }),
            paused: true,
            created_ms: 1_000,
            changed_ms: 2_000,
            jobs: [("running".to_owned(), 2), ("queued".to_owned(), 7)].into(),
            oldest_ms: 3_000,
            site: "plant-07".to_owned(),
            teams: None,
        }
    }

    #[test]
    fn queues_have_all_their_keys() {
        let full = r#"{"name":"orders","site":"plant-07","paused":true,"createdAt":"1970-01-01T00:00:01.000Z","changedAt":"1970-01-01T00:00:02.000Z","oldestAt":"1970-01-01T00:00:03.000Z","rules":{"workflow":"shop/import","priority":15,"retries":3,"retryDelayMs":60000,"retryBackoffPercent":200,"retryMaxDelayMs":3600000,"retryJitterPercent":10,"retryFrom":"failed-task","concurrency":5,"perWorkflow":4,"key":"${ .customer }","perKey":1,"rateCount":100,"ratePerMs":60001,"agingMs":600000,"ttlMs":3600001,"maxRunTimeMs":1800000,"leaseMs":300000},"jobs":{"queued":7,"running":2}}"#;
        let empty = r#"{"name":"","site":"","paused":false,"createdAt":null,"changedAt":null,"oldestAt":null,"rules":{"workflow":null,"priority":null,"retries":null,"retryDelayMs":null,"retryBackoffPercent":null,"retryMaxDelayMs":null,"retryJitterPercent":null,"retryFrom":null,"concurrency":null,"perWorkflow":null,"key":null,"perKey":null,"rateCount":null,"ratePerMs":null,"agingMs":null,"ttlMs":null,"maxRunTimeMs":null,"leaseMs":null},"jobs":{}}"#;
        let response = v1::ListQueuesResponse { queues: vec![queue(), v1::Queue::default()], namespaces: Vec::new() };
        assert_eq!(json(&Queue::from(&queue())), full);
        assert_eq!(json(&Queues::from(&response)), format!(r#"{{"queues":[{full},{empty}]}}"#));
        assert_eq!(json(&DeletedQueue::from(&queue())), r#"{"queue":"orders"}"#);
    }

    #[test]
    fn results_name_the_line_of_each_item() {
        let added = |existing| v1::AddedJob { job_id: vec![1; 16], existing, ..v1::AddedJob::default() };
        let refused = v1::AddedJob { error: "not JSON".to_owned(), ..v1::AddedJob::default() };
        let results =
            [(1, added(false)), (2, refused), (4, added(true))].map(|(line, added)| AddedJob::new(line, &added));
        let expected = r#"{"queue":"orders","added":1,"existing":1,"refused":1,"jobs":[{"line":1,"jobId":"01010101-0101-0101-0101-010101010101","existing":false,"error":null},{"line":2,"jobId":null,"existing":false,"error":"not JSON"},{"line":4,"jobId":"01010101-0101-0101-0101-010101010101","existing":true,"error":null}]}"#;
        assert_eq!(json(&AddedJobs::new("orders", results.into())), expected);
        let empty = r#"{"queue":"","added":0,"existing":0,"refused":0,"jobs":[]}"#;
        assert_eq!(json(&AddedJobs::new("", Vec::new())), empty);
    }
}
