//! The methods for triggers.

use std::sync::Arc;

use fleet_core::Error;
use fleet_gateway::Gateway;
use fleet_gateway::route::{at_leader, at_leader_for_client};
use fleet_gateway::scope::{Answer, ScopedCall};
use fleet_http_server::Base;
use fleet_model::since;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::status_of;
use fleet_schedules::{CAN_CREATE_PAUSED, Schedules};
use fleet_site_access::Site;
use fleet_site_access::forward::NewField;
use fleet_submission::Submissions;
use fleet_submission::scope::check_file;
use fleet_trust::access;
use fleet_trust::access::Protocol;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Status};

use crate::Hooks;

const NEW_FIELDS: &[NewField<v1::PutTriggerRequest>] = &[NewField {
    is_set: |request| request.disabled || request.schedule_paused,
    version: since::WAITING_STARTS,
    can: CAN_CREATE_PAUSED,
}];

/// Handles the methods for triggers.
pub struct Triggers {
    /// The site that has them.
    pub site: Site,
    /// Checks their workflows.
    pub submissions: Arc<Submissions>,
    /// Has the schedules that start their jobs.
    pub schedules: Arc<Schedules>,
    /// Stores their events.
    pub hooks: Hooks,
    /// The address under which other machines reach the site, if the settings name one.
    pub public_url: Option<Base>,
}

/// Serves triggers, and runs the sources of those that poll.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, triggers: Arc<Triggers>) {
    gateway.spawn(crate::polling::run(triggers.hooks.clone()));
    gateway
        .feature(triggers)
        .add(at_leader_for_client(fleet_rpc::PUT_TRIGGER, Triggers::put)
            .scope_with(check_put)
            .also_without_scope(|caller| matches!(caller, PeerIdentity::Key(_) | PeerIdentity::Job(_)))
            .new_fields(NEW_FIELDS))
        .add(at_leader(fleet_rpc::LIST_TRIGGERS, Triggers::list))
        .add(at_leader_for_client(fleet_rpc::CONTROL_TRIGGER, Triggers::control))
        .add(at_leader(fleet_rpc::FIRE_TRIGGER, fire).before(check_reporter));
}

/// The settings of a trigger's schedule need the same action as those of any other schedule.
async fn check_put(triggers: &Triggers, call: &ScopedCall, request: v1::PutTriggerRequest) -> Answer {
    if request.schedule.is_some() {
        access::check(Protocol::Client, Method::FleetPutSchedule.path(), &call.caller())?;
    }
    if !call.scope.is_unlimited() {
        check_file(&triggers.submissions, call, &request.workflow).await?;
    }
    Ok(call.pass_unchanged().await)
}

/// Only a node that has checked the secret of a webhook waits for its job, and knows its deliveries. Only a node reads mail.
fn check_reporter(request: &mut Request<v1::FireTriggerRequest>) -> Result<(), Status> {
    let report = request.get_ref();
    let needs_node = !report.job_id.is_empty() || !report.deliveries.is_empty() || report.cursor.is_some();
    if needs_node {
        PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
    }
    Ok(())
}

async fn fire(triggers: &Triggers, request: v1::FireTriggerRequest) -> Result<v1::FireTriggerResponse, Error> {
    triggers.hooks.clone().fire_here(request).await
}
