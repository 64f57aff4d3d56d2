//! Leases of workers outside the fleet.

use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::jobs::states::JobState;
use crate::output::descriptions::described_by;
use crate::output::{document, time};

/// The right of a worker to end a job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Lease>)]
pub struct Lease {
    pub job_id: Option<String>,
    pub fence: String,
    pub expires_at: Option<String>,
    pub state: JobState,
    pub attempt: u32,
}

impl From<&v1::Lease> for Lease {
    fn from(lease: &v1::Lease) -> Self {
        Self {
            job_id: job_id(&lease.job_id),
            fence: lease.fence.clone(),
            expires_at: time(lease.expires_ms),
            state: lease.state.as_str().into(),
            attempt: lease.attempt,
        }
    }
}

/// A claimed job. All members are `null` if no job waits.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ClaimJobResponse>)]
pub struct Claim {
    pub lease: Option<Lease>,
    pub input: Value,
    pub definition: Value,
}

impl From<&v1::ClaimJobResponse> for Claim {
    fn from(claim: &v1::ClaimJobResponse) -> Self {
        let lease = claim.lease.as_ref().map(Lease::from);
        Self { lease, input: document(&claim.input), definition: document(&claim.definition) }
    }
}
