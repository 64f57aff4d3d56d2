//! `call: http`, and the download of files that a workflow refers to.
//!
//! Not a general client: no cookies, no settings from the environment. Invariants: a decompressed body never
//! exceeds its limit in memory; no request goes to a host that is not allowed, also not after a redirect; files
//! do not come from loopback and link-local addresses unless allowed ([`nearby`]).

pub(crate) mod certificates;
mod clients;
mod connector;
mod credentials;
mod digest;
mod digest_call;
mod hosts;
mod json_body;
pub(crate) mod json_client;
pub(crate) mod memory;
mod nearby;
pub(crate) mod proxy;
pub(crate) mod public_client;
pub(crate) mod request;
pub(crate) mod response;
mod rpc;
pub(crate) mod targets;
pub(crate) mod tls;
mod token;
mod transfer;

use std::borrow::Cow;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use fleet_core::error::chain;
use fleet_core::limits::{RESOURCE_BYTES_MAX, RESOURCE_TIMEOUT};
use fleet_core::{Clock, SystemClock};
use fleet_effect_api::{EffectContext, EffectReport};
use fleet_workflow::hosts::JOB_HEADER;
use fleet_workflow::machine::effect::{Authentication, HttpOutput, HttpRequest, Redacted, Uri};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use reqwest::header::{AUTHORIZATION, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue};
use reqwest::{StatusCode, Url};

use crate::effects::Options;
use crate::error::Error;
use crate::files::LocalFiles;
use crate::secrets::Mask;
use clients::Clients;
pub(crate) use connector::{Received, Room};
pub(crate) use credentials::Credentials;
use hosts::Refusal;
use memory::CallMemory;
use nearby::Nearby;
pub(crate) use request::IDEMPOTENCY_KEY;
use request::{Form, Prepared};
use response::HttpResponse;
use rpc::AwaitedResponse;
pub(crate) use rpc::{Post, Reply};
use targets::{Attempt, Targets};
use tls::TlsClient;
use token::Tokens;
pub(crate) use transfer::Download;

/// The HTTP client of a node. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct HttpClient {
    clients: Clients,
    allowed_hosts: Arc<[String]>,
    nearby: Nearby,
    own_headers: Arc<HeaderMap>,
    tokens: Tokens,
    local: LocalFiles,
    targets: Option<Arc<dyn Targets>>,
}

/// The purpose of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// A call without redirects.
    Call,
    /// A call that follows redirects.
    RedirectedCall,
    /// A call that follows redirects, with secrets that a redirect would send to its target.
    SecretCall,
    /// Like [`Self::SecretCall`], with a response that may contain files.
    ToolCall,
    /// A file.
    File,
}

impl Purpose {
    /// The purpose of a call.
    fn of_call(request: &HttpRequest) -> Self {
        match (request.redirect, request.headers.has_secrets() || request.body.has_secrets()) {
            (false, _) => Self::Call,
            (true, false) => Self::RedirectedCall,
            (true, true) => Self::SecretCall,
        }
    }

    /// Largest body of the response to `prepared`, bytes.
    fn bytes_max(self, prepared: &Prepared) -> usize {
        match self {
            Self::File => RESOURCE_BYTES_MAX,
            Self::ToolCall => crate::tools::MESSAGE_BYTES_MAX,
            Self::Call | Self::RedirectedCall | Self::SecretCall => prepared.result_bytes_max,
        }
    }
}

impl HttpClient {
    /// A client that sends only to the allowed hosts of `options`.
    pub(crate) fn new(tls: &TlsClient, options: &Options) -> Result<Self, Error> {
        let proxies = Arc::new(options.proxies.clone());
        let allowed_hosts: Arc<[String]> = options.allowed_hosts.as_slice().into();
        let nearby = Nearby::new(allowed_hosts.clone(), options.nearby_files, proxies.clone());
        let mark = (HeaderName::from_static(JOB_HEADER), HeaderValue::from_static("1"));
        let own_headers: HeaderMap = options.marks_requests.then_some(mark).into_iter().collect();
        let clients = Clients::new(tls, &proxies, &allowed_hosts, &nearby, &own_headers, options.targets.as_ref())?;
        let (own_headers, targets) = (Arc::new(own_headers), options.targets.clone());
        Ok(Self {
            clients,
            allowed_hosts,
            nearby,
            own_headers,
            tokens: Tokens::default(),
            local: LocalFiles::new(options),
            targets,
        })
    }

