//! The state between jobs: a small table of keys for each namespace. The leader serves all requests.
//!
//! The state machine decides about versions, sums and limits, so changes need no lock here.

mod changing;
mod gauges;
mod names;
mod reading;
mod variables;

use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::state_client::StateClient;
use fleet_protocol::pb::v1::state_server::State;
use fleet_protocol::status::status_of;
use fleet_replication::command::TIME_VERSION;
use fleet_site_access::forward::{answer, trusted_sender};
use fleet_site_access::{Site, check_gate};
use fleet_trust::audit::about;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

pub use gauges::update_gauges;

/// The gRPC service. A cheap handle.
#[derive(Clone)]
pub struct StateService {
    /// The site that stores the values.
    pub site: Site,
    /// New values are refused while the disk has less free space, bytes.
    pub reserve_bytes: u64,
}

impl StateService {
    /// Each node checks this before it forwards a call, because an older leader could not name the reason.
    fn check_upgraded(&self, ability: &str, operation: &str) -> Result<(), Status> {
        let checked = self.site.reader().and_then(|state| check_gate(&state, TIME_VERSION, ability, operation));
        checked.map_err(|error| status_of(&error))
    }
}

#[tonic::async_trait]
impl State for StateService {
    async fn list_variables(
        &self,
        request: Request<v1::ListVariablesRequest>,
    ) -> Result<Response<v1::ListVariablesResponse>, Status> {
        self.check_upgraded("has variables", "read variables")?;
        answer(&self.site, request, |asked| self.variables(asked), StateClient::list_variables).await
    }

    async fn put_variable(
        &self,
        mut request: Request<v1::PutVariableRequest>,
    ) -> Result<Response<v1::Variable>, Status> {
        trusted_sender(&mut request, "variables")?;
        self.check_upgraded("has variables", "change a variable")?;

        let verb = if request.get_ref().value.is_some() { "set" } else { "delete" };
        let response =
            answer(&self.site, request, |asked| self.store_variable(asked), StateClient::put_variable).await?;
        Ok(about(response, |variable| format!("{verb} {}/{}", variable.namespace, variable.name)))
    }

    async fn list_state(
        &self,
        request: Request<v1::ListStateRequest>,
    ) -> Result<Response<v1::ListStateResponse>, Status> {
        self.check_upgraded("has state between jobs", "use a key")?;
        answer(&self.site, request, |asked| reading::list(&self.site, asked), StateClient::list_state).await
    }

    async fn change_state(
        &self,
        mut request: Request<v1::ChangeStateRequest>,
    ) -> Result<Response<v1::ChangeStateResponse>, Status> {
        trusted_sender(&mut request, "state")?;
        self.check_upgraded("has state between jobs", "use a key")?;

        let v1::ChangeStateRequest { namespace, key, operation, .. } = request.get_ref();
        // The journal of a job has its keys. Without them, the audit log can count its changes in one entry.
        let object = match request.extensions().get() {
            Some(PeerIdentity::Job(_)) => namespace.clone(),
            _ => format!("{operation} {namespace}/{key}"),
        };

        let response = answer(&self.site, request, |asked| self.change(asked), StateClient::change_state).await?;
        Ok(about(response, |_| object))
    }
}
