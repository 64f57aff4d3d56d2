//! Requests to the HTTP API of Vault.
//!
//! Invariants: errors contain no credential, and nothing of a successful response. A redirect never weakens the encryption.

use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use fleet_effects::JsonClient;
use reqwest::header::{HeaderValue, LOCATION};
use reqwest::{Method, RequestBuilder, StatusCode, Url};
use serde_json::{Value, json};

const TOKEN_HEADER: &str = "x-vault-token";
const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// The part of a refusal that an error shows.
const REASON_BYTES_MAX: usize = 200;
/// A standby names the active server, which may just have become a standby itself.
const REDIRECTS_MAX: usize = 2;

#[derive(Clone, Debug)]
pub(super) struct Api {
    pub(super) http: reqwest::Client,
    pub(super) address: String,
    pub(super) namespace: Option<String>,
}

/// It has no `Debug`, because it may contain a secret.
pub(super) struct Response {
    pub(super) status: StatusCode,
    body: Option<Value>,
}

impl Api {
    /// The object at `path`; `None` if there is none.
    pub(super) async fn get(&self, path: &str, token: &HeaderValue) -> Result<Option<Value>, Error> {
        let response = self.send(Method::GET, path, |request| request.header(TOKEN_HEADER, token)).await?;
        response.into_object(&[token.to_str().unwrap_or_default()])
    }

    /// Extends the life of `token`, and returns its description.
    pub(super) async fn renew(&self, token: &HeaderValue) -> Result<Value, Error> {
        let complete = |request: RequestBuilder| request.header(TOKEN_HEADER, token).json(&json!({}));
        let response = self.send(Method::POST, "auth/token/renew-self", complete).await?;
        Ok(response.into_object(&[token.to_str().unwrap_or_default()])?.unwrap_or_default()["auth"].clone())
    }

    /// The response of the active server. `complete` adds the credentials to a request.
    pub(super) async fn send(
        &self,
        method: Method,
        path: &str,
        complete: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Error> {
        let invalid = || Error::new(ErrorKind::InvalidInput, "`vault.address` is not an address");
        let mut url = Url::parse(&self.address).map_err(|_| invalid())?;
        url.path_segments_mut().map_err(|()| invalid())?.pop_if_empty().push("v1").extend(path.split('/'));
        for _ in 0..=REDIRECTS_MAX {
            // Vault Agent and Vault Proxy may require this header.
            let mut request =
                self.http.request(method.clone(), url.clone()).timeout(TIMEOUT).header("x-vault-request", "true");
            if let Some(namespace) = &self.namespace {
                request = request.header("x-vault-namespace", namespace.as_bytes());
            }
            let response = complete(request).send().await.map_err(failed)?;
            if response.status() != StatusCode::TEMPORARY_REDIRECT {
                return Response::read(response).await;
            }
            url = redirect_target(&url, response.headers().get(LOCATION))?;
        }
        Err(Error::new(ErrorKind::Unavailable, "the servers redirect in a circle")
            .with_next_step("Check `api_addr` of the Vault servers."))
    }
}

impl Response {
    async fn read(mut response: reqwest::Response) -> Result<Self, Error> {
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            body.extend_from_slice(&chunk);
            if body.len() > RESPONSE_BYTES_MAX {
                let message = format!("the response has more than {RESPONSE_BYTES_MAX} bytes");
                return Err(Error::new(ErrorKind::FailedPrecondition, message));
            }
        }
        Ok(Self { status: response.status(), body: serde_json::from_slice(&body).ok() })
    }

    /// The object in the response to a request with these `credentials`; `None` if there is none.
    pub(super) fn into_object(self, credentials: &[&str]) -> Result<Option<Value>, Error> {
        match (self.status, self.body) {
            (StatusCode::NOT_FOUND, _) => Ok(None),
            (StatusCode::OK, Some(body)) => Ok(Some(body)),
            (StatusCode::OK, None) => Err(Error::new(ErrorKind::FailedPrecondition, "the response is not JSON")),
            (status, body) => Err(refusal(status, &body.unwrap_or_default(), credentials)),
        }
    }
}

pub(super) fn is_denied(error: &Error) -> bool {
    error.kind == ErrorKind::PermissionDenied
}

/// A token as the value of a header.
pub(super) fn header(token: &str) -> Result<HeaderValue, Error> {
    let mut header = HeaderValue::from_str(token)
        .map_err(|_| Error::new(ErrorKind::InvalidInput, "the token contains control characters"))?;
    header.set_sensitive(true);
    Ok(header)
}

fn redirect_target(from: &Url, location: Option<&HeaderValue>) -> Result<Url, Error> {
    let is_safe = |to: &Url| to.scheme() == "https" || from.scheme() == "http" && JsonClient::accepts(to.as_str());
    location.and_then(|location| from.join(location.to_str().ok()?).ok()).filter(is_safe).ok_or_else(|| {
        Error::new(ErrorKind::FailedPrecondition, "a standby redirects to an address without https")
            .with_next_step("Correct `api_addr` of the active Vault server.")
    })
}

fn failed(source: reqwest::Error) -> Error {
    Error::new(ErrorKind::Unavailable, "the request failed").with_source(source)
}

fn refusal(status: StatusCode, body: &Value, credentials: &[&str]) -> Error {
    let reasons = body["errors"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let reason = reasons.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ");
    // Some versions of Vault repeat a wrong secret id.
    let sent = credentials.iter().filter(|credential| !credential.is_empty());
    let reason = sent.fold(reason, |reason, credential| reason.replace(credential, "***"));
    let message = format!("{status} {}", cut(&reason, REASON_BYTES_MAX)).trim_end().to_owned();
    match status.as_u16() {
        400 | 401 | 403 => Error::new(ErrorKind::PermissionDenied, message)
            .with_next_step("Check the node's credentials for Vault, and that their policy may read this path."),
        412 | 429 | 500.. => Error::new(ErrorKind::Unavailable, message),
        _ => Error::new(ErrorKind::FailedPrecondition, message),
    }
}