    /// The client for the effect of `context`, whose paths begin in the folder of its job.
    pub(crate) fn for_effect(&self, context: &EffectContext) -> Cow<'_, Self> {
        match context.workplace.as_deref() {
            None => Cow::Borrowed(self),
            workplace => Cow::Owned(Self { local: self.local.at(workplace), ..self.clone() }),
        }
    }

    /// The headers of every request. A workflow can change their values, but cannot remove them.
    pub(crate) fn own_headers(&self) -> &HeaderMap {
        &self.own_headers
    }

    /// Runs `request` for the effect with this `key` and returns its result. `mask` finds the secrets of the request in
    /// the response.
    pub(crate) async fn call(
        &self,
        key: &str,
        request: &HttpRequest,
        bytes_max: usize,
        memory: &Arc<CallMemory>,
        mask: &Mask,
    ) -> EffectReport {
        match self.try_call(key, request, bytes_max, memory, mask).await {
            Ok(report) => EffectReport { memory: memory.share().await, ..report },
            Err(error) => EffectReport::of(Outcome::Err(error)),
        }
    }

    async fn try_call(
        &self,
        key: &str,
        request: &HttpRequest,
        bytes_max: usize,
        memory: &Arc<CallMemory>,
        mask: &Mask,
    ) -> Result<EffectReport, ErrorObject> {
        let public = request::prepare(key, request, Form::Public)?.receiving(bytes_max).within(memory);
        let has_secrets = request.uri.has_secrets()
            || request.headers.has_secrets()
            || request.query.has_secrets()
            || request.body.has_secrets();
        let exposed = match has_secrets {
            false => None,
            true => Some(request::prepare(key, request, Form::Exposed).map_err(|_| public.unfit())?.named_as(&public)),
        };
        let exposed = exposed.map(|exposed| exposed.receiving(bytes_max).within(memory));
        let prepared = exposed.as_ref().unwrap_or(&public);
        let purpose = Purpose::of_call(request);
        let response = self.exchange(key, prepared, request.authentication.as_ref(), purpose, mask).await?;
        // A redirect as the last response means that no file was transferred: the client cannot send a stream twice.
        let result =
            response::shape(&public, &response, request.output, request.redirect && request.files.is_empty(), mask)?;

        let mut report = EffectReport::of(Outcome::Ok(result));
        if !matches!(request.output, HttpOutput::Raw) {
            report.warnings.extend(response.warning());
        }
        Ok(report)
    }

    /// Downloads the file at an `http` or `https` URI.
    pub(crate) async fn fetch(
        &self,
        key: &str,
        uri: &Redacted<Uri>,
        authentication: Option<&Authentication>,
        mask: &Mask,
    ) -> Result<Bytes, ErrorObject> {
        let public = request::prepare_get(key, uri.public())?;
        let prepared = request::prepare_get(key, uri.expose()).map_err(|_| public.unfit())?.named_as(&public);
        let exchange =
            tokio::time::timeout(RESOURCE_TIMEOUT, self.exchange(key, &prepared, authentication, Purpose::File, mask));
        let response = exchange.await.map_err(|_| {
            let detail = format!("{prepared} timed out after {} s", RESOURCE_TIMEOUT.as_secs());
            ErrorObject::standard("communication", 500, "file not read in time", detail)
        })??;
        response::check_status(&prepared, &response, false, mask)?;
        Ok(response.body)
    }

    /// Rejects a URL whose host is not allowed.
    pub(crate) fn check_host(&self, url: &Url) -> Result<(), ErrorObject> {
        hosts::check(&self.allowed_hosts, url).map_err(|refusal| refusal.to_error_object())
    }

    /// A `GET` request whose response the caller reads in chunks. It does not follow redirects.
    pub(crate) fn get(&self, url: Url) -> reqwest::RequestBuilder {
        self.clients.direct.get(url)
    }

    /// Sends `prepared`. Sends it again if the server requests digest authentication, or rejects a cached token.
    async fn exchange(
        &self,
        key: &str,
        prepared: &Prepared,
        authentication: Option<&Authentication>,
        purpose: Purpose,
        mask: &Mask,
    ) -> Result<HttpResponse, ErrorObject> {
        if let Some(Authentication::Token(request)) = authentication {
            let exchange = async {
                let (token, is_cached) = self.token(key, request).await?;
                let response = self.send_with_token(prepared, &token, purpose, mask).await?;
                if response.status != StatusCode::UNAUTHORIZED || !is_cached {
                    return Ok(response);
                }
                self.tokens.forget(request, Some(&token));
                let (token, _) = self.token(key, request).await?;
                self.send_with_token(prepared, &token, purpose, mask).await
            };
            return Box::pin(exchange).await;
        }
        if let Some(Authentication::Digest { username, password }) = authentication {
            let credentials = digest::Credentials { username: username.expose(), password: password.expose() };
            return Box::pin(self.exchange_digest(prepared, &credentials, purpose)).await;
        }
        let authorization = authentication.map(request::authorization).transpose()?.flatten();
        let mask = request::mask_of(authorization.as_ref()).reporting_to(mask);
        Ok(self.send(prepared, authorization, purpose).await?.masked(&mask))
    }

    /// As [`Self::send`], and removes the token from the response.
    async fn send_with_token(
        &self,
        prepared: &Prepared,
        token: &str,
        purpose: Purpose,
        mask: &Mask,
    ) -> Result<HttpResponse, ErrorObject> {
        let response = self.send(prepared, Some(request::bearer(token)?), purpose).await?;
        Ok(response.masked(&Mask::of([token.into()].iter()).reporting_to(mask)))
    }

    async fn send(
        &self,
        prepared: &Prepared,
        authorization: Option<HeaderValue>,
        purpose: Purpose,
    ) -> Result<HttpResponse, ErrorObject> {
        let (mut response, download) = self.send_without_saving(prepared, authorization, purpose).await?;
        if let Some(download) = download {
            response.body = Bytes::new();
            response.saved = Some(Box::pin(download.keep()).await?);
        }
        Ok(response)
    }

    /// The response, and its download, which has not yet replaced the file. A large download leaves the body empty.
    async fn send_without_saving(
        &self,
        prepared: &Prepared,
        authorization: Option<HeaderValue>,
        purpose: Purpose,
    ) -> Result<(HttpResponse, Option<Box<Download>>), ErrorObject> {
        let refused = |refusal: Refusal| refusal.to_error_object();
        hosts::check(&self.allowed_hosts, &prepared.url).map_err(refused)?;
        let client = match purpose {
            Purpose::Call => &self.clients.direct,
            Purpose::RedirectedCall => &self.clients.redirecting,
            Purpose::SecretCall | Purpose::ToolCall => &self.clients.staying,
            Purpose::File => {
                self.nearby.check(&prepared.url).map_err(refused)?;
                &self.clients.fetching
            }
        };
        let mut builder =
            client.request(prepared.method.clone(), prepared.url.clone()).headers(prepared.headers.clone());
        if let Some(authorization) = authorization {
            builder = builder.header(AUTHORIZATION, authorization);
        }
        if let Some(body) = &prepared.body {
            builder = builder.body(body.clone());
        }
        if let Some(path) = &prepared.files.send {
            let (body, length) = Box::pin(transfer::upload(&self.local, path, prepared.around_file.clone())).await?;
            builder = builder.header(CONTENT_LENGTH, length).body(body);
        }
        let download = match &prepared.files.save {
            Some(path) => Some(Box::new(Box::pin(Download::begin(&self.local, path)).await?)),
            None => None,
        };
        let attempt = self.targets.as_deref().map(|targets| Attempt::begin(targets, &prepared.url)).transpose()?;
        let response = builder.send().await.map_err(|error| {
            if let Some(refusal) = Refusal::behind(&error) {
                return refusal.to_error_object();
            }
            let title = if error.is_connect() { "connection failed" } else { "no response" };
            prepared.failed(title, error)
        })?;
        let (url, status, headers) = (response.url().clone(), response.status(), response.headers().clone());
        attempt.into_iter().for_each(|attempt| attempt.end(status));
        let received = SystemClock.now();
        if let Some(download) = download.filter(|_| status.is_success()) {
            response::check_whole(prepared, status, &headers)?;
            let (download, body) = Box::pin(download.receive(prepared, response)).await?;
            return Ok((HttpResponse { url, status, headers, body, received, saved: None }, Some(Box::new(download))));
        }
        let body = prepared.read_body(response, purpose.bytes_max(prepared)).await?;
        Ok((HttpResponse { url, status, headers, body, received, saved: None }, None))
    }
}

