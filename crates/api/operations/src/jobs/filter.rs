//! Conditions for jobs.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::input::{Moment, Text};

/// Conditions for jobs. A job must match all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Conditions {
    /// Only jobs in these states. `awaiting_approval` matches jobs with an open approval.
    pub state: Vec<String>,
    /// Only jobs of this workflow: `namespace/name` or `namespace/name:version`.
    pub workflow: Text,
    /// Only jobs of this queue.
    pub queue: Text,
    /// Only jobs with this reference.
    pub reference: Text,
    /// Only jobs that need these robot tags.
    pub tag: Vec<String>,
    /// Only jobs submitted at this time or later.
    pub since: Moment,
    /// Only jobs submitted before this time.
    pub until: Moment,
    /// Only jobs that this job started.
    pub parent: Text,
    /// Only jobs whose error or reason contains this text; case does not matter.
    pub error: Text,
    /// Only jobs of this schedule.
    pub schedule: Text,
    /// Omit dead-lettered jobs that were resolved, discarded or retried.
    pub unresolved: bool,
    /// With `unresolved`: keep the discarded jobs that still have their references.
    #[serde(skip)]
    pub with_discarded: bool,
}

impl From<Conditions> for v1::JobFilter {
    fn from(conditions: Conditions) -> Self {
        Self {
            states: conditions.state,
            workflow: conditions.workflow.0,
            queue: conditions.queue.0,
            reference: conditions.reference.0,
            tags: conditions.tag,
            since_ms: conditions.since.ms(),
            until_ms: conditions.until.ms(),
            parent: conditions.parent.0,
            error: conditions.error.0,
            schedule: conditions.schedule.0,
            unresolved: conditions.unresolved,
            with_discarded: conditions.with_discarded,
        }
    }
}
