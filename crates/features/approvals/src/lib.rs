//! Approvals: the questions of waiting jobs that a person grants or denies.
//!
//! The task of a job opens an approval through its journal. This crate lists approvals, and passes decisions to the log.

mod messages;
mod scope;
mod service;

use std::sync::Arc;

use fleet_gateway::Gateway;
use fleet_gateway::functions::usual_wording;
use fleet_gateway::route::{at_leader, with_request};
use fleet_jobs::Jobs;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_site_access::Site;
use fleet_workflow::dsl::call::approval::{ADDRESS_FUNCTION, UNSENT_FUNCTION};

pub use service::item;

/// Handles the methods for approvals.
pub struct Approvals {
    /// The site that has them.
    pub site: Site,
    /// Finds the job that a request names.
    pub jobs: Jobs,
    /// The address of the web UI, for links in messages.
    pub ui_address: Option<String>,
}

/// Serves approvals.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, approvals: Approvals) {
    gateway
        .feature(Arc::new(approvals))
        .add(at_leader(fleet_rpc::LIST_APPROVALS, Approvals::list).scope(scope::list_approvals))
        .add(with_request(fleet_rpc::DECIDE_APPROVAL, Approvals::decide)
            .scope_of_object(|request| &mut request.approval, scope::approval))
        .function(|name| name == ADDRESS_FUNCTION, messages::address, usual_wording)
        .function(|name| name == UNSENT_FUNCTION, messages::warn_unsent, usual_wording);
}
