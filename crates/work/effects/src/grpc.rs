//! `call: grpc`: reads the proto files of the service, sends one message and returns the response as JSON.
//!
//! Invariants: nothing is read or sent before the host was checked; responses never exceed the limit of a result in
//! memory.

mod channel;

mod edition;
mod proto;
mod source;
mod status;

use bytes::Bytes;
use fleet_core::error::chain;
use fleet_core::limits::{CALL_MESSAGES_MAX, EARLY_RESULT_BYTES_MAX};
use fleet_protocol::rpc::Encoded;
use fleet_workflow::machine::effect::call::GrpcRequest;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use prost_reflect::MethodDescriptor;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use serde_json::Value;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::MetadataMap;
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::files::LocalFiles;
use crate::http::tls::TlsClient;
use crate::http::{Credentials, HttpClient, IDEMPOTENCY_KEY};
use crate::secrets::Mask;

/// Calls gRPC services. Each call opens a new connection.
#[derive(Debug)]
pub(crate) struct GrpcClient {
    http: HttpClient,
    local: LocalFiles,
    tls: TlsClient,
}

/// A call that is ready to send.
struct Call {
    /// Its name in messages.
    name: String,
    key: HeaderValue,
    method: MethodDescriptor,
    path: PathAndQuery,
    message: Bytes,
}

impl GrpcClient {
    /// A client that reads files and tokens with `http`.
    pub(crate) fn new(http: HttpClient, local: LocalFiles, tls: TlsClient) -> Self {
        Self { http, local, tls }
    }

    /// The client for a job with this `workplace`.
    pub(crate) fn at(&self, workplace: Option<&fleet_effect_api::Workplace>) -> Self {
        Self::new(self.http.clone(), self.local.at(workplace), self.tls.clone())
    }

    /// Runs `request` for the effect with this `key`. `mask` finds its secrets in the response.
    pub(crate) async fn call(&self, key: &str, request: &GrpcRequest, mask: &Mask) -> Outcome {
        self.try_call(key, request, mask).await.map_or_else(Outcome::Err, Outcome::Ok)
    }

    async fn try_call(&self, key: &str, request: &GrpcRequest, mask: &Mask) -> Result<Value, ErrorObject> {
        let scheme = if request.is_tls { "https" } else { "http" };
        let url = format!("{scheme}://{}:{}", request.host, request.port);
        let url = Url::parse(&url).map_err(|error| wrong(format!("the address `{url}` is invalid: {error}")))?;
        self.http.check_host(&url)?;
        let call = self.prepare(key, request, mask).await?;
        let channel = channel::open(&self.tls, &url, &call.name).await?;
        let authentication = request.authentication.as_ref();
        let credentials = self.http.credentials(key, authentication).await?;
        match call.send(channel.clone(), &credentials, mask).await {
            Err(error) if error.status == 401 && credentials.is_cached => {
                self.http.forget(authentication);
                call.send(channel, &self.http.credentials(key, authentication).await?, mask).await
            }
            result => result,
        }
    }

    /// Finds the method and encodes its message.
    async fn prepare(&self, key: &str, request: &GrpcRequest, mask: &Mask) -> Result<Call, ErrorObject> {
        let (files, main) = source::read(&self.http, &self.local, key, &request.proto, mask).await?;
        let (service, method) = (request.service.clone(), request.method.clone());
        let arguments = request.arguments.expose().clone();
        // Parsing large files would block this runtime.
        let found = tokio::task::spawn_blocking(move || {
            let method = files.method(&main, &service, &method)?;
            let message = proto::encode(&method, arguments)?;
            Ok::<_, String>((method, message))
        });
        let found = found.await.map_err(|error| wrong(error.to_string()))?;
        let (method, message) =
            found.map_err(|why| wrong(format!("{}: {why}", request.proto.uri.public().as_str())))?;
        let path = format!("/{}/{}", method.parent_service().full_name(), method.name());
        Ok(Call {
            name: format!("{}:{}{path}", request.host, request.port),
            key: HeaderValue::from_bytes(key.as_bytes())
                .map_err(|_| wrong(format!("`{key}` has characters that are not valid in a header")))?,
            path: PathAndQuery::try_from(path.as_str()).map_err(|error| wrong(format!("`{path}`: {error}")))?,
            method,
            message,
        })
    }
}

impl Call {
    /// Sends the message. The result is one message, or an array if the method returns a stream.
    async fn send(&self, channel: Channel, credentials: &Credentials, mask: &Mask) -> Result<Value, ErrorObject> {
        let mut outcome = self.exchange(channel, credentials).await.map_or_else(Outcome::Err, Outcome::Ok);
        credentials.mask.clone().reporting_to(mask).outcome(&mut outcome);
        match outcome {
            Outcome::Ok(value) => Ok(value),
            Outcome::Err(error) => Err(error),
        }
    }

    async fn exchange(&self, channel: Channel, credentials: &Credentials) -> Result<Value, ErrorObject> {
        let failed = |status: Status| status::error(&self.name, &status);
        let mut headers = HeaderMap::from_iter([(IDEMPOTENCY_KEY, self.key.clone())]);
        headers.extend(credentials.header.iter().map(|header| (AUTHORIZATION, header.clone())));
        let mut request = Request::new(self.message.clone());
        *request.metadata_mut() = MetadataMap::from_headers(headers);
        let mut client = tonic::client::Grpc::new(channel).max_decoding_message_size(EARLY_RESULT_BYTES_MAX);
        client.ready().await.map_err(|error| failed(Status::unavailable(chain(&error))))?;
        // All kinds of methods have the same encoding of a request with one message.
        let response = client.server_streaming(request, self.path.clone(), Encoded).await.map_err(failed)?;
        let mut response = response.into_inner();
        let (mut messages, mut bytes) = (Vec::new(), 0);
        while let Some(message) = response.message().await.map_err(failed)? {
            let decoded = proto::decode(&self.method, message, EARLY_RESULT_BYTES_MAX - bytes);
            let decoded = decoded.map_err(|why| self.unfit("invalid response", &why))?;
            let Some((value, length)) = decoded.filter(|_| messages.len() < CALL_MESSAGES_MAX) else {
                let why = format!(
                    "the response has more than {EARLY_RESULT_BYTES_MAX} bytes as JSON, or more than \
                     {CALL_MESSAGES_MAX} messages"
                );
                return Err(self.unfit("response too large", &why));
            };
            bytes += length;
            messages.push(value);
        }
        if self.method.is_server_streaming() {
            return Ok(Value::Array(messages));
        }
        match (messages.pop(), messages.is_empty()) {
            (Some(message), true) => Ok(message),
            _ => Err(self.unfit("invalid response", "the server did not send exactly one message")),
        }
    }

    fn unfit(&self, title: &str, why: &str) -> ErrorObject {
        ErrorObject::standard("communication", 500, title, format!("{}: {why}", self.name))
    }
}

fn wrong(detail: String) -> ErrorObject {
    ErrorObject::standard("configuration", 400, "invalid call", detail)
}
