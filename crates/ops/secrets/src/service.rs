//! The gRPC services: `Secrets` for clients, and `SecretValues` for the robots of the site.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_protocol::pb::peer::secret_values_server::SecretValues;
use fleet_protocol::pb::v1::secrets_client::SecretsClient;
use fleet_protocol::pb::v1::secrets_server::Secrets;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_site_access::nodes::is_for_this_node;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

use crate::SecretKeeper;

#[tonic::async_trait]
impl Secrets for SecretKeeper {
    async fn set_secret(&self, request: Request<v1::SetSecretRequest>) -> Result<Response<v1::SecretInfo>, Status> {
        answer(&self.site, request, |request| self.set(request), SecretsClient::set_secret).await
    }

    async fn rotate_secret(
        &self,
        request: Request<v1::RotateSecretRequest>,
    ) -> Result<Response<v1::SecretInfo>, Status> {
        answer(&self.site, request, |request| self.rotate(request), SecretsClient::rotate_secret).await
    }

    async fn list_secrets(
        &self,
        request: Request<v1::ListSecretsRequest>,
    ) -> Result<Response<v1::ListSecretsResponse>, Status> {
        if is_for_this_node(&request) && PeerIdentity::of_request(request.extensions()).require_node().is_ok() {
            let found = self.local_among(request.into_inner().local_among).await;
            return found.map(Response::new).map_err(|error| status_of(&error));
        }
        answer(&self.site, request, |_| self.list(), SecretsClient::list_secrets).await
    }

    async fn delete_secret(
        &self,
        request: Request<v1::DeleteSecretRequest>,
    ) -> Result<Response<v1::SecretInfo>, Status> {
        answer(&self.site, request, |request| self.delete(request), SecretsClient::delete_secret).await
    }
}

#[tonic::async_trait]
impl SecretValues for SecretKeeper {
    /// Never forwarded: the certificate of the connection identifies the robot.
    async fn open_secret(
        &self,
        request: Request<peer::OpenSecretRequest>,
    ) -> Result<Response<peer::OpenSecretResponse>, Status> {
        let robot = PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
        let peer::OpenSecretRequest { name, job } = request.into_inner();
        let job = JobId::from_slice(&job)
            .ok_or_else(|| status_of(&Error::new(ErrorKind::InvalidInput, "the id of a job has 16 bytes")))?;
        let value = self.open(robot, job, &name).await.map_err(|error| status_of(&error))?;
        Ok(Response::new(peer::OpenSecretResponse { value }))
    }
}
