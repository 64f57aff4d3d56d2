//! Authenticated requests to the HTTP API of Vault.
//!
//! Invariant: errors contain no credential, and nothing of a successful response.

use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use reqwest::header::HeaderValue;
use reqwest::{Method, RequestBuilder, StatusCode, Url};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use super::{Credential, Login};

const TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// The part of a refusal that an error shows.
const REASON_BYTES_MAX: usize = 200;

#[derive(Debug)]
pub(super) struct Client {
    http: reqwest::Client,
    address: String,
    namespace: Option<String>,
    login: Login,
    /// The token of the last login. The lock lets concurrent effects share one login.
    issued: Mutex<Option<HeaderValue>>,
}

impl Client {
    pub(super) fn new(http: reqwest::Client, address: &str, namespace: Option<String>, login: Login) -> Self {
        Self { http, address: address.to_owned(), namespace, login, issued: Mutex::default() }
    }

    /// The object at `path`; `None` if there is none.
    pub(super) async fn get(&self, path: &str) -> Result<Option<Value>, Error> {
        let token = self.token(None).await?;
        match self.get_with(&token, path).await {
            Err(error) if is_denied(&error) && self.has_expired(&token).await => {
                self.get_with(&self.token(Some(&token)).await?, path).await
            }
            response => response,
        }
    }

    /// Vault refuses an expired token like a missing permission. A login for the latter would waste uses of the secret id.
    async fn has_expired(&self, token: &HeaderValue) -> bool {
        matches!(self.login, Login::AppRole { .. })
            && self.get_with(token, "auth/token/lookup-self").await.is_err_and(|error| is_denied(&error))
    }

    /// The token for a request, other than the `expired` one.
    async fn token(&self, expired: Option<&HeaderValue>) -> Result<HeaderValue, Error> {
        let (mount, role_id, secret_id) = match &self.login {
            Login::Token(token) => return header(&token.read().await?),
            Login::AppRole { mount, role_id, secret_id } => (mount, role_id, secret_id.as_ref()),
        };
        let mut issued = self.issued.lock().await;
        if let Some(token) = issued.as_ref().filter(|token| Some(*token) != expired) {
            return Ok(token.clone());
        }
        let token = self.log_in(mount, role_id, secret_id).await.map_err(|mut error| {
            error.message = format!("log in with AppRole: {}", error.message);
            error
        })?;
        tracing::info!(address = self.address, "logged in to Vault");
        Ok(issued.insert(token).clone())
    }

    async fn log_in(
        &self,
        mount: &str,
        role_id: &Credential,
        secret_id: Option<&Credential>,
    ) -> Result<HeaderValue, Error> {
        let role_id = role_id.read().await?;
        let secret_id = match secret_id {
            Some(secret_id) => secret_id.read().await?,
            None => String::new(),
        };
        let request = self.request(Method::POST, &format!("auth/{mount}/login"))?;
        let request = request.json(&json!({ "role_id": role_id, "secret_id": secret_id }));
        let response = send(request, &[role_id.as_str(), secret_id.as_str()]).await?.unwrap_or_default();
        let token = response["auth"]["client_token"].as_str();
        header(token.ok_or_else(|| Error::new(ErrorKind::PermissionDenied, "Vault issued no token"))?)
    }

    async fn get_with(&self, token: &HeaderValue, path: &str) -> Result<Option<Value>, Error> {
        let request = self.request(Method::GET, path)?.header("x-vault-token", token);
        send(request, &[token.to_str().unwrap_or_default()]).await
    }

    fn request(&self, method: Method, path: &str) -> Result<RequestBuilder, Error> {
        let invalid = || Error::new(ErrorKind::InvalidInput, "`vault.address` is not an address");
        let mut url = Url::parse(&self.address).map_err(|_| invalid())?;
        url.path_segments_mut().map_err(|()| invalid())?.pop_if_empty().push("v1").extend(path.split('/'));
        // Vault Agent and Vault Proxy may require this header.
        let request = self.http.request(method, url).timeout(TIMEOUT).header("x-vault-request", "true");
        Ok(self.namespace.iter().fold(request, |request, namespace| request.header("x-vault-namespace", namespace)))
    }
}

fn is_denied(error: &Error) -> bool {
    error.kind == ErrorKind::PermissionDenied
}

fn header(token: &str) -> Result<HeaderValue, Error> {
    let mut header = HeaderValue::from_str(token)
        .map_err(|_| Error::new(ErrorKind::InvalidInput, "the token contains control characters"))?;
    header.set_sensitive(true);
    Ok(header)
}

/// The response to `request`, which contains `credentials`.
async fn send(request: RequestBuilder, credentials: &[&str]) -> Result<Option<Value>, Error> {
    let failed = |source: reqwest::Error| Error::new(ErrorKind::Unavailable, "the request failed").with_source(source);
    let mut response = request.send().await.map_err(failed)?;
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(failed)? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            let message = format!("the response has more than {RESPONSE_BYTES_MAX} bytes");
            return Err(Error::new(ErrorKind::FailedPrecondition, message));
        }
    }
    match (response.status(), serde_json::from_slice::<Value>(&body).ok()) {
        (StatusCode::NOT_FOUND, _) => Ok(None),
        (StatusCode::OK, Some(body)) => Ok(Some(body)),
        (StatusCode::OK, None) => Err(Error::new(ErrorKind::FailedPrecondition, "the response is not JSON")),
        (status, body) => Err(refusal(status, &body.unwrap_or_default(), credentials)),
    }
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
