//! The calling side of a gRPC method.

use std::convert::Infallible;

use fleet_core::limits::GRPC_MESSAGE_BYTES_MAX;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, Stream};
use prost::Message;
use prost::bytes::Bytes;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codegen::http;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{self, Channel};
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::ServiceExt;
use tower::util::BoxCloneSyncService;

use super::codec::{Encoded, decode, encode};
use crate::client::FleetConnection;
use crate::methods::Method;

/// A call. It starts when it is first polled, and dropping it cancels it.
pub type Reply<Res> = BoxFuture<'static, Result<Response<Res>, Status>>;

type Service<Error> = BoxCloneSyncService<http::Request<Body>, http::Response<Body>, Error>;

/// What carries the calls: a connection, services in this process, or a client that chooses a node and repeats calls.
#[derive(Clone, Debug)]
pub struct Transport(Route);

#[derive(Clone, Debug)]
enum Route {
    Direct(Grpc<Service<transport::Error>>),
    Nodes(FleetConnection),
}

impl From<FleetConnection> for Transport {
    fn from(nodes: FleetConnection) -> Self {
        Self(Route::Nodes(nodes))
    }
}

impl From<Channel> for Transport {
    fn from(channel: Channel) -> Self {
        Self(Route::Direct(Grpc::new(Service::new(channel))))
    }
}

impl From<Service<Infallible>> for Transport {
    fn from(services: Service<Infallible>) -> Self {
        Self(Route::Direct(Grpc::new(Service::new(services.map_err(|never| match never {})))))
    }
}

/// The generated client of any service.
pub trait Stub: From<Client> {
    /// The client that uses `transport`, for messages of the largest size.
    fn over(transport: impl Into<Transport>) -> Self {
        let client = Client::new(transport.into());
        client.receiving_at_most(GRPC_MESSAGE_BYTES_MAX).sending_at_most(GRPC_MESSAGE_BYTES_MAX).into()
    }
}

impl<Generated: From<Client>> Stub for Generated {}

/// Calls any method.
#[derive(Clone, Debug)]
pub struct Client(Route);

impl Client {
    pub(crate) fn new(transport: Transport) -> Self {
        Self(transport.0)
    }

    pub(crate) fn receiving_at_most(self, bytes: usize) -> Self {
        let Route::Direct(grpc) = self.0 else { return self };
        Self(Route::Direct(grpc.max_decoding_message_size(bytes)))
    }

    pub(crate) fn sending_at_most(self, bytes: usize) -> Self {
        let Route::Direct(grpc) = self.0 else { return self };
        Self(Route::Direct(grpc.max_encoding_message_size(bytes)))
    }

    pub(crate) fn unary<Req: Message, Res: Message + Default + 'static>(
        &self,
        method: Method,
        request: Request<Req>,
    ) -> Reply<Res> {
        let (metadata, extensions, message) = request.into_parts();
        let reply = self.unary_encoded(method, Request::from_parts(metadata, extensions, encode(&message)));
        Box::pin(reply.map(decoded))
    }

    fn unary_encoded(&self, method: Method, request: Request<Bytes>) -> Reply<Bytes> {
        if let Route::Nodes(nodes) = &self.0 {
            return nodes.timed_for(method, request.get_ref()).carry(
                method,
                request,
                move |node, mut request, timeout| {
                    request.set_timeout(timeout);
                    node.unary_encoded(method, request)
                },
            );
        }
        let (client, path) = (self.clone(), PathAndQuery::from_static(method.path()));
        Box::pin(async move { client.ready().await?.unary(request, path, Encoded).await })
    }

    /// Calls `method`, and returns when the response begins.
    pub fn server_streaming<Req: Message + Clone + 'static, Res: Message + Default + 'static>(
        &self,
        method: Method,
        request: Request<Req>,
    ) -> Reply<Streaming<Res>> {
        if let Route::Nodes(nodes) = &self.0 {
            // The node gets no timeout, because that applies only to the start of a stream.
            return nodes
                .clone()
                .carry(method, request, move |node, request, _| node.server_streaming(method, request));
        }
        self.streaming(method, request.map(|message| futures_util::stream::iter([message])))
    }

    pub(crate) fn client_streaming<Req: Message + 'static, Res: Message + Default + 'static>(
        &self,
        method: Method,
        request: Request<impl Stream<Item = Req> + Send + 'static>,
    ) -> Reply<Res> {
        let (client, path) = (self.clone(), PathAndQuery::from_static(method.path()));
        Box::pin(async move { client.ready().await?.client_streaming(request, path, ProstCodec::default()).await })
    }

    pub(crate) fn streaming<Req: Message + 'static, Res: Message + Default + 'static>(
        &self,
        method: Method,
        request: Request<impl Stream<Item = Req> + Send + 'static>,
    ) -> Reply<Streaming<Res>> {
        let (client, path) = (self.clone(), PathAndQuery::from_static(method.path()));
        Box::pin(async move { client.ready().await?.streaming(request, path, ProstCodec::default()).await })
    }

    async fn ready(self) -> Result<Grpc<Service<transport::Error>>, Status> {
        let Route::Direct(mut grpc) = self.0 else {
            return Err(Status::unimplemented("a stream of requests cannot be repeated"));
        };
        grpc.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
        Ok(grpc)
    }
}

fn decoded<Res: Message + Default>(response: Result<Response<Bytes>, Status>) -> Result<Response<Res>, Status> {
    let (metadata, bytes, extensions) = response?.into_parts();
    Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
}
