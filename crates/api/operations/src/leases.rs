//! Leases of workers outside the fleet.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{Claim, Lease};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::calls::Calls;
use crate::input::Text;
use crate::operation::Operation;
use crate::operation::Verb::Post;

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("lease claim", Method::FleetClaimJob, (Post, "/leases"), "Claim a queued job with the tag `external`", claim),
        Operation::new("lease extend", Method::FleetControlLease, (Post, "/leases/{job}/extend"), "Extend the lease of a claimed job", extend),
        Operation::new("lease complete", Method::FleetControlLease, (Post, "/leases/{job}/complete"), "Complete a claimed job", complete),
        Operation::new("lease fail", Method::FleetControlLease, (Post, "/leases/{job}/fail"), "End the attempt of a claimed job with an error", fail),
        Operation::new("lease release", Method::FleetControlLease, (Post, "/leases/{job}/release"), "Return a claimed job to its queue", release),
    ]
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Worker {
    /// Name of the worker, for people.
    worker: String,
    /// Only a job of this queue.
    #[serde(default)]
    queue: Text,
    /// Only a job in one of these namespaces.
    #[serde(default)]
    namespaces: Vec<String>,
    /// Tags of the worker. It must have all tags of the job except `external`.
    #[serde(default)]
    tags: Vec<String>,
    /// Length of the lease, milliseconds, from a second to an hour. The default is five minutes.
    lease_ms: Option<u64>,
}

async fn claim(calls: Calls, worker: Worker) -> Result<Claim, Error> {
    let Worker { worker, queue: Text(queue), namespaces, tags, lease_ms } = worker;
    let request = v1::ClaimJobRequest { worker, queue, namespaces, tags, lease_ms };
    Ok(Claim::from(&calls.fleet_once(FleetClient::claim_job, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Held {
    /// Id of the job.
    job: String,
    /// `fence` of the lease.
    fence: Text,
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
struct Extension {
    #[serde(flatten)]
    held: Held,
    /// The time from now, milliseconds, from a second to an hour. The default is five minutes.
    lease_ms: Option<u64>,
    /// The progress. Its first 100 characters appear in the reason of the job.
    #[serde(default)]
    progress: String,
}

async fn extend(calls: Calls, Extension { held, lease_ms, progress }: Extension) -> Result<Lease, Error> {
    control(calls, v1::ControlLeaseRequest { lease_ms, note: progress, ..held.request(v1::LeaseAction::Extend) }).await
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Success {
    #[serde(flatten)]
    held: Held,
    /// Output of the job. The default is `{}`.
    output: Option<Value>,
}

async fn complete(calls: Calls, Success { held, output }: Success) -> Result<Lease, Error> {
    let output = output.map(|output| output.to_string().into_bytes()).unwrap_or_default();
    control(calls, v1::ControlLeaseRequest { output, ..held.request(v1::LeaseAction::Complete) }).await
}

#[derive(Debug, Deserialize, JsonSchema)]
struct Failure {
    #[serde(flatten)]
    held: Held,
    /// The error message.
    error: String,
}

async fn fail(calls: Calls, Failure { held, error }: Failure) -> Result<Lease, Error> {
    control(calls, v1::ControlLeaseRequest { note: error, ..held.request(v1::LeaseAction::Fail) }).await
}

async fn release(calls: Calls, held: Held) -> Result<Lease, Error> {
    control(calls, held.request(v1::LeaseAction::Release)).await
}
