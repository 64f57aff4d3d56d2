//! The serving side of a gRPC method.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use prost::Message;
use prost::bytes::Bytes;
use tonic::body::Body;
use tonic::codec::Codec;
use tonic::codegen::{StdError, http};
use tonic::server::{Grpc, NamedService};
use tonic::{Request, Response, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::service_fn;

use super::Reply;
use super::codec::{Encoded, decode, encode};

/// The messages that a streaming method returns.
pub type Messages<Res> = BoxStream<'static, Result<Res, Status>>;

/// The HTTP response to a call. A failure is a response with a gRPC status.
pub type Responding = BoxFuture<'static, Result<http::Response<Body>, Infallible>>;

/// A method of the trait of a service.
type Handler<S, Req, Res> = for<'a> fn(&'a S, Request<Req>) -> BoxFuture<'a, Result<Response<Res>, Status>>;

/// Finds the method for a call. The generated code implements it for the trait object of each service.
pub trait Routes: Send + Sync + 'static {
    /// `package.Service`.
    const NAME: &'static str;

    /// Answers `call` with the method that its path names.
    fn route(self: Arc<Self>, call: Call) -> Responding;
}

/// Largest messages in bytes. `None` means tonic's default: 4 MiB for a request, and any size for a response.
#[derive(Clone, Copy, Default)]
struct Limits {
    request: Option<usize>,
    response: Option<usize>,
}

/// Serves the methods of one service over HTTP.
pub struct Server<S: ?Sized> {
    service: Arc<S>,
    limits: Limits,
}

impl<S: ?Sized> Server<S> {
    pub(crate) fn of(service: Arc<S>) -> Self {
        Self { service, limits: Limits::default() }
    }

    /// Sets the largest request and the largest response.
    #[must_use]
    pub fn messages_up_to(self, bytes: usize) -> Self {
        self.max_decoding_message_size(bytes).max_encoding_message_size(bytes)
    }

    /// Sets the largest request.
    #[must_use]
    pub fn max_decoding_message_size(mut self, bytes: usize) -> Self {
        self.limits.request = Some(bytes);
        self
    }

    /// Sets the largest response.
    #[must_use]
    pub fn max_encoding_message_size(mut self, bytes: usize) -> Self {
        self.limits.response = Some(bytes);
        self
    }
}

impl<S: ?Sized> Clone for Server<S> {
    fn clone(&self) -> Self {
        Self { service: Arc::clone(&self.service), limits: self.limits }
    }
}

impl<S: ?Sized + Routes> NamedService for Server<S> {
    const NAME: &'static str = S::NAME;
}

impl<S, B> tower::Service<http::Request<B>> for Server<S>
where
    S: ?Sized + Routes,
    B: tonic::codegen::Body<Data = Bytes, Error: Into<StdError>> + Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Responding;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Responding {
        Arc::clone(&self.service).route(Call { request: request.map(Body::new), limits: self.limits })
    }
}

/// A received call whose body is not read yet.
pub struct Call {
    request: http::Request<Body>,
    limits: Limits,
}

impl Call {
    pub(crate) fn path(&self) -> &str {
        self.request.uri().path()
    }

    pub(crate) fn unknown() -> Responding {
        Box::pin(async { Ok(Status::unimplemented("").into_http()) })
    }

    pub(crate) fn unary<S: ?Sized + Routes, Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        service: Arc<S>,
        handler: Handler<S, Req, Res>,
    ) -> Responding {
        self.unary_encoded(Box::new(move |request| {
            let service = Arc::clone(&service);
            Box::pin(async move { encoded(handler(&service, decoded(request)?).await) })
        }))
    }

    fn unary_encoded(self, handler: Box<dyn Fn(Request<Bytes>) -> Reply<Bytes> + Send>) -> Responding {
        let mut grpc = self.grpc(Encoded);
        Box::pin(async move { Ok(grpc.unary(service_fn(handler), self.request).await) })
    }

    pub(crate) fn server_streaming<S: ?Sized + Routes, Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        service: Arc<S>,
        handler: Handler<S, Req, Messages<Res>>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        Box::pin(async move { Ok(grpc.server_streaming(service_fn(bound(service, handler)), self.request).await) })
    }

    pub(crate) fn client_streaming<S: ?Sized + Routes, Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        service: Arc<S>,
        handler: Handler<S, Streaming<Req>, Res>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        Box::pin(async move { Ok(grpc.client_streaming(service_fn(bound(service, handler)), self.request).await) })
    }

    pub(crate) fn streaming<S: ?Sized + Routes, Req: Message + Default + 'static, Res: Message + 'static>(
        self,
        service: Arc<S>,
        handler: Handler<S, Streaming<Req>, Messages<Res>>,
    ) -> Responding {
        let mut grpc = self.grpc(ProstCodec::default());
        Box::pin(async move { Ok(grpc.streaming(service_fn(bound(service, handler)), self.request).await) })
    }

    fn grpc<C: Codec>(&self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(self.limits.request, self.limits.response)
    }
}

/// `handler` as a function that owns its service.
fn bound<S: ?Sized + Routes, Req: Send + 'static, Res: 'static>(
    service: Arc<S>,
    handler: Handler<S, Req, Res>,
) -> impl Fn(Request<Req>) -> Reply<Res> + Send {
    move |request| {
        let service = Arc::clone(&service);
        Box::pin(async move { handler(&service, request).await })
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
