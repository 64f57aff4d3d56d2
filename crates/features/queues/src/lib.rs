//! Queues: their rules, the items that clients add to them, the batches of files, and workers outside the fleet.
//!
//! An item is an ordinary job with the *terms* of its queue, such as its reference and its retries. The state machine and the
//! scheduler enforce the rules. This crate checks requests, and turns them into commands.

mod adding;
mod batches;
mod corrections;
mod feeding;
mod leases;
mod managing;
mod opening;
mod preview;
mod rows;
mod rules;
pub mod scope;
mod teams;

use std::sync::Arc;

use fleet_gateway::route::{Reply, at_leader, with_request};
use fleet_gateway::scope::or_default;
use fleet_gateway::{ActingClient, Gateway};
use fleet_jobs::Jobs;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_node::Node;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::status_of;
use fleet_retries::Retries;
use fleet_site_access::Site;
use fleet_site_access::forward::answer;
use fleet_submission::Submissions;
use fleet_trust::audit::about;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Status};

pub use preview::preview;

/// Handles the methods for queues.
pub struct Queues {
    site: Site,
    node: Node,
    jobs: Jobs,
    submissions: Arc<Submissions>,
    retries: Retries,
}

impl Queues {
    /// Creates jobs through `submissions`, and continues those of corrected items through `retries`.
    pub fn new(submissions: Arc<Submissions>, jobs: Jobs, retries: Retries) -> Self {
        Self { site: submissions.site.clone(), node: submissions.node.clone(), jobs, submissions, retries }
    }
}

/// Serves queues, their batches and their workers.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, queues: Queues) {
    gateway
        .feature(Arc::new(queues))
        .add(at_leader(fleet_rpc::PUT_QUEUE, Queues::put).scope(scope::put_queue))
        .add(at_leader(fleet_rpc::LIST_QUEUES, Queues::list).scope(scope::list_queues))
        .add(at_leader(fleet_rpc::CONTROL_QUEUE, Queues::control).scope(scope::control_queue))
        .add(with_request(fleet_rpc::ADD_JOBS, add_jobs).scope_with(scope::items::add_jobs))
        .add(with_request(fleet_rpc::CORRECT_ROWS, correct_rows).scope_with(scope::items::add_jobs))
        .add(at_leader(fleet_rpc::GET_ITEM_SCHEMA, Queues::item_schema).scope(scope::items::item_schema))
        .add(at_leader(fleet_rpc::LIST_BATCHES, Queues::list_batches).scope(scope::items::list_batches))
        .add(at_leader(fleet_rpc::LIST_ROWS, Queues::list_rows).scope(scope::items::list_rows))
        .add(at_leader(fleet_rpc::CLAIM_JOB, Queues::claim).scope(scope::items::claim_job))
        .add(at_leader(fleet_rpc::CONTROL_LEASE, Queues::control_lease)
            .scope_of_object(|request| &mut request.job, fleet_jobs::scope::job));
}

async fn add_jobs(queues: &Queues, mut request: Request<v1::AddJobsRequest>) -> Reply<v1::AddJobsResponse> {
    let client = accept_client(queues, &mut request).await?;
    let queue = or_default(&request.get_ref().queue, DEFAULT_QUEUE).to_owned();

    let add = |request| Box::pin(queues.add_jobs(&client, request));
    let added = answer(&queues.site, request, add, fleet_rpc::ADD_JOBS).await?;

    let is_new = |job: &&v1::AddedJob| job.error.is_empty() && !job.existing;
    Ok(about(added, |added| format!("queue {queue}, items: {}", added.jobs.iter().filter(is_new).count())))
}

async fn correct_rows(queues: &Queues, mut request: Request<v1::AddJobsRequest>) -> Reply<v1::AddJobsResponse> {
    let client = accept_client(queues, &mut request).await?;
    let v1::AddJobsRequest { queue, items, .. } = request.get_ref();
    let object = format!("queue {}, rows: {}", or_default(queue, DEFAULT_QUEUE), items.len());

    let correct = |request| Box::pin(queues.correct_rows(&client, request));
    Ok(about(answer(&queues.site, request, correct, fleet_rpc::CORRECT_ROWS).await?, |_| object))
}

/// The client of `request`, if it may add items of the workflow that it names. Only the called node knows its role.
async fn accept_client(queues: &Queues, request: &mut Request<v1::AddJobsRequest>) -> Result<ActingClient, Status> {
    let caller = PeerIdentity::of_request(request.extensions());
    Box::pin(queues.accept_items(request.get_ref(), &caller)).await.map_err(|error| status_of(&error))?;
    Ok(ActingClient::of(request))
}
