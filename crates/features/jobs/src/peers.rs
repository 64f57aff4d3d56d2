//! The methods with which other nodes read and store the output and the files of jobs on this node.

use fleet_core::Error;
use fleet_gateway::route::{Reply, reply};
use fleet_protocol::pb::peer;
use fleet_protocol::status::status_of;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Streaming};

use crate::JobService;

pub(crate) async fn read_output(
    service: &JobService,
    request: peer::ReadOutputRequest,
) -> Result<peer::ReadOutputResponse, Error> {
    service.output.answer(request).await
}

pub(crate) async fn keep_output(
    service: &JobService,
    request: Request<peer::KeepOutputRequest>,
) -> Reply<peer::KeepOutputResponse> {
    let robot = PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))?;
    reply(service.output.keep(robot, request.into_inner()).await.map(|()| peer::KeepOutputResponse {}))
}

pub(crate) async fn keep_file(
    service: &JobService,
    request: Request<Streaming<peer::FilePart>>,
) -> Reply<peer::KeepFileResponse> {
    reply(service.local_files.keep(request.into_inner()).await.map(|()| peer::KeepFileResponse {}))
}

pub(crate) async fn find_files(
    service: &JobService,
    request: peer::FindFilesRequest,
) -> Result<peer::FindFilesResponse, Error> {
    service.local_files.find(&request)
}

pub(crate) async fn read_file(
    service: &JobService,
    request: peer::ReadFileRequest,
) -> Result<peer::ReadFileResponse, Error> {
    service.local_files.read(request).await
}
