//! The rules of a queue: one type for input, output and schema, with its defaults and its names in the protocol. Pure.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The rules of a queue, named as in the queue itself. Times are in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema, Serialize)]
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
    /// Statuses of errors that are not retried, such as 422. An empty list means none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_retry_statuses: Option<Vec<u32>>,
    /// Most jobs of the queue that run at the same time.
    pub concurrency: Option<u32>,
    /// The same for jobs of one workflow.
    pub per_workflow: Option<u32>,
    /// Expression of the input that groups the jobs, such as `${ .customer }`.
    pub key: Option<String>,
    /// Most jobs with the same key that run at the same time.
    pub per_key: Option<u32>,
    /// Whether a job counts for the limit per key from its start to its end, also while it waits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_key: Option<bool>,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Vec<String>>,
}

/// The retries of a new queue.
impl Rules {
    pub const RETRIES: u32 = 3;
    pub const RETRY_DELAY_MS: u64 = 60_000;
    pub const RETRY_BACKOFF_PERCENT: u32 = 200;
    pub const RETRY_MAX_DELAY_MS: u64 = 3_600_000;
    pub const RETRY_JITTER_PERCENT: u32 = 10;
    /// The values of `retry_from`, the default first.
    pub const RETRY_STARTS: [&str; 2] = ["failed-task", "beginning"];

    /// The defaults of the rules that are not [`Clearable`].
    pub fn defaults() -> Self {
        Self {
            retry_delay_ms: Some(Self::RETRY_DELAY_MS),
            retry_backoff_percent: Some(Self::RETRY_BACKOFF_PERCENT),
            retry_max_delay_ms: Some(Self::RETRY_MAX_DELAY_MS),
            retry_jitter_percent: Some(Self::RETRY_JITTER_PERCENT),
            retry_from: Some(Self::RETRY_STARTS[0].to_owned()),
            ..Self::default()
        }
    }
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
            hold_key: rules.hold_key,
            rate_count: rules.rate_count,
            rate_per_ms: rules.rate_per_ms,
            aging_ms: rules.aging_ms,
            start_within_ms: rules.ttl_ms,
            run_max_ms: rules.max_run_time_ms,
            lease_ms: rules.lease_ms,
            namespaces: rules.namespaces.unwrap_or_default(),
            no_retry_statuses: rules.no_retry_statuses.unwrap_or_default(),
        }
    }
}

impl From<v1::QueueRules> for Rules {
    fn from(rules: v1::QueueRules) -> Self {
        Self {
            workflow: rules.workflow,
            priority: rules.priority,
            retries: rules.retries,
            retry_delay_ms: rules.retry_delay_ms,
            retry_backoff_percent: rules.retry_backoff_percent,
            retry_max_delay_ms: rules.retry_delay_max_ms,
            retry_jitter_percent: rules.retry_jitter_percent,
            retry_from: rules.retry_from,
            concurrency: rules.running_max,
            per_workflow: rules.per_workflow_max,
            key: rules.key,
            per_key: rules.per_key_max,
            hold_key: rules.hold_key,
            rate_count: rules.rate_count,
            rate_per_ms: rules.rate_per_ms,
            aging_ms: rules.aging_ms,
            ttl_ms: rules.start_within_ms,
            max_run_time_ms: rules.run_max_ms,
            lease_ms: rules.lease_ms,
            namespaces: Some(rules.namespaces).filter(|namespaces| !namespaces.is_empty()),
            no_retry_statuses: Some(rules.no_retry_statuses).filter(|statuses| !statuses.is_empty()),
        }
    }
}

/// A rule that can be removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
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
    NoRetryStatuses,
}

impl Clearable {
    /// Each rule with its name in `fleetctl queue set --clear` and in the protocol.
    pub const ALL: [(Self, &str, &str); 14] = [
        (Self::Workflow, "workflow", "workflow"),
        (Self::Retries, "retries", "retries"),
        (Self::Concurrency, "concurrency", "running_max"),
        (Self::PerWorkflow, "per-workflow", "per_workflow_max"),
        (Self::Key, "key", "key"),
        (Self::PerKey, "per-key", "per_key_max"),
        (Self::Rate, "rate", "rate_count"),
        (Self::Priority, "priority", "priority"),
        (Self::AgingMs, "aging", "aging_ms"),
        (Self::TtlMs, "ttl", "start_within_ms"),
        (Self::MaxRunTimeMs, "max-run-time", "run_max_ms"),
        (Self::LeaseMs, "lease", "lease_ms"),
        (Self::Namespaces, "namespaces", "namespaces"),
        (Self::NoRetryStatuses, "no-retry-statuses", "no_retry_statuses"),
    ];
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_clearable_rule_has_its_names() {
        let names = crate::schema::<Clearable>()["enum"].take();
        let rules: Vec<Clearable> = serde_json::from_value(names).unwrap();
        for rule in rules {
            assert_eq!(Clearable::ALL.iter().filter(|(other, ..)| *other == rule).count(), 1, "{rule:?}");
        }
    }
}