impl Prepared {
    /// Reads the body of `response` into memory.
    async fn read_body(&self, mut response: reqwest::Response, bytes_max: usize) -> Result<Bytes, ErrorObject> {
        let announced = response.content_length().and_then(|length| usize::try_from(length).ok()).unwrap_or(0);
        let mut body = BytesMut::new();
        let mut awaited = self.awaits.map(AwaitedResponse::new);
        while let Some(chunk) = response.chunk().await.map_err(|error| self.failed("response broke off", error))? {
            let length = body.len() + chunk.len();
            if length > bytes_max {
                let detail = format!("the response to {self} has more than {bytes_max} bytes");
                return Err(ErrorObject::standard("communication", 500, "response too large", detail));
            }
            if let Some(memory) = &self.memory {
                memory.make_room(announced.clamp(length, bytes_max)).await;
            }

            body.extend_from_slice(&chunk);
            if awaited.as_mut().is_some_and(|awaited| awaited.is_in(&body)) {
                break;
            }
        }
        Ok(body.freeze())
    }

    /// The error of a request without a complete response.
    fn failed(&self, title: &str, error: reqwest::Error) -> ErrorObject {
        let detail = format!("{self}: {}", chain(&error.without_url()));
        ErrorObject::standard("communication", 500, title, detail)
    }
}
