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
use fleet_site_access::Site;
use fleet_site_access::forward::{answer, trusted_sender};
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

#[tonic::async_trait]
impl State for StateService {
    async fn list_variables(
        &self,
        request: Request<v1::ListVariablesRequest>,
    ) -> Result<Response<v1::ListVariablesResponse>, Status> {
        answer(&self.site, request, |asked| self.variables(asked), StateClient::list_variables).await
    }

    async fn put_variable(
        &self,
        mut request: Request<v1::PutVariableRequest>,
    ) -> Result<Response<v1::Variable>, Status> {
        trusted_sender(&mut request, "variables")?;

        let verb = if request.get_ref().value.is_some() { "set" } else { "delete" };
        let response =
            answer(&self.site, request, |asked| self.store_variable(asked), StateClient::put_variable).await?;
        Ok(about(response, |variable| format!("{verb} {}/{}", variable.namespace, variable.name)))
    }

    async fn list_state(
        &self,
        request: Request<v1::ListStateRequest>,
    ) -> Result<Response<v1::ListStateResponse>, Status> {
        answer(&self.site, request, |asked| reading::list(&self.site, asked), StateClient::list_state).await
    }

    async fn change_state(
        &self,
        mut request: Request<v1::ChangeStateRequest>,
    ) -> Result<Response<v1::ChangeStateResponse>, Status> {
        trusted_sender(&mut request, "state")?;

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
