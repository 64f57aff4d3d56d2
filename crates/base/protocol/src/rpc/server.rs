//! The serving side of a gRPC method.
//!
//! The generated module `NAME_rpc` of each service describes its methods, such as `fleet_rpc::PUT_QUEUE`. A description has
//! the types of the messages, so the compiler checks the handler of each method. No trait joins the methods of a service,
//! because several features share the services `Fleet` and `Peer`.

use std::convert::Infallible;
use std::sync::Arc;

use fleet_core::limits::{GRPC_MESSAGE_BYTES_MAX, PEER_MESSAGE_BYTES_MAX};
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use prost::Message;
use prost::bytes::Bytes;
use tonic::body::Body;
use tonic::codec::Codec;
use tonic::codegen::http;
use tonic::server::Grpc;
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;

use super::codec::{Encoded, decode, encode};
use super::{Client, Reply};
use crate::methods::Method;

/// The messages that a streaming method returns.
pub type Messages<Res> = BoxStream<'static, Result<Res, Status>>;

/// The HTTP response to a call. A failure is a response with a gRPC status.
pub type Responding = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

/// Handles the decoded requests of one method.
pub type Handler<In, Out> = Arc<dyn Fn(Request<In>) -> Reply<Out> + Send + Sync>;

/// A method whose handler takes `In` and returns `Out`. Each of them is a message or a stream of messages.
pub struct Rpc<In, Out> {
    method: Method,
    serve: fn(Call, Handler<In, Out>) -> Responding,
}

impl<In, Out> Rpc<In, Out> {
    pub(crate) const fn new(method: Method, serve: fn(Call, Handler<In, Out>) -> Responding) -> Self {
        Self { method, serve }
    }

    /// Its row in the table of methods.
    pub fn method(self) -> Method {
        self.method
    }

    /// Decodes `request`, passes it to `handler`, and encodes the response.
    pub fn serve(self, request: http::Request<Body>, limits: MessageLimits, handler: Handler<In, Out>) -> Responding {
        (self.serve)(Call { request, limits }, handler)
    }
}

impl<In, Out> Clone for Rpc<In, Out> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<In, Out> Copy for Rpc<In, Out> {}

/// A method with one message each way. A node can forward its calls.
pub struct Unary<Req, Res> {
    rpc: Rpc<Req, Res>,
    call: fn(&Client, Method, Request<Req>) -> Reply<Res>,
}

impl<Req: Message + Default + 'static, Res: Message + Default + 'static> Unary<Req, Res> {
    pub(crate) const fn new(method: Method) -> Self {
        Self { rpc: Rpc::new(method, Call::unary), call: Client::unary }
    }
}

impl<Req, Res> Unary<Req, Res> {
    /// Calls the method through `client`.
    pub fn call(self, client: &Client, request: Request<Req>) -> Reply<Res> {
        (self.call)(client, self.rpc.method, request)
    }
}

impl<Req, Res> Clone for Unary<Req, Res> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<Req, Res> Copy for Unary<Req, Res> {}

impl<Req, Res> From<Unary<Req, Res>> for Rpc<Req, Res> {
    fn from(unary: Unary<Req, Res>) -> Self {
        unary.rpc
    }
}

/// The largest messages of a method, bytes.
#[derive(Clone, Copy, Debug)]
pub struct MessageLimits {
    /// The largest request.
    pub request: usize,
    /// The largest response.
    pub response: usize,
}

impl MessageLimits {
    /// The limits of the service `Peer`, whose messages can have the result of an effect.
    pub const BETWEEN_NODES: Self = Self { request: PEER_MESSAGE_BYTES_MAX, response: PEER_MESSAGE_BYTES_MAX };
}

impl Default for MessageLimits {
    fn default() -> Self {
        Self { request: GRPC_MESSAGE_BYTES_MAX, response: GRPC_MESSAGE_BYTES_MAX }
    }
}

/// A received call whose body is not read yet.
pub struct Call {
    request: http::Request<Body>,
    limits: MessageLimits,
}

impl Call {
    fn unary<Req: Message + Default + 'static, Res: Message + 'static>(self, handler: Handler<Req, Res>) -> Responding {
        self.unary_encoded(Box::new(move |request| {
            let handler = Arc::clone(&handler);
            Box::pin(async move { encoded(handler(decoded(request)?).await) })
        }))
    }

    fn unary_encoded(self, handler: Box<dyn Fn(Request<Bytes>) -> Reply<Bytes> + Send>) -> Responding {
        let mut grpc = self.grpc(Encoded);
        Box::pin(async move { Ok(grpc.unary(service_fn(handler), self.request).await) })
    }

    pub(crate) fn server_streaming<Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        handler: Handler<Req, Messages<Res>>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        let service = service_fn(move |request| handler(request));
        Box::pin(async move { Ok(grpc.server_streaming(service, self.request).await) })
    }

    pub(crate) fn client_streaming<Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        handler: Handler<Streaming<Req>, Res>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        let service = service_fn(move |request| handler(request));
        Box::pin(async move { Ok(grpc.client_streaming(service, self.request).await) })
    }

    pub(crate) fn streaming<Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        handler: Handler<Streaming<Req>, Messages<Res>>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        let service = service_fn(move |request| handler(request));
        Box::pin(async move { Ok(grpc.streaming(service, self.request).await) })
    }

    fn grpc<C: Codec>(&self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(Some(self.limits.request), Some(self.limits.response))
    }
}

fn decoded<Req: Message + Default>(request: Request<Bytes>) -> Result<Request<Req>, Status> {
    let (metadata, extensions, bytes) = request.into_parts();
    Ok(Request::from_parts(metadata, extensions, decode(bytes)?))
}

fn encoded<Res: Message>(response: Result<Response<Res>, Status>) -> Result<Response<Bytes>, Status> {
    let (metadata, message, extensions) = response?.into_parts();
    Ok(Response::from_parts(metadata, encode(&message), extensions))
}
