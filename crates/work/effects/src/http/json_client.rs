//! Requests of the node itself to services that respond with JSON, with the certificates and proxies of its robot.
//!
//! Invariant: requests leave this machine only over TLS, and follow no redirects.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_core::error::chain;
use fleet_core::text::cut;
use fleet_oauth::{Exchange, Issued};
use reqwest::{Client, RequestBuilder, StatusCode, Url, header, redirect};
use serde_json::Value;

use super::clients::IDLE_TIMEOUT;
use super::tls::TlsClient;
use crate::{Error, Proxies, TlsFiles};

/// Three requests of a sign-in must fit into the deadline of a forwarded call.
const TIMEOUT: Duration = Duration::from_secs(3);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// The part of a refusal that an error shows.
const EXCERPT_BYTES_MAX: usize = 200;

/// A client for requests of the node itself. It follows no redirects. Each request needs its own timeout.
///
/// # Errors
/// If the certificates cannot be read.
pub fn node_client(files: TlsFiles, proxies: Proxies) -> Result<Client, Error> {
    let builder = Client::builder()
        .proxy(Arc::new(proxies).for_calls(None))
        .tls_backend_preconfigured(TlsClient::with_files(&[], files)?.config(&["h2", "http/1.1"]))
        .pool_idle_timeout(IDLE_TIMEOUT)
        .redirect(redirect::Policy::none());
    builder.build().map_err(Error::HttpClient)
}

/// The client. Cheap to clone.
#[derive(Clone, Debug)]
pub struct JsonClient(Client);

impl JsonClient {
    /// A client with these certificates and proxies.
    ///
    /// # Errors
    /// If the certificates cannot be read.
    pub fn new(files: TlsFiles, proxies: Proxies) -> Result<Self, Error> {
        node_client(files, proxies).map(Self)
    }

    /// Whether the client sends requests to `address`: it has `https`, or names this machine.
    pub fn accepts(address: &str) -> bool {
        let Ok(url) = Url::parse(address) else { return false };
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        url.scheme() == "https" || url.scheme() == "http" && is_local
    }

    /// The JSON at `address`.
    ///
    /// # Errors
    /// If the service cannot be reached, refuses the request, or responds with something else.
    pub async fn get(&self, address: &str, authorization: Option<String>) -> Result<Value, JsonRequestError> {
        let (status, body) = Self::send(self.0.get(address), address, authorization).await?;
        if !status.is_success() {
            return Err(refusal(address, status, &String::from_utf8_lossy(&body)));
        }
        serde_json::from_slice(&body)
            .map_err(|error| JsonRequestError::NotJson { address: address.to_owned(), cause: error })
    }

    /// The tokens that the provider at `address` issues for `exchange`.
    ///
    /// # Errors
    /// If the service cannot be reached, refuses the request, or responds with something else.
    pub async fn exchange(&self, address: &str, exchange: &Exchange) -> Result<Issued, JsonRequestError> {
        let request = self.0.post(address).header(header::CONTENT_TYPE, Exchange::CONTENT_TYPE).body(exchange.form());
        let (status, body) = Self::send(request, address, exchange.authorization()).await?;
        exchange.read(status.as_u16(), &body).map_err(|denial| match denial.error.as_str() {
            "" => refusal(address, status, "no token"),
            error => refusal(address, status, format!("{error} {}", denial.description).trim_end()),
        })
    }

    async fn send(
        mut request: RequestBuilder,
        address: &str,
        authorization: Option<String>,
    ) -> Result<(StatusCode, Vec<u8>), JsonRequestError> {
        if !Self::accepts(address) {
            return Err(JsonRequestError::Unencrypted(address.to_owned()));
        }
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        let mut response = request
            .timeout(TIMEOUT)
            .header(header::ACCEPT, "application/json")
            .send()
            .await
            .map_err(JsonRequestError::Network)?;
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(JsonRequestError::Network)? {
            body.extend_from_slice(&chunk);
            if body.len() > RESPONSE_BYTES_MAX {
                return Err(JsonRequestError::TooLarge(address.to_owned()));
            }
        }
        Ok((response.status(), body))
    }
}

fn refusal(address: &str, status: StatusCode, text: &str) -> JsonRequestError {
    JsonRequestError::Refused { address: address.to_owned(), status, excerpt: cut(text, EXCERPT_BYTES_MAX).to_owned() }
}

/// Why a request of a [`JsonClient`] has failed.
#[derive(Debug, thiserror::Error)]
pub enum JsonRequestError {
    /// The client sends nothing to this address.
    #[error("{0} is not an address with https")]
    Unencrypted(String),
    /// The connection has failed, or the response is late.
    #[error("{}", chain(.0))]
    Network(reqwest::Error),
    /// The response from this address is above the limit.
    #[error("{0} responded with more than {RESPONSE_BYTES_MAX} bytes")]
    TooLarge(String),
    /// The service has refused the request.
    #[error("{address} responded with {status}: {excerpt}")]
    Refused {
        /// The address of the request.
        address: String,
        /// The status of the response.
        status: StatusCode,
        /// The beginning of its reason.
        excerpt: String,
    },
    /// The response has another format.
    #[error("{address} did not respond with JSON: {cause}")]
    NotJson {
        /// The address of the request.
        address: String,
        /// The error of the parser.
        cause: serde_json::Error,
    },
}

impl JsonRequestError {
    /// Its category, which tells whether the same request may succeed later.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Unencrypted(_) => ErrorKind::InvalidInput,
            Self::Network(_) => ErrorKind::Unavailable,
            Self::Refused { status: StatusCode::TOO_MANY_REQUESTS, .. } => ErrorKind::ResourceExhausted,
            Self::Refused { status, .. } if status.is_server_error() => ErrorKind::Unavailable,
            Self::Refused { .. } | Self::TooLarge(_) | Self::NotJson { .. } => ErrorKind::FailedPrecondition,
        }
    }
}
