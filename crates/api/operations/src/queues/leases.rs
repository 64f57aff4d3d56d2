//! Leases of workers outside the fleet.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{Claim, Lease};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

operations! {
    /// Claim a queued job with the tag `external`
    CLAIM: Worker => Claim = "lease claim", FleetClaimJob, Post "/leases", claim, without_command;
    /// Extend the lease of a claimed job
    EXTEND: Extension => Lease = "lease extend", FleetControlLease, Post "/leases/{job}/extend", extend, without_command;
    /// Complete a claimed job
    COMPLETE: Success => Lease = "lease complete", FleetControlLease, Post "/leases/{job}/complete", complete, without_command;
    /// End the attempt of a claimed job with an error
    FAIL: Failure => Lease = "lease fail", FleetControlLease, Post "/leases/{job}/fail", fail, without_command;
    /// Return a claimed job to its queue
    RELEASE: Held => Lease = "lease release", FleetControlLease, Post "/leases/{job}/release", release, without_command;
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Worker {
    /// Name of the worker, for people.
    pub worker: String,
    /// Only a job of this queue.
    #[serde(default)]
    pub queue: Text,
    /// Only a job in one of these namespaces.
    #[serde(default)]
    pub namespaces: Vec<String>,
    /// Tags of the worker. It must have all tags of the job except `external`.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Length of the lease, milliseconds, from a second to an hour. The default is five minutes.
    pub lease_ms: Option<u64>,
}

async fn claim(calls: Calls, worker: Worker) -> Result<Claim, Error> {
    let Worker { worker, queue: Text(queue), namespaces, tags, lease_ms } = worker;
    let request = v1::ClaimJobRequest { worker, queue, namespaces, tags, lease_ms };
    Ok(Claim::from(&calls.fleet_once(FleetClient::claim_job, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Held {
    /// Id of the job.
    pub job: String,
    /// `fence` of the lease.
    pub fence: Text,
}

impl Held {
    fn request(self, action: v1::LeaseAction) -> v1::ControlLeaseRequest {
        v1::ControlLeaseRequest { job: self.job, fence: self.fence.0, action: action.into(), ..Default::default() }
    }
}

async fn control(calls: Calls, request: v1::ControlLeaseRequest) -> Result<Lease, Error> {
    Ok(Lease::from(&calls.fleet(FleetClient::control_lease, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Extension {
    #[serde(flatten)]
    pub held: Held,
    /// The time from now, milliseconds, from a second to an hour. The default is five minutes.
    pub lease_ms: Option<u64>,
    /// The progress. Its first 100 characters appear in the reason of the job.
    #[serde(default)]
    pub progress: String,
}

async fn extend(calls: Calls, Extension { held, lease_ms, progress }: Extension) -> Result<Lease, Error> {
    control(calls, v1::ControlLeaseRequest { lease_ms, note: progress, ..held.request(v1::LeaseAction::Extend) }).await
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Success {
    #[serde(flatten)]
    pub held: Held,
    /// Output of the job. The default is `{}`.
    pub output: Option<Value>,
}

async fn complete(calls: Calls, Success { held, output }: Success) -> Result<Lease, Error> {
    let output = output.map(|output| output.to_string().into_bytes()).unwrap_or_default();
    control(calls, v1::ControlLeaseRequest { output, ..held.request(v1::LeaseAction::Complete) }).await
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Failure {
    #[serde(flatten)]
    pub held: Held,
    /// The error message.
    pub error: String,
}

async fn fail(calls: Calls, Failure { held, error }: Failure) -> Result<Lease, Error> {
    control(calls, v1::ControlLeaseRequest { note: error, ..held.request(v1::LeaseAction::Fail) }).await
}

async fn release(calls: Calls, held: Held) -> Result<Lease, Error> {
    control(calls, held.request(v1::LeaseAction::Release)).await
}
