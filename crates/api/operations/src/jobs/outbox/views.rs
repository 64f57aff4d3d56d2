//! Jobs that move to other sites.

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;

use crate::jobs::states::JobState;
use crate::output::descriptions::described_by;
use crate::output::{all, text, time};

/// A job that was sent, or will be sent, to another site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::OutboxJob>)]
pub struct OutboxJob {
    pub job_id: Option<String>,
    pub workflow: String,
    pub site: String,
    pub state: JobState,
    pub accepted: bool,
    pub generation: u32,
    pub since: Option<String>,
    pub wish: Option<String>,
    pub reason: Option<String>,
}

impl From<&v1::OutboxJob> for OutboxJob {
    fn from(job: &v1::OutboxJob) -> Self {
        Self {
            job_id: job_id(&job.job_id),
            workflow: job.workflow.clone(),
            site: job.site.clone(),
            state: job.state.as_str().into(),
            accepted: job.accepted,
            generation: job.generation,
            since: time(job.since_ms),
            wish: text(&job.wish),
            reason: text(&job.reason),
        }
    }
}

/// A page of the outbox.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListOutboxResponse>)]
pub struct Outbox {
    pub jobs: Vec<OutboxJob>,
    pub waiting: u64,
    /// Where the next page begins; `null` on the last page.
    pub next: Option<String>,
}

impl From<&v1::ListOutboxResponse> for Outbox {
    fn from(response: &v1::ListOutboxResponse) -> Self {
        Self { jobs: all(&response.jobs), waiting: response.waiting, next: job_id(&response.next) }
    }
}

/// A job after its move was recalled or abandoned.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::RecallResponse>)]
pub struct MovedJob {
    pub job_id: Option<String>,
    /// The state of the job. After a recall, it is `transferring` until the other site has replied.
    pub state: JobState,
}

impl From<&v1::RecallResponse> for MovedJob {
    fn from(response: &v1::RecallResponse) -> Self {
        Self { job_id: Some(job_id(&response.job_id).unwrap_or_default()), state: response.state.as_str().into() }
    }
}

impl From<&v1::AbandonResponse> for MovedJob {
    fn from(response: &v1::AbandonResponse) -> Self {
        Self { job_id: job_id(&response.job_id), state: response.state.as_str().into() }
    }
}

/// A site whose jobs were all abandoned.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct AbandonedSite {
    /// Name of the site.
    pub site: String,
    /// Number of abandoned jobs.
    pub jobs: u64,
}
