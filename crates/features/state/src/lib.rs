//! The state between jobs: a small table of keys for each namespace. The leader serves all requests.
//!
//! The state machine decides about versions, sums and limits, so changes need no lock here.

mod changing;
mod functions;
mod gauges;
mod names;
mod reading;
mod variables;

use std::sync::Arc;

use fleet_gateway::Gateway;
use fleet_gateway::route::at_leader;
use fleet_gateway::scope::{Answer, ScopedCall};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::state_rpc;
use fleet_site_access::Site;
use fleet_trust::caller::PeerIdentity;
use fleet_workflow::dsl::call::state::StateFunction;
use tonic::Request;

/// Handles the methods for the state and for variables.
pub struct StateService {
    /// The site that stores the values.
    pub site: Site,
    /// New values are refused while the disk has less free space, bytes.
    pub reserve_bytes: u64,
}

/// Serves the state and the variables to clients and jobs.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, service: StateService) {
    gateway.spawn(gauges::update_gauges(service.site.clone()));
    gateway
        .feature(Arc::new(service))
        .add(at_leader(state_rpc::LIST_STATE, async |service: &StateService, asked| reading::list(&service.site, asked).await)
            .within_namespaces(|request| &mut request.namespaces))
        .add(at_leader(state_rpc::CHANGE_STATE, StateService::change)
            .for_trusted_sites("state")
            .scope(check_change)
            .audited_with(|request| {
                let object = audited_change(request);
                |_| object
            }))
        .add(at_leader(state_rpc::LIST_VARIABLES, StateService::variables)
            .within_namespaces(|request| &mut request.namespaces))
        .add(at_leader(state_rpc::PUT_VARIABLE, StateService::store_variable)
            .for_trusted_sites("variables")
            .scope(check_variable)
            .audited_with(|request| {
                let verb = if request.get_ref().value.is_some() { "set" } else { "delete" };
                move |variable: &v1::Variable| format!("{verb} {}/{}", variable.namespace, variable.name)
            }))
        .function(|name| StateFunction::named(name).is_some(), functions::run, functions::wording);
}

async fn check_change(call: &ScopedCall, request: v1::ChangeStateRequest) -> Answer {
    call.require_whole_namespace(&request.namespace)?;
    Ok(call.pass_unchanged().await)
}

async fn check_variable(call: &ScopedCall, request: v1::PutVariableRequest) -> Answer {
    call.require_whole_namespace(&request.namespace)?;
    Ok(call.pass_unchanged().await)
}

/// The journal of a job has its keys. Without them, the audit log can count its changes in one entry.
fn audited_change(request: &Request<v1::ChangeStateRequest>) -> String {
    let v1::ChangeStateRequest { namespace, key, operation, .. } = request.get_ref();
    match request.extensions().get() {
        Some(PeerIdentity::Job(_)) => namespace.clone(),
        _ => format!("{operation} {namespace}/{key}"),
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::JobId;
    use fleet_protocol::roles::Rights;
    use fleet_trust::principal::{ActingJob, Principal};

    use super::*;

    #[test]
    fn audit_log_names_the_key_only_for_clients() {
        let mut request = Request::new(v1::ChangeStateRequest {
            namespace: "shop".to_owned(),
            key: "count".to_owned(),
            operation: "add".to_owned(),
            ..Default::default()
        });
        assert_eq!(audited_change(&request), "add shop/count");

        let job = ActingJob { job: JobId::generate(), rights: Rights::default(), principal: Principal::Development };
        request.extensions_mut().insert(PeerIdentity::Job(Arc::new(job)));
        assert_eq!(audited_change(&request), "shop");
    }
}
