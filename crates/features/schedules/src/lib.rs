//! Schedules: the plans that start jobs at times or for events, with their backfills and the releases that they follow.
//!
//! The leader checks a plan and stores it together with the definition of its jobs. The state machine and the scheduler then
//! start the jobs. Triggers and deployed workflows have their schedules here too.

mod backfill;
mod declared;
mod following;
mod input;
mod needs;
mod plan;
mod preview;
pub mod scope;
mod service;
mod view;
mod waiting_times;

use std::sync::Arc;

use fleet_gateway::Gateway;
use fleet_gateway::remote_site::OtherSites;
use fleet_gateway::route::{at_leader, at_leader_for_client};
use fleet_model::since;
use fleet_node::Node;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_site_access::Site;
use fleet_site_access::forward::NewField;
use fleet_submission::Submissions;

pub use declared::WorkflowSchedule;
pub use preview::hidden_change;
pub use service::no_jobs;

/// What a node must know to create a schedule or a trigger that starts no jobs yet.
pub const CAN_CREATE_PAUSED: &str = "create paused schedules and disabled triggers";

const NEW_FIELDS: &[NewField<v1::PutScheduleRequest>] =
    &[NewField { is_set: |request| request.paused, version: since::WAITING_STARTS, can: CAN_CREATE_PAUSED }];

/// Handles the methods for schedules.
pub struct Schedules {
    site: Site,
    node: Node,
    submissions: Arc<Submissions>,
    others: OtherSites,
}

impl Schedules {
    /// Checks the jobs of schedules through `submissions`. A workflow of one of the `others` gets its schedule there.
    pub fn new(submissions: Arc<Submissions>, others: OtherSites) -> Self {
        Self { site: submissions.site.clone(), node: submissions.node.clone(), submissions, others }
    }
}

/// Serves schedules, and gives them the latest releases of their workflows.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, schedules: Arc<Schedules>) {
    gateway.spawn(Arc::clone(&schedules).follow_releases());
    gateway
        .feature(schedules)
        .add(at_leader_for_client(fleet_rpc::PUT_SCHEDULE, Schedules::put)
            .scope_with(scope::put_schedule)
            .new_fields(NEW_FIELDS))
        .add(at_leader(fleet_rpc::LIST_SCHEDULES, Schedules::list).scope(scope::list_schedules))
        .add(at_leader_for_client(fleet_rpc::CONTROL_SCHEDULE, Schedules::control).scope_with(scope::control_schedule))
        .add(at_leader(fleet_rpc::LIST_TICKS, Schedules::list_ticks).scope(scope::list_ticks));
}
