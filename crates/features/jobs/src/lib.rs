//! Jobs for clients: submitting, reading, watching and controlling them, with their files and their output.
//!
//! The scheduler and the robots in `fleet-node` run jobs. This crate reads what they have written to the state, and passes on
//! what clients ask. A job that has gone to another site is shown with its last reported state.

mod contents;
mod deletion;
mod files;
mod functions;
mod journal_parts;
mod moving;
mod outbox;
mod output;
mod peers;
mod queue_reasons;
mod reading;
mod requests;
mod retried;
pub mod scope;
mod service;
mod tasks;
pub mod team_counts;
mod test_runs;
mod waiting;
mod watch;

use std::sync::Arc;

use fleet_core::upload::READ_FUNCTION;
use fleet_gateway::Gateway;
use fleet_gateway::remote_site::OtherSites;
use fleet_gateway::route::{at_called_node, at_leader, at_leader_for_client, with_request};
use fleet_gateway::scope::or_default;
use fleet_job_runtime::{InterpreterPort, JobFiles, JobLogs};
use fleet_membership::Membership;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::since;
use fleet_node::Node;
use fleet_node::ports::Sites;
use fleet_protocol::pb::peer::peer_rpc;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::{fleet_rpc, outbox_rpc};
use fleet_site_access::Site;
use fleet_site_access::forward::NewField;
use fleet_submission::Submissions;
use fleet_trust::api_key::KeyVerifier;

use crate::files::LocalFiles;
use crate::output::ProcessOutput;
use crate::scope::robots::reads_only_own_jobs;

pub use deletion::free_deleted_jobs;
pub use files::{Files, ReplicatedUploads, VoterReplicas, delete_old_files, hand_over, hand_over_while_drained};
pub use output::copy_output;
pub use reading::{Jobs, Rows, terms_again};
pub use retried::retries_of;
pub use tasks::with_big_stack;

/// Longest note that a person or a worker can attach to a job, bytes.
pub const NOTE_BYTES_MAX: usize = 4 * 1024;

const CANCELLED_TREES: NewField<v1::ControlJobRequest> = NewField {
    is_set: |request| matches!(request.action(), v1::JobAction::CancelTree | v1::JobAction::ForceCancelTree),
    version: since::JOB_TREES,
    can: "cancel trees of jobs",
};
const RESENT_JOBS: NewField<v1::RecallRequest> =
    NewField { is_set: |request| request.resend, version: since::PAUSED_RECALLS, can: "send recalled jobs again" };

/// What a node gives the methods for jobs.
pub struct JobParts {
    /// Checks and creates jobs.
    pub submissions: Arc<Submissions>,
    /// Tells which other nodes can be asked for files and output.
    pub membership: Membership,
    /// Replays journals.
    pub interpreter: InterpreterPort,
    /// The output of processes on this node.
    pub logs: JobLogs,
    /// The files of jobs on this node.
    pub files: JobFiles,
    /// The links to other sites.
    pub other_sites: Arc<dyn Sites>,
    /// Tells whether a key is still valid after a wait.
    pub keys: KeyVerifier,
}

/// Handles the methods for jobs.
pub struct JobService {
    /// Reads jobs from the state.
    pub jobs: Jobs,
    /// The files of jobs, on any node of the site.
    pub files: Files,
    site: Site,
    node: Node,
    submissions: Arc<Submissions>,
    local_files: LocalFiles,
    output: ProcessOutput,
    other_sites: Arc<dyn Sites>,
    others: OtherSites,
    keys: KeyVerifier,
}

impl JobService {
    /// The service of the node with these `parts`.
    pub fn new(parts: JobParts) -> Self {
        let JobParts { submissions, membership, interpreter, logs, files, other_sites, keys } = parts;
        let site = submissions.site.clone();
        let local_files = LocalFiles::new(files);

        Self {
            jobs: Jobs::new(site.clone(), interpreter),
            files: Files::new(site.clone(), membership.clone(), local_files.clone()),
            output: ProcessOutput::new(site.clone(), membership, logs),
            others: OtherSites::new(Arc::clone(&other_sites)),
            node: submissions.node.clone(),
            site,
            submissions,
            local_files,
            other_sites,
            keys,
        }
    }
}

/// Serves jobs, their files and their output.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, service: Arc<JobService>) {
    gateway
        .feature(service)
        .add(with_request(fleet_rpc::SUBMIT, JobService::submit_and_wait)
            .scope_with(scope::submit)
            .audited_with(|request| {
                let object = audited_submission(request.get_ref());
                |_| object
            }))
        .add(with_request(fleet_rpc::GET_JOB, JobService::wait_and_get)
            .scope_with(scope::get_job)
            .also_without_scope(reads_only_own_jobs))
        .add(with_request(fleet_rpc::WATCH_JOB, JobService::watch)
            .scope_with(scope::watch_job)
            .also_without_scope(reads_only_own_jobs)
            .at_called_site())
        .add(at_leader(fleet_rpc::LIST_JOBS, JobService::list).scope(scope::list_jobs))
        .add(at_leader(fleet_rpc::GET_JOURNAL, JobService::journal)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader(fleet_rpc::GET_LIVE_LOGS, JobService::live_logs)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader(fleet_rpc::LIST_JOB_FILES, JobService::list_files)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader(fleet_rpc::GET_JOB_FILE, JobService::read_file)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader_for_client(fleet_rpc::CONTROL_JOB, JobService::control)
            .scope_of_object(|request| &mut request.job, scope::job)
            .new_fields(&[CANCELLED_TREES]))
        .add(at_leader_for_client(fleet_rpc::DELETE_JOB, JobService::delete)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader_for_client(fleet_rpc::SEND_TO_JOB, JobService::send)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader(outbox_rpc::LIST, JobService::list_outbox))
        .add(at_leader(outbox_rpc::ABANDON, JobService::abandon)
            .scope_of_object(|request| &mut request.job, scope::job))
        .add(at_leader(outbox_rpc::RECALL, JobService::recall)
            .scope_of_object(|request| &mut request.job, scope::job)
            .new_fields(&[RESENT_JOBS]))
        .add(at_called_node(peer_rpc::READ_OUTPUT, peers::read_output).for_nodes())
        .add(with_request(peer_rpc::KEEP_OUTPUT, peers::keep_output))
        .add(with_request(peer_rpc::KEEP_FILE, peers::keep_file).for_nodes())
        .add(at_called_node(peer_rpc::FIND_FILES, peers::find_files).for_nodes())
        .add(at_called_node(peer_rpc::READ_FILE, peers::read_file).for_nodes())
        .function(|name| name == READ_FUNCTION, functions::read_upload, functions::wording);
}

/// The queue and the workflow that `request` names, for the audit log.
fn audited_submission(request: &v1::SubmitRequest) -> String {
    let queue = or_default(&request.queue, DEFAULT_QUEUE);
    match request.deployed.as_str() {
        "" => format!("queue {queue}"),
        deployed => format!("queue {queue}, workflow {deployed}"),
    }
}
