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

/// A call. It starts when it is first polled, and dropping it cancels it.
pub type Reply<Res> = BoxFuture<'static, Result<Response<Res>, Status>>;

type Service<Error> = BoxCloneSyncService<http::Request<Body>, http::Response<Body>, Error>;

/// What carries the calls: a connection, or services in this process.
pub struct Transport(Service<transport::Error>);

impl From<Channel> for Transport {
    fn from(channel: Channel) -> Self {
        Self(Service::new(channel))
    }
}

impl From<Service<Infallible>> for Transport {
    fn from(services: Service<Infallible>) -> Self {
        Self(Service::new(services.map_err(|never| match never {})))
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

/// Calls methods by their paths.
#[derive(Clone, Debug)]
pub struct Client(Grpc<Service<transport::Error>>);

impl Client {
    pub(crate) fn new(transport: Transport) -> Self {
        Self(Grpc::new(transport.0))
    }

    pub(crate) fn receiving_at_most(self, bytes: usize) -> Self {
        Self(self.0.max_decoding_message_size(bytes))
    }

    pub(crate) fn sending_at_most(self, bytes: usize) -> Self {
        Self(self.0.max_encoding_message_size(bytes))
    }

    pub(crate) fn unary<Req: Message, Res: Message + Default + 'static>(
        &self,
        path: &'static str,
        request: Request<Req>,
    ) -> Reply<Res> {
        let (metadata, extensions, message) = request.into_parts();
        let reply = self.unary_encoded(path, Request::from_parts(metadata, extensions, encode(&message)));
        Box::pin(reply.map(decoded))
    }

    fn unary_encoded(&self, path: &'static str, request: Request<Bytes>) -> Reply<Bytes> {
        let client = self.clone();
        Box::pin(async move { client.ready().await?.unary(request, PathAndQuery::from_static(path), Encoded).await })
    }

    pub(crate) fn server_streaming<Req: Message + 'static, Res: Message + Default + 'static>(
        &self,
        path: &'static str,
        request: Request<Req>,
    ) -> Reply<Streaming<Res>> {
        self.streaming(path, request.map(|message| futures_util::stream::iter([message])))
    }

    pub(crate) fn client_streaming<Req: Message + 'static, Res: Message + Default + 'static>(
        &self,
        path: &'static str,
        request: Request<impl Stream<Item = Req> + Send + 'static>,
    ) -> Reply<Res> {
        let (client, path) = (self.clone(), PathAndQuery::from_static(path));
        Box::pin(async move { client.ready().await?.client_streaming(request, path, ProstCodec::default()).await })
    }

    pub(crate) fn streaming<Req: Message + 'static, Res: Message + Default + 'static>(
        &self,
        path: &'static str,
        request: Request<impl Stream<Item = Req> + Send + 'static>,
    ) -> Reply<Streaming<Res>> {
        let (client, path) = (self.clone(), PathAndQuery::from_static(path));
        Box::pin(async move { client.ready().await?.streaming(request, path, ProstCodec::default()).await })
    }

    async fn ready(mut self) -> Result<Grpc<Service<transport::Error>>, Status> {
        self.0.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
        Ok(self.0)
    }
}

fn decoded<Res: Message + Default>(response: Result<Response<Bytes>, Status>) -> Result<Response<Res>, Status> {
    let (metadata, bytes, extensions) = response?.into_parts();
    Ok(Response::from_parts(metadata, decode(bytes)?, extensions))
}
