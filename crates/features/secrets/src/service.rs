//! The gRPC services: `Secrets` for clients, and `SecretValues` for the robots of the site.

use std::sync::Arc;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_gateway::Gateway;
use fleet_gateway::route::{at_leader, with_request};
use fleet_protocol::pb::peer::secret_values_rpc;
use fleet_protocol::pb::v1::secrets_rpc;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_site_access::nodes::is_for_this_node;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

use crate::{ConnectionKeeper, SecretKeeper};

/// Serves `secrets` and `connections` to clients, and their values to the robots of the site.
pub fn install(gateway: &mut Gateway, secrets: SecretKeeper, connections: ConnectionKeeper) {
    gateway.spawn(connections.clone().count_refused());
    gateway.spawn(connections.clone().keep_alive());
    crate::connections::service::install(gateway, connections.clone().with_secrets(secrets.clone()));

    gateway
        .feature(Arc::new(secrets))
        .add(at_leader(secrets_rpc::SET_SECRET, SecretKeeper::set))
        .add(at_leader(secrets_rpc::ROTATE_SECRET, SecretKeeper::rotate))
        .add(with_request(secrets_rpc::LIST_SECRETS, list_secrets))
        .add(at_leader(secrets_rpc::DELETE_SECRET, SecretKeeper::delete));
    gateway
        .feature(Arc::new(connections))
        .add(with_request(secret_values_rpc::OPEN_SECRET, open_secret))
        .add(with_request(secret_values_rpc::OPEN_CONNECTION, open_connection));
}

async fn list_secrets(
    secrets: &SecretKeeper,
    request: Request<v1::ListSecretsRequest>,
) -> Result<Response<v1::ListSecretsResponse>, Status> {
    if is_for_this_node(&request) && PeerIdentity::of_request(request.extensions()).require_node().is_ok() {
        let found = secrets.local_among(request.into_inner().local_among).await;
        return found.map(Response::new).map_err(|error| status_of(&error));
    }
    answer(&secrets.site, request, |_| secrets.list(), secrets_rpc::LIST_SECRETS).await
}

async fn open_secret(
    connections: &ConnectionKeeper,
    request: Request<peer::OpenSecretRequest>,
) -> Result<Response<peer::OpenSecretResponse>, Status> {
    let (robot, job) = robot_and_job(&request, &request.get_ref().job).map_err(|error| status_of(&error))?;
    let value =
        connections.secrets.open(robot, job, &request.get_ref().name).await.map_err(|error| status_of(&error))?;
    Ok(Response::new(peer::OpenSecretResponse { value }))
}

async fn open_connection(
    connections: &ConnectionKeeper,
    request: Request<peer::OpenConnectionRequest>,
) -> Result<Response<peer::OpenConnectionResponse>, Status> {
    let (robot, job) = robot_and_job(&request, &request.get_ref().job).map_err(|error| status_of(&error))?;
    connections.open_for(robot, job, request.get_ref()).await.map(Response::new).map_err(|error| status_of(&error))
}

/// These calls are never forwarded: the certificate of the caller identifies the robot.
fn robot_and_job<Asked>(request: &Request<Asked>, job: &[u8]) -> Result<(NodeId, JobId), Error> {
    let robot = PeerIdentity::of_request(request.extensions()).require_node()?;
    let job =
        JobId::from_slice(job).ok_or_else(|| Error::new(ErrorKind::InvalidInput, "the id of a job has 16 bytes"))?;
    Ok((robot, job))
}
