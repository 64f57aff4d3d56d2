//! Decides who may start which workflow, and creates the job. Jobs, queues, retries, schedules and triggers all start theirs here.
//!
//! A workflow file is a program that can get secrets, so the main question is who has written it. A deployed workflow has the
//! rights of whoever deployed it, and any other file has those of its sender ([`principals`]). A workflow that calls operations
//! is a playbook, which only operators may start ([`playbooks`]).

pub mod enqueuing;
mod names;
pub mod playbooks;
mod preferences;
pub mod principals;
pub mod scope;
mod submitting;

use std::sync::Arc;

use fleet_core::{Error, JobId, SiteName};
use fleet_gateway::Gateway;
use fleet_gateway::functions::usual_wording;
use fleet_job_runtime::{Intake, Workflows};
use fleet_node::Node;
use fleet_node::catalog::Catalog;
use fleet_protocol::pb::v1;
use fleet_site_access::Site;
use fleet_trust::api_key::KeyVerifier;

pub use names::NamedWorkflow;
pub use preferences::Preferences;

/// Checks and creates the jobs of one site.
pub struct Submissions {
    /// The site's group.
    pub site: Site,
    /// The name of the site.
    pub own_site: SiteName,
    /// The node's actors.
    pub node: Node,
    /// Compiles workflow files.
    pub intake: Intake,
    /// Resolves the names of workflows, and knows who has deployed them.
    pub workflows: Workflows,
    /// This node's copy of the deployed workflows.
    pub catalog: Catalog,
    /// Limits and defaults of requests.
    pub preferences: Preferences,
    /// Free space below which new work is refused, bytes.
    pub reserve_bytes: u64,
}

impl Submissions {
    /// Refuses new work if the disk of this node is almost full.
    pub fn check_reserve(&self) -> Result<(), Error> {
        fleet_site_access::check_reserve(&self.site, self.reserve_bytes)
    }
}

/// The request for a job of `workflow` that is only checked.
pub fn job_request(workflow: Vec<u8>) -> v1::SubmitRequest {
    v1::SubmitRequest { job_id: JobId::generate().as_bytes().to_vec(), workflow, ..v1::SubmitRequest::default() }
}

/// Lets playbooks call operations. `keys` knows the current rights of their principals.
pub fn install(gateway: &mut Gateway, keys: KeyVerifier) {
    gateway.feature(Arc::new(keys)).other_functions(playbooks::run_function, usual_wording);
}
