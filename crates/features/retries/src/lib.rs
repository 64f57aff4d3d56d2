//! Retries of ended jobs, and changes of many jobs at once.
//!
//! # The problem
//!
//! An operator retries a failed job. That creates a new job, which must not do any work twice. The interpreter knows which steps of
//! one journal are finished (`fleet_workflow::machine::kept`). But other jobs and people may have done the work too: a child job, an
//! earlier retry, a parent that runs again, or an operator who has paid by hand. This crate gathers those facts. It then creates the
//! new job, or refuses and lists what the operator must decide.
//!
//! # Terms
//!
//! - An *order* is what the operator asks for: a start, corrections of the workflow or the input, and answers.
//! - The *start* is the beginning, the failed task, or a named task. Only a start at the failed task *continues* the job, which keeps
//!   all finished work. A start at a named task keeps the work before it. A start from the beginning keeps nothing, so an order that
//!   also answers `keep` is invalid.
//! - A *choice* is a question with an id. The answer `keep` counts the work as done, and `again` lets it run. An order that gives
//!   both answers for one id is invalid.
//! - The *plan* lists the kept steps, the steps that run, and the open choices. A *preview* returns it, and creates nothing.
//! - The *latest run* of a job is its last retry, or else the job itself. A further retry continues that run. If it has completed, or
//!   is a retry that still runs, there is nothing to continue, so `--again` starts from the beginning.
//! - A *draft* is the new job's journal before that job exists. It may not fit into one log entry, so it is written in parts.
//!
//! | choice | is open if |
//! |---|---|
//! | `job:again`, which is `--again` | the job has completed, has lost its file, or was retried before, however that retry has ended |
//! | `job:resolved` | an operator has resolved or discarded the latest run |
//! | `job:repeated` | the job is a child, and another attempt or a retry of its parent repeats its work |
//! | `job:cancelled` | somebody has cancelled the job or a child, which then failed in its cleanup |
//! | `other-jobs:compensation` | a saga in a child job or in a later retry may be half undone |
//! | a task's name, such as `pay` or `order/pay` | the interpreter asks about that task of the job, or of the child job of `order` |
//!
//! # A worked case
//!
//! Job A has the tasks `reserve` and `order`. The latter starts the child job C, with the tasks `pay` and `ship`. `ship` fails, and so
//! do C and A. The operator continues A.
//!
//! 1. A has no retry, and nobody has resolved it, so none of the `job` choices is open.
//! 2. `planning` replays A. It keeps `reserve`, and finds that C is unfinished. So it replays C too, and keeps `order > pay`.
//! 3. `drafts` writes one journal for the new job B and one for its child. A last command creates B, and notes at A that B retries it.
//! 4. B runs only `ship`. A second retry of A is now refused without `--again`, and names B.
//!
//! If the operator had first retried C to its completion, B would take C's output instead, and start no child job.
//!
//! # Invariants
//!
//! - A plan with a refusal or an open choice creates no job.
//! - The client chooses the id of the new job. So a repeated call finds that job, and creates no second one. Calls with the same id
//!   take turns.
//! - A job that has not ended cannot be retried, and `--again` does not change that. The exception is a correction of a job that
//!   waits for its next attempt.
//! - A retry of many jobs leaves out each job whose approval a person has denied. A retry of that job alone asks again.
//! - A job that has continued as new is retried only through its latest successor.

mod again;
mod bulk;
mod cancellations;
mod correction;
mod drafts;
mod order;
mod planning;
mod repeats;
mod resolutions;
mod retrying;
mod sagas;
mod scope;

use std::sync::Arc;

use fleet_core::Error;
use fleet_gateway::route::at_leader_for_client;
use fleet_gateway::{ActingClient, Gateway};
use fleet_jobs::{JobService, Jobs};
use fleet_node::Node;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_site_access::Site;
use fleet_submission::Submissions;
use tonic::Request;

use crate::bulk::Purpose;

pub use order::RetryOrder;
pub use retrying::Retried;

/// Handles retries and changes of many jobs. A cheap handle.
#[derive(Clone)]
pub struct Retries {
    site: Site,
    node: Node,
    jobs: Jobs,
    submissions: Arc<Submissions>,
    job_service: Arc<JobService>,
}

impl Retries {
    /// Creates new jobs through `submissions`, and reads and controls existing ones through `job_service`.
    pub fn new(submissions: Arc<Submissions>, job_service: Arc<JobService>) -> Self {
        let Submissions { site, node, .. } = &*submissions;
        Self { site: site.clone(), node: node.clone(), jobs: job_service.jobs.clone(), submissions, job_service }
    }
}

/// Serves retries and changes of many jobs.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, retries: Retries) {
    let describe = |request: &Request<v1::ChangeJobsRequest>| {
        let order = bulk::described(request.get_ref());
        move |result: &v1::ChangeJobsResponse| format!("{} changed: {order}", result.changed)
    };

    gateway
        .feature(Arc::new(retries))
        .add(at_leader_for_client(fleet_rpc::RETRY_JOB, Retries::retry_one).scope_with(scope::retry))
        .add(at_leader_for_client(fleet_rpc::CHANGE_JOBS, change).scope_with(scope::change_jobs).audited_with(describe))
        .add(at_leader_for_client(fleet_rpc::CORRECT_JOBS, correct).scope_with(scope::change_jobs).audited_with(describe))
        .add(at_leader_for_client(fleet_rpc::PREVIEW_RETRIES, preview).scope_with(scope::change_jobs));
}

type Changed = Result<v1::ChangeJobsResponse, Error>;

async fn change(retries: &Retries, client: &ActingClient, request: v1::ChangeJobsRequest) -> Changed {
    retries.change_jobs(client, request, Purpose::Change).await
}

async fn correct(retries: &Retries, client: &ActingClient, request: v1::ChangeJobsRequest) -> Changed {
    retries.change_jobs(client, request, Purpose::Correct).await
}

async fn preview(retries: &Retries, client: &ActingClient, request: v1::ChangeJobsRequest) -> Changed {
    retries.change_jobs(client, request, Purpose::Preview).await
}
