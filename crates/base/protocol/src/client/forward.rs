//! Passes on the requests of other stubs and of browsers, with the credential of this client.

use std::sync::atomic::Ordering;

use fleet_core::{Error, ErrorKind};
use http_body_util::{BodyExt, Full};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{HeaderMap, Request, Response};
use tonic::transport::Channel;
use tower::ServiceExt;

use super::FleetConnection;
use crate::connect::NodeStream;
use crate::methods::Method;
use crate::pb::v1::ListNodesRequest;
use crate::rpc::Reply;
use crate::status::{failure_in, status_of};

impl FleetConnection {
    /// The response to `request`, whose path names a method.
    pub async fn forward(&self, request: Request<Body>) -> Response<Body> {
        let (mut head, body) = request.into_parts();
        let Some(method) = Method::of_path(head.uri.path()) else {
            return Status::unimplemented("the protocol has no such method").into_http();
        };
        let body = match body.collect().await {
            Ok(body) => body.to_bytes(),
            Err(status) => return status.into_http(),
        };
        self.add_key(&mut head.headers);
        // The timeout applies only to the start of a stream.
        let send = |channel: Channel, _| -> Reply<Response<Body>> {
            let request = Request::from_parts(head.clone(), Body::new(Full::new(body.clone())));
            Box::pin(async move {
                let response = channel.oneshot(request).await.map_err(|error| Status::from_error(Box::new(error)))?;
                failure_in(response.headers()).map_or_else(|| Ok(tonic::Response::new(response)), Err)
            })
        };
        let response = self.run(method, &send).await;
        response.unwrap_or_else(|error| status_of(&error).into_http())
    }

    /// Adds the API key of this client to `headers`, if it has one.
    pub fn add_key(&self, headers: &mut HeaderMap) {
        if let Some(key) = self.shared.api_key.as_ref().and_then(|key| key.to_str().ok()?.parse().ok()) {
            headers.insert("authorization", key);
        }
    }

    /// A connection for HTTP/1.1 to the first node that responds. With `to_leader`, a client without an API key tries the leader first.
    pub async fn connect_http(&self, to_leader: bool) -> Result<NodeStream, Error> {
        let (connector, endpoints) = (self.shared.connector.for_http()?, &self.shared.endpoints);
        if to_leader
            && self.shared.api_key.is_none()
            && let Some(leader) = self.list_nodes(ListNodesRequest {}).await?.nodes.iter().find(|node| node.leader)
            && let Ok(stream) = connector.dial(&leader.address).await
        {
            return Ok(stream);
        }
        let preferred = self.shared.preferred.load(Ordering::Relaxed);
        let mut result = Err(Error::new(ErrorKind::InvalidInput, "the client has no endpoint"));
        for (position, address) in endpoints.iter().enumerate().cycle().skip(preferred).take(endpoints.len()) {
            result = connector.dial(address).await;
            if result.is_ok() {
                self.shared.preferred.store(position, Ordering::Relaxed);
                break;
            }
        }
        result
    }
}
