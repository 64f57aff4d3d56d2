//! The group's network over gRPC. It never repeats a call.

use std::time::Duration;

use bytes::Bytes;
use fleet_core::NodeId;
use fleet_protocol::pb::peer::GroupMessage;
use fleet_replication::{CallError, CallFuture, GroupNetwork};
use tonic::Code;

use super::peers::{Peers, Purpose};

/// Calls the other nodes of the group.
#[derive(Clone)]
pub struct NetworkPort {
    peers: Peers,
}

impl NetworkPort {
    /// Through `peers`.
    pub fn new(peers: Peers) -> Self {
        Self { peers }
    }
}

impl GroupNetwork for NetworkPort {
    fn call(&self, target: NodeId, request: Bytes, deadline: Duration) -> CallFuture<'_> {
        Box::pin(async move {
            let mut client =
                self.peers.client(target, Purpose::Group).map_err(|error| CallError::Unreachable(error.to_string()))?;
            let mut call = tonic::Request::new(GroupMessage { payload: request.into() });
            call.set_timeout(deadline);
            match client.group(call).await {
                Ok(answer) => Ok(answer.into_inner().payload.into()),
                Err(status) if matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled) => {
                    Err(CallError::Deadline)
                }
                Err(status) if status.code() == Code::InvalidArgument => Err(CallError::Unknown),
                Err(status) => Err(CallError::Unreachable(status.message().to_owned())),
            }
        })
    }
}
